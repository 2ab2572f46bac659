// Detects damaged bytes: the CRC-32 of zlib, and connections without TLS whose blocks carry it (pkg/wire/PROTOCOL.md).
#pragma once

#include "core/connection.h"

namespace yr::core {

// `before` is the checksum of the preceding bytes.
uint32_t Checksum(Bytes bytes, uint32_t before = 0);

// Returns a connection that delivers only verified bytes, and is broken after a mismatch.
std::unique_ptr<Connection> WithChecksums(std::unique_ptr<Connection> socket);

}  // namespace yr::core
