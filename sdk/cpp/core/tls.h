// TLS and hashes, from the system's OpenSSL (3 or 1.1). It is loaded at first use: only sessions over the network need
// it, and a worker starts sooner without it.
#pragma once

#include <array>

#include "core/config.h"
#include "core/connection.h"

namespace yr::core {

// Makes the handshake. With `verify` the certificate must be signed by an authority and carry the node's name.
std::unique_ptr<Connection> Secure(std::unique_ptr<Connection> socket, const Address &address, const TlsConfig &config,
                                   bool verify, Time deadline);

using SharedKey = std::array<char, 32>;  // random
enum class Side { kClient, kServer };

// Makes a handshake of TLS 1.3 in which both ends prove that they know the key (RFC 8446, section 2.2).
// Throws Disconnected if the other end does not.
std::unique_ptr<Connection> Secure(std::unique_ptr<Connection> socket, const SharedKey &key, Side side, Time deadline);

std::string Sha256(Bytes data);
std::string HmacSha256(Bytes key, Bytes data);

}  // namespace yr::core
