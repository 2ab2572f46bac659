// Choosing a worker of a cluster, among those that an etcd or a coordinator calls ready.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "datasystem/utils/coordinator_discovery.h"
#include "datasystem/utils/sensitive_value.h"
#include "datasystem/utils/status.h"

namespace datasystem {

/// Whether a worker of this machine is preferred, required, or treated like any other.
enum class ServiceAffinityPolicy : int { PREFERRED_SAME_NODE = 0, REQUIRED_SAME_NODE = 1, RANDOM = 2 };

struct ServiceDiscoveryOptions {
    std::string etcdAddress{};  ///< host:port or URL of each member, with commas
    std::string clusterName{};
    SensitiveValue etcdCa{};  ///< this and the next two: a file, or PEM text
    SensitiveValue etcdCert{};
    SensitiveValue etcdKey{};
    std::string etcdDNSName{};  ///< the name in the members' certificates
    std::string username{};
    SensitiveValue password{};
    uint32_t tokenRefreshIntervalSec = 30;  ///< ignored: each request logs in
    std::string hostIdEnvName{};            ///< the environment variable that names this machine
    ServiceAffinityPolicy affinityPolicy = ServiceAffinityPolicy::PREFERRED_SAME_NODE;
};

struct CoordinatorServiceDiscoveryOptions {
    std::string serviceAddress{};  ///< host:port of any nodes, with commas; YR_TOKEN holds the cluster's token
    std::string clusterName{};     ///< ignored: a node belongs to one cluster
    std::string hostIdEnvName{};
    ServiceAffinityPolicy affinityPolicy = ServiceAffinityPolicy::PREFERRED_SAME_NODE;
    std::shared_ptr<ICoordinatorDiscovery> coordinatorDiscovery{};  ///< instead of serviceAddress
};

class IServiceDiscovery {
public:
    virtual ~IServiceDiscovery() = default;

    /// Queries the members once, and identifies this machine.
    virtual Status Init() = 0;
    /// Chooses by the policy. K_TRY_AGAIN if there is no such worker.
    virtual Status SelectWorker(std::string &workerIp, int &workerPort, bool *isSameNode = nullptr,
                                bool *isNoAvailableWorker = nullptr) = 0;
    /// K_INVALID if this machine has no id.
    virtual Status SelectSameNodeWorker(std::string &workerIp, int &workerPort) = 0;
    /// With the policy RANDOM all count as others.
    virtual Status GetAllWorkers(std::vector<std::string> &sameHostAddrs, std::vector<std::string> &otherAddrs) = 0;
    virtual ServiceAffinityPolicy GetAffinityPolicy() const = 0;
    /// Whether workers of this machine are preferred, and can be told from others.
    virtual bool HasHostAffinity() const = 0;
    virtual std::string GetHostId() const { return {}; }
};

namespace detail {

struct Member;

/// The selection rules. A subclass supplies the members.
class Discovery : public IServiceDiscovery {
public:
    Status Init() override;
    Status SelectWorker(std::string &workerIp, int &workerPort, bool *isSameNode = nullptr,
                        bool *isNoAvailableWorker = nullptr) override;
    Status SelectSameNodeWorker(std::string &workerIp, int &workerPort) override;
    Status GetAllWorkers(std::vector<std::string> &sameHostAddrs, std::vector<std::string> &otherAddrs) override;
    ServiceAffinityPolicy GetAffinityPolicy() const override { return policy_; }
    bool HasHostAffinity() const override { return policy_ != ServiceAffinityPolicy::RANDOM && !hostId_.empty(); }
    std::string GetHostId() const override { return hostId_; }

protected:
    Discovery(ServiceAffinityPolicy policy, std::string hostIdEnvName);

private:
    virtual Status Members(std::vector<Member> &members) const = 0;
    Status Partition(std::vector<std::string> &here, std::vector<std::string> &others) const;
    Status Select(ServiceAffinityPolicy policy, std::string &ip, int &port, bool &sameNode) const;

    ServiceAffinityPolicy policy_;
    std::string hostIdEnvName_;
    std::string hostId_;
};

}  // namespace detail

/// The workers that have registered with an etcd.
class ServiceDiscovery : public detail::Discovery {
public:
    explicit ServiceDiscovery(const ServiceDiscoveryOptions &options);

private:
    Status Members(std::vector<detail::Member> &members) const override;

    ServiceDiscoveryOptions options_;
};

/// The workers that a node of the cluster knows.
class CoordinatorServiceDiscovery : public detail::Discovery {
public:
    explicit CoordinatorServiceDiscovery(const CoordinatorServiceDiscoveryOptions &options);

private:
    Status Members(std::vector<detail::Member> &members) const override;

    CoordinatorServiceDiscoveryOptions options_;
};

}  // namespace datasystem
