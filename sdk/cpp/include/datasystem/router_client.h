// The addresses of a cluster's workers, from their etcd.
#pragma once

#include <string>
#include <vector>

#include "datasystem/utils/service_discovery.h"

namespace datasystem {

class RouterClient {
public:
    /// azName is the name of the cluster; the others are as in ServiceDiscoveryOptions.
    RouterClient(const std::string &azName, const std::string &etcdAddress, const SensitiveValue &etcdCa = "",
                 const SensitiveValue &etcdCert = "", const SensitiveValue &etcdKey = "",
                 const std::string &etcdDNSName = "");

    Status Init();
    /// All ready workers, those at targetHost first. K_NOT_FOUND if there is none.
    Status GetWorkerCandidates(const std::string &targetHost, std::vector<std::string> &addresses) const;
    /// The address for each of ObjMetaInfo::locations, "" for an unknown one. K_NOT_FOUND if all are unknown.
    Status GetWorkerAddrByWorkerId(const std::vector<std::string> &workerIds,
                                   std::vector<std::string> &addresses) const;

private:
    ServiceDiscoveryOptions options_;
};

}  // namespace datasystem
