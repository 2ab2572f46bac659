// The ready workers of a cluster, as its etcd or one of its nodes tells them over HTTP.
#pragma once

#include "datasystem/client.h"

namespace datasystem::detail {

struct Member {
    std::string address;  // host:port
    std::string hostId;   // of its machine; empty if it was given none
    std::string node;
};

Status EtcdMembers(const ServiceDiscoveryOptions &options, std::vector<Member> &members);
// `addresses` has commas between them; the first that answers is believed.
Status NodeMembers(const std::string &addresses, std::vector<Member> &members);
// What a program's own discovery gives, with commas.
Status Coordinators(ICoordinatorDiscovery &discovery, std::string &addresses);

// Of host:port, without the brackets of IPv6.
std::string HostOf(const std::string &address);
int PortOf(const std::string &address);

}  // namespace datasystem::detail
