// Selects the worker that a client connects to.
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <random>

#include "datasystem/members.h"
#include "datasystem/router_client.h"

namespace datasystem {
namespace detail {
namespace {

// Only an address of this machine can be bound.
bool IsHere(const std::string &address) {
    addrinfo hints{}, *found;
    hints.ai_socktype = SOCK_DGRAM;
    if (getaddrinfo(HostOf(address).c_str(), nullptr, &hints, &found) != 0) return false;
    int probe = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool here = probe >= 0 && bind(probe, found->ai_addr, found->ai_addrlen) == 0;
    if (probe >= 0) close(probe);
    freeaddrinfo(found);
    return here;
}

}  // namespace

Discovery::Discovery(ServiceAffinityPolicy policy, std::string hostIdEnvName)
    : policy_(policy), hostIdEnvName_(std::move(hostIdEnvName)) {}

Status Discovery::Init() {
    std::vector<Member> members;
    DS_TRY(Members(members));
    const char *given = std::getenv(hostIdEnvName_.c_str());
    hostId_ = given ? given : "";
    for (const Member &member : members) {
        if (hostId_.empty() && IsHere(member.address)) hostId_ = member.hostId;
    }
    return Status::OK();
}

// A worker that has no host id is identified by its address.
Status Discovery::Partition(Keys &here, Keys &others) const {
    std::vector<Member> members;
    DS_TRY(Members(members));
    here.clear();
    others.clear();
    for (const Member &member : members) {
        bool same = member.hostId.empty() ? IsHere(member.address) : member.hostId == hostId_;
        (same ? here : others).push_back(member.address);
    }
    return Status::OK();
}

Status Discovery::Select(ServiceAffinityPolicy policy, std::string &ip, int &port, bool &sameNode) const {
    bool required = policy == ServiceAffinityPolicy::REQUIRED_SAME_NODE;
    if (required && hostId_.empty()) {
        return {K_INVALID, "this machine has no host id; set the environment variable that hostIdEnvName names"};
    }
    Keys here, others;
    DS_TRY(Partition(here, others));
    if (required || (policy == ServiceAffinityPolicy::PREFERRED_SAME_NODE && !here.empty())) others.clear();
    if (here.empty() && others.empty()) return {K_TRY_AGAIN, "No available worker is detected."};
    size_t chosen = std::random_device()() % (here.size() + others.size());
    sameNode = chosen < here.size();
    const std::string &address = sameNode ? here[chosen] : others[chosen - here.size()];
    ip = HostOf(address);
    port = PortOf(address);
    return Status::OK();
}

Status Discovery::SelectWorker(std::string &workerIp, int &workerPort, bool *isSameNode, bool *isNoAvailableWorker) {
    bool sameNode = false;
    Status status = Select(policy_, workerIp, workerPort, sameNode);
    if (isSameNode) *isSameNode = sameNode;
    if (isNoAvailableWorker) *isNoAvailableWorker = status.GetCode() == K_TRY_AGAIN;
    return status;
}

Status Discovery::SelectSameNodeWorker(std::string &workerIp, int &workerPort) {
    bool sameNode;
    return Select(ServiceAffinityPolicy::REQUIRED_SAME_NODE, workerIp, workerPort, sameNode);
}

Status Discovery::GetAllWorkers(Keys &sameHostAddrs, Keys &otherAddrs) {
    sameHostAddrs.clear();
    return Partition(policy_ == ServiceAffinityPolicy::RANDOM ? otherAddrs : sameHostAddrs, otherAddrs);
}

}  // namespace detail

using namespace detail;

ServiceDiscovery::ServiceDiscovery(const ServiceDiscoveryOptions &options)
    : Discovery(options.affinityPolicy, options.hostIdEnvName), options_(options) {}

Status ServiceDiscovery::Members(std::vector<Member> &members) const { return EtcdMembers(options_, members); }

CoordinatorServiceDiscovery::CoordinatorServiceDiscovery(const CoordinatorServiceDiscoveryOptions &options)
    : Discovery(options.affinityPolicy, options.hostIdEnvName), options_(options) {}

Status CoordinatorServiceDiscovery::Members(std::vector<Member> &members) const {
    std::string addresses = options_.serviceAddress;
    if (options_.coordinatorDiscovery) DS_TRY(Coordinators(*options_.coordinatorDiscovery, addresses));
    return NodeMembers(addresses, members);
}

RouterClient::RouterClient(const std::string &azName, const std::string &etcdAddress, const SensitiveValue &etcdCa,
                           const SensitiveValue &etcdCert, const SensitiveValue &etcdKey,
                           const std::string &etcdDNSName)
    : options_{etcdAddress, azName, etcdCa, etcdCert, etcdKey, etcdDNSName} {}

Status RouterClient::Init() {
    std::vector<Member> members;
    return EtcdMembers(options_, members);
}

Status RouterClient::GetWorkerCandidates(const std::string &targetHost, Keys &addresses) const {
    std::vector<Member> members;
    DS_TRY(EtcdMembers(options_, members));
    addresses.clear();
    for (const Member &member : members) {
        addresses.insert(HostOf(member.address) == targetHost ? addresses.begin() : addresses.end(), member.address);
    }
    return members.empty() ? Status(K_NOT_FOUND, "No available worker is detected.") : Status();
}

Status RouterClient::GetWorkerAddrByWorkerId(const Keys &workerIds, Keys &addresses) const {
    std::vector<Member> members;
    DS_TRY(EtcdMembers(options_, members));
    addresses.clear();
    bool any = false;
    for (const std::string &id : workerIds) {
        auto found =
            std::find_if(members.begin(), members.end(), [&](const Member &member) { return member.node == id; });
        any |= found != members.end();
        addresses.push_back(found == members.end() ? "" : found->address);
    }
    return any ? Status() : Status(K_NOT_FOUND, "no ready worker has any of these ids");
}

}  // namespace datasystem
