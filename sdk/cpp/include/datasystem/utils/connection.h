// Which node a client connects to, as whom, and how long its calls may take.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "datasystem/utils/sensitive_value.h"
#include "datasystem/utils/service_discovery.h"

namespace datasystem {

namespace detail {
class Client;
}

/// Names the edition, such as "0.6", whose defaults the clients get that call Init afterwards.
/// Without it, they have the edition of YR::SetEdition, or else that of $YR_EDITION.
Status SetEdition(const std::string &edition);

enum class DataPlacementPolicy : int { PREFERRED_SAME_NODE = 0, REQUIRED_SAME_NODE = 1, PREFERRED_META_OWNER = 2 };

/// An aggregate. A client reaches the node of its machine through a Unix socket, so the fields without a comment,
/// which secure or tune a network connection, have no effect.
struct ConnectOptions {
    void SetAkSkAuth(const std::string &access, const SensitiveValue &secret, const std::string &tenant) {
        accessKey = access;
        secretKey = secret;
        tenantId = tenant;
    }

    std::string host{};               ///< an address of the node
    int32_t port = 0;                 ///< 0: DATASYSTEM_HOST and DATASYSTEM_PORT, else the node of this machine
    int32_t connectTimeoutMs = 9000;  ///< DATASYSTEM_CONNECT_TIME_MS overrides it
    int32_t requestTimeoutMs = 0;     ///< 0: connectTimeoutMs; also the longest wait for a missing key
    SensitiveValue token{};           ///< the cluster's, if it asks for one
    std::string clientPublicKey{};
    SensitiveValue clientPrivateKey{};
    std::string serverPublicKey{};
    std::string accessKey{};     ///< for a node that has access keys; empty: DATASYSTEM_ACCESS_KEY
    SensitiveValue secretKey{};  ///< empty: DATASYSTEM_SECRET_KEY
    std::string tenantId{};      ///< whose keys and streams; empty: DATASYSTEM_TENANT_ID, else the default tenant's
    bool enableCrossNodeConnection = false;  ///< a KVClient continues on another node when its own is lost
    bool enableLocalCache = true;
    DataPlacementPolicy dataPlacementPolicy = DataPlacementPolicy::PREFERRED_SAME_NODE;
    bool enableRemoteH2D = false;
    bool enableClientDirectPipelineH2D = false;
    int32_t clientDirectPipelineH2DThreadNum = 64;
    std::shared_ptr<IServiceDiscovery> serviceDiscovery{};  ///< chooses the node instead of host and port
    uint64_t fastTransportMemSize = 256 << 20;
    std::string deviceId{};
};

}  // namespace datasystem
