// The configuration for Init. A flag overrides a field, and a field overrides its environment variable.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "yr/api/constant.h"

namespace YR {

const int MAX_PASSWD_LENGTH = 100;

/// An aggregate: the order of its fields is part of the interface. Those without a comment are accepted and have no
/// effect.
struct Config {
    enum Mode { LOCAL_MODE = 0, CLUSTER_MODE, PERF_LOCAL_MODE, INVALID };

    Mode mode = CLUSTER_MODE;              // LOCAL_MODE: threads of this process; INVALID: as last time
    std::vector<std::string> loadPaths{};  // libraries that workers load, or their directories; --codePath adds more
    std::string functionUrn{};             // registered function for calls to C++; $YRFUNCID
    std::string pythonFunctionUrn{};       // to Python; $YR_PYTHON_FUNCID
    std::string javaFunctionUrn{};         // to Java; $YR_JAVA_FUNCID
    std::string serverAddr{};              // ip:port of a node; $YR_SERVER_ADDRESS; empty: this machine's
    std::string dataSystemAddr{};          // only checked, since one node does both; $YR_DS_ADDRESS
    bool enableServerMode = false;
    int threadPoolSize = 0;             // threads of ParallelFor, up to 64
    uint32_t localThreadPoolSize = 10;  // threads for local calls, up to 300
    bool inCluster = true;
    int recycleTime = DEFAULT_RECYCLETIME;  // seconds until an idle stateless worker ends, 1 to 3000
    bool enableMTLS = false;
    std::string certificateFilePath{};
    std::string privateKeyPath{};
    std::string verifyFilePath{};
    char privateKeyPaaswd[MAX_PASSWD_LENGTH] = {0};
    std::string encryptPrivateKeyPasswd{};
    std::string serverName{};
    std::shared_ptr<void> tlsContext{};
    uint32_t httpIocThreadsNum = DEFAULT_HTTP_IOC_THREADS_NUM;
    bool enableDsAuth = false;
    bool enableDsEncrypt = false;
    std::string dsPublicKeyContextPath{};
    std::string runtimePublicKeyContextPath{};
    std::string runtimePrivateKeyContextPath{};
    std::string primaryKeyStoreFile{};
    std::string standbyKeyStoreFile{};
    int maxTaskInstanceNum = -1;  // stateless workers of the job; -1: no limit
    std::string metricsLogPath{};
    bool enableMetrics = true;
    uint32_t defaultGetTimeoutSec = DEFAULT_GET_TIMEOUT_SEC;
    bool isDriver = true;               // false in a worker's main
    int maxConcurrencyCreateNum = 100;  // only checked: above 0
    uint32_t maxLogSizeMb = 0;          // at which the log is rotated; $YR_MAX_LOG_SIZE_MB; 500
    uint32_t maxLogFileNum = 0;         // log files that are kept; $YR_MAX_LOG_FILE_NUM; 10
    bool logCompress = true;            // gzip rotated logs; $YR_LOG_COMPRESS
    std::string logLevel{};             // DEBUG, INFO, WARN or ERROR; $YR_LOG_LEVEL; --logLevel
    int32_t rpcTimeout = 1800;
    std::string logDir{};                                       // $YR_LOG_PATH; --logDir; else no file
    std::string logPath{};                                      // older name of logDir
    std::string workingDir{};                                   // of workers
    std::string ns{};                                           // namespace of named instances
    std::unordered_map<std::string, std::string> customEnvs{};  // variables of all workers of the job
    std::string httpVersion{};
    bool autodeploy = false;
    std::string tenantId{};  // $YR_TENANT_ID overrides it
    bool isLowReliabilityTask = false;
    bool attach = false;
    bool launchUserBinary = false;  // set by Run: the worker loads no libraries
};

}  // namespace YR
