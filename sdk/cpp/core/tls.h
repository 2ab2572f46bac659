// TLS and hashes, from the system's OpenSSL (3 or 1.1). It is loaded at first use: only sessions over the network need
// it, and a worker starts sooner without it.
#pragma once

#include "core/config.h"
#include "core/connection.h"

namespace yr::core {

// Makes the handshake. With `verify` the certificate must be signed by an authority and carry the node's name.
std::unique_ptr<Connection> Secure(std::unique_ptr<Connection> socket, const Address &address, const TlsConfig &config,
                                   bool verify, Time deadline);

std::string Sha256(Bytes data);
std::string HmacSha256(Bytes key, Bytes data);

}  // namespace yr::core
