#include "api/config.h"

#include <dlfcn.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <thread>

#include "api/errors.h"
#include "api/text.h"
#include "core/boolean.h"
#include "core/warn.h"
#include "json.hpp"

namespace YR::internal {
namespace {

constexpr size_t kMaxLoadPaths = 1024;
constexpr int kMaxPool = 64;
constexpr uint32_t kMaxLocalPool = 300;
constexpr int kMaxRecycleTime = 3000;
constexpr size_t kUrnParts = 7;
constexpr size_t kUrnTenant = 3;

// Environment variables that pass the driver's settings to its workers.
constexpr char kPoolVariable[] = "YR_CPP_THREAD_POOL_SIZE";
constexpr char kLocalPoolVariable[] = "YR_CPP_LOCAL_THREAD_POOL_SIZE";

void Warn(const std::string &text) { std::fprintf(stderr, "yr: %s\n", text.c_str()); }

void Default(std::string &field, const std::string &value) {
    if (field.empty()) field = value;
}

int NumberVariable(const char *name, int otherwise) {
    const std::string text = Variable(name);
    return text.empty() ? otherwise : std::atoi(text.c_str());
}

// A value of an env file without its quotes and its comment, which begins at a # behind a space.
std::string EnvValue(const std::string &text) {
    const std::string value = Trim(text);
    if (StartsWith(value, "\"") || StartsWith(value, "'")) {
        if (const size_t end = value.find(value[0], 1); end != value.npos) {
            const std::string rest = Trim(value.substr(end + 1));
            if (rest.empty() || rest[0] == '#') return value.substr(1, end - 1);
        }
    }
    return Trim(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
}

void LoadEnvFile(const std::string &path) {
    std::ifstream file(path);
    if (!file) Warn("YR_ENV_FILE " + path + " cannot be read");
    for (std::string line; std::getline(file, line);) {
        if (StartsWith(line, "\xEF\xBB\xBF")) line.erase(0, 3);
        if (StartsWith(line, "export ")) line.erase(0, 7);
        const size_t equals = line.find('=');
        if (equals == line.npos || StartsWith(Trim(line), "#")) continue;
        setenv(Trim(line.substr(0, equals)).c_str(), EnvValue(line.substr(equals + 1)).c_str(), 1);
    }
}

void ApplyEnvironment(Config &c) {
    if (const std::string path = Variable("YR_ENV_FILE"); !path.empty()) LoadEnvFile(path);
    Default(c.pythonFunctionUrn, Variable("YR_PYTHON_FUNCID"));
    Default(c.javaFunctionUrn, Variable("YR_JAVA_FUNCID"));
    Default(c.logLevel, Variable("YR_LOG_LEVEL"));
    Default(c.logDir, c.logPath);
    Default(c.logDir, Variable(c.isDriver ? "YR_LOG_PATH" : "GLOG_log_dir"));
    if (c.maxLogSizeMb == 0) c.maxLogSizeMb = std::max(1, NumberVariable("YR_MAX_LOG_SIZE_MB", 500));
    if (c.maxLogFileNum == 0) c.maxLogFileNum = std::max(1, NumberVariable("YR_MAX_LOG_FILE_NUM", 10));
    if (!yr::core::VariableIsOn("YR_LOG_COMPRESS", true)) c.logCompress = false;
    if (!c.isDriver) {
        c.threadPoolSize = NumberVariable(kPoolVariable, c.threadPoolSize);
        c.localThreadPoolSize = NumberVariable(kLocalPoolVariable, static_cast<int>(c.localThreadPoolSize));
        return;
    }
    Default(c.functionUrn, Variable("YRFUNCID"));
    Default(c.serverAddr, Variable("YR_SERVER_ADDRESS"));
    Default(c.serverAddr, Variable("POSIX_LISTEN_ADDR"));
    Default(c.dataSystemAddr, Variable("YR_DS_ADDRESS"));
    Default(c.verifyFilePath, Variable("YR_SSL_ROOT_FILE"));
    Default(c.certificateFilePath, Variable("YR_SSL_CERT_FILE"));
    Default(c.privateKeyPath, Variable("YR_SSL_KEY_FILE"));
    if (const std::string tenant = Variable("YR_TENANT_ID"); !tenant.empty()) c.tenantId = tenant;
}

// The values of --name=value, --name value, -name=value and -name value.
std::vector<std::string> FlagValues(const std::string &name, int argc, char **argv) {
    std::vector<std::string> values;
    for (int i = 1; argv != nullptr && i < argc && std::string_view(argv[i]) != "--"; ++i) {
        const std::string_view word = argv[i] + (StartsWith(argv[i], "--") ? 1 : 0);
        if (StartsWith(word, "-" + name + "=")) {
            values.emplace_back(word.substr(name.size() + 2));
        } else if (word == "-" + name && i + 1 < argc) {
            values.emplace_back(argv[++i]);
        }
    }
    return values;
}

void ApplyFlags(Config &c, int argc, char **argv) {
    for (const auto &value : FlagValues("logDir", argc, argv)) c.logDir = value;
    for (const auto &value : FlagValues("logLevel", argc, argv)) c.logLevel = value;
    for (const auto &value : FlagValues("grpcAddress", argc, argv)) c.serverAddr = value;
    for (const auto &value : FlagValues("codePath", argc, argv)) {
        for (const auto &path : Split(value, ',')) c.loadPaths.push_back(path);
    }
}

void Correct(Config &c) {
    const unsigned cores = std::thread::hardware_concurrency();
    c.threadPoolSize = std::max(0, c.threadPoolSize);
    if (c.threadPoolSize > kMaxPool) {
        Warn("threadPoolSize may be 64 at most; the number of cores is used");
        c.threadPoolSize = static_cast<int>(cores);
    }
    if (c.localThreadPoolSize > kMaxLocalPool) {
        Warn("localThreadPoolSize may be 300 at most; the number of cores is used");
        c.localThreadPoolSize = cores;
    }
    if (c.maxTaskInstanceNum < 1 && c.maxTaskInstanceNum != -1) {
        Warn("maxTaskInstanceNum must be -1 or above 0; -1 is used");
        c.maxTaskInstanceNum = -1;
    }
    if (c.loadPaths.size() > kMaxLoadPaths) {
        Warn("only the first 1024 loadPaths are used");
        c.loadPaths.resize(kMaxLoadPaths);
    }
    c.loadPaths.erase(std::remove(c.loadPaths.begin(), c.loadPaths.end(), ""), c.loadPaths.end());
    for (auto &path : c.loadPaths) path = std::filesystem::absolute(path);
}

bool IsAddress(const std::string &address) {
    if (address.empty() || StartsWith(address, "http://") || StartsWith(address, "https://")) return true;
    const size_t colon = address.rfind(':');
    if (colon == 0 || colon == address.npos) return false;
    char *end = nullptr;
    const long port = std::strtol(address.c_str() + colon + 1, &end, 10);
    return *end == '\0' && port > 0 && port <= UINT16_MAX;
}

void Validate(const Config &c) {
    if (c.recycleTime < 1 || c.recycleTime > kMaxRecycleTime) {
        throw Exception(YR_INVALID,
                        "invalid recycleTime: " + std::to_string(c.recycleTime) + ", please set it to 1 to 3000");
    }
    if (c.maxConcurrencyCreateNum <= 0) throw Exception(kInitUsage, "maxConcurrencyCreateNum is required to be > 0");
    if (c.mode != Config::CLUSTER_MODE) return;
    for (const auto &urn : {c.functionUrn, c.pythonFunctionUrn, c.javaFunctionUrn}) CheckUrn(urn);
    if (!IsAddress(c.serverAddr) || !IsAddress(c.dataSystemAddr)) {
        throw Exception(YR_INVALID, "Invalid address of datasystem or function system, \"" + c.dataSystemAddr +
                                        "\" and \"" + c.serverAddr + "\"; each is host:port, or empty");
    }
    if (c.enableMTLS && c.inCluster && !c.enableServerMode && !StartsWith(c.serverAddr, "http")) {
        throw Exception(YR_INVALID, "enableMTLS needs enableServerMode inside the cluster");
    }
}

// bin/runtime of the SDK that this library is part of.
std::string StockWorker() {
    Dl_info self{};
    if (dladdr(reinterpret_cast<void *>(&StockWorker), &self) == 0) return "";
    std::error_code error;
    const auto library = std::filesystem::canonical(self.dli_fname, error);
    return error ? "" : library.parent_path().parent_path() / "bin/runtime";
}

void WarnOfUnusedProtection(const Config &c) {
    using yr::core::kUseTls, yr::core::NoEffect;
    constexpr char kUseFiles[] = "use enableMTLS with certificateFilePath, privateKeyPath and privateKeyPaaswd";
    if (c.enableDsEncrypt) NoEffect("enableDsEncrypt", kUseTls);
    if (!c.dsPublicKeyContextPath.empty()) NoEffect("dsPublicKeyContextPath", kUseTls);
    if (!c.runtimePublicKeyContextPath.empty()) NoEffect("runtimePublicKeyContextPath", kUseTls);
    if (!c.runtimePrivateKeyContextPath.empty()) NoEffect("runtimePrivateKeyContextPath", kUseTls);
    if (c.enableDsAuth) {
        NoEffect("enableDsAuth",
                 "start the node with tenant_access_key and tenant_secret_key, and its data clients must show them");
    }
    if (c.tlsContext) NoEffect("tlsContext", kUseFiles);
    if (!c.encryptPrivateKeyPasswd.empty()) NoEffect("encryptPrivateKeyPasswd", kUseFiles);
    if (!c.primaryKeyStoreFile.empty()) NoEffect("primaryKeyStoreFile", kUseFiles);
    if (!c.standbyKeyStoreFile.empty()) NoEffect("standbyKeyStoreFile", kUseFiles);
}

void AddConnection(SettingList &s, const Config &c) {
    WarnOfUnusedProtection(c);
    s.Text("address", c.serverAddr);
    if (!c.inCluster && !c.serverAddr.empty() && !StartsWith(c.serverAddr, "grpc://")) s.Switch("remote", true);
    if (c.enableMTLS || yr::core::VariableIsOn("YR_SSL_ENABLE")) s.Switch("tls", true);
    s.Text("tls.authorities", c.verifyFilePath);
    s.Text("tls.certificate", c.certificateFilePath);
    s.Text("tls.key", c.privateKeyPath);
    s.Text("tls.password", std::string(c.privateKeyPaaswd, strnlen(c.privateKeyPaaswd, MAX_PASSWD_LENGTH)));
    s.Text("tls.server_name", c.serverName);
    if (const int64_t seconds = NumberVariable("DS_CONNECT_TIMEOUT_SEC", 0); seconds > 0) {
        s.Number("connect_timeout_ms", seconds * S_TO_MS);
    }
}

void AddJob(SettingList &s, const Config &c) {
    s.Text("tenant", c.tenantId.empty() && !c.functionUrn.empty() ? Split(c.functionUrn, ':')[kUrnTenant] : c.tenantId);
    s.Text("namespace", c.ns.empty() ? "yr_defalut_namespace" : c.ns);  // the API has this typo
    s.Text("function", c.functionUrn);
    s.Text("interpreter", StockWorker());
    s.Number("recycle_ms", c.recycleTime * S_TO_MS);
    if (c.maxTaskInstanceNum > 0) s.Number("max_workers", c.maxTaskInstanceNum);
    for (const auto &path : c.loadPaths) s.Add("code_path", path);
    if (!c.workingDir.empty()) {
        const std::string dir =
            Contains(c.workingDir, "://") ? c.workingDir : std::filesystem::absolute(c.workingDir).string();
        s.Add("runtime_env", nlohmann::json{{"working_dir", dir}}.dump());
    }
    s.Each("env.", {{kLoadPathsVariable, Join(c.loadPaths, ":")},
                    {kPoolVariable, std::to_string(c.threadPoolSize)},
                    {kLocalPoolVariable, std::to_string(c.localThreadPoolSize)}});
    s.Text("env.YR_PYTHON_FUNCID", c.pythonFunctionUrn);
    s.Text("env.YR_JAVA_FUNCID", c.javaFunctionUrn);
    s.Each("env.", c.customEnvs);
}

}  // namespace

void SettingList::Text(const char *name, const std::string &value) {
    if (!value.empty()) Add(name, value);
}

void SettingList::Number(const char *name, int64_t value) { Add(name, std::to_string(value)); }

void SettingList::Switch(const char *name, bool value) { Add(name, value ? "true" : "false"); }

void SettingList::Each(const char *prefix, const std::unordered_map<std::string, std::string> &values) {
    for (const auto &[name, value] : values) Add(prefix + name, value);
}

std::vector<yr_setting> SettingList::View() const {
    std::vector<yr_setting> view;
    view.reserve(pairs_.size());
    for (const auto &[name, value] : pairs_) view.push_back({name.c_str(), value.c_str()});
    return view;
}

Config Resolve(Config config, int argc, char **argv) {
    ApplyEnvironment(config);
    ApplyFlags(config, argc, argv);
    Validate(config);
    if (config.isDriver) Correct(config);
    return config;
}

SettingList SessionSettings(const Config &config) {
    SettingList s;
    s.Add("language", "cpp");
    s.Add("role", config.isDriver ? "driver" : "worker");
    if (config.isDriver) {
        AddConnection(s, config);
        AddJob(s, config);
    }
    return s;
}

void CheckUrn(const std::string &urn) {
    const size_t parts = Split(urn, ':').size();
    if (!urn.empty() && parts != kUrnParts) {
        throw Exception(YR_INVALID, "Failed to split functionUrn: split num " + std::to_string(parts) +
                                        " is expected to be 7; \"" + urn +
                                        "\" is not like sn:cn:yrk:default:function:0-service-name:$latest");
    }
}

}  // namespace YR::internal
