// The ready workers of a cluster, as its etcd or one of its nodes lists them over HTTP.
#pragma once

#include "datasystem/client.h"

namespace datasystem::detail {

struct Member {
    std::string address;  // host:port
    std::string hostId;   // of its machine; empty if it was given none
    std::string node;
};

Status EtcdMembers(const ServiceDiscoveryOptions &options, std::vector<Member> &members);
// `addresses` is comma-separated. The first response is used.
Status NodeMembers(const std::string &addresses, std::vector<Member> &members);
// The comma-separated addresses from a program's own discovery.
Status Coordinators(ICoordinatorDiscovery &discovery, std::string &addresses);

// Of host:port, without the brackets of IPv6.
std::string HostOf(const std::string &address);
int PortOf(const std::string &address);

}  // namespace datasystem::detail
