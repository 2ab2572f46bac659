// Resumable connections to a node on another machine: "Lines" in pkg/wire/PROTOCOL.md, "Sessions from other machines"
// in docs/http.md.
#pragma once

#include "core/connection.h"

namespace yr::core {

// A connection on which both ends have proved that they know the token, and that is upgraded to `protocol`.
std::unique_ptr<Connection> DialRemote(const Address &address, const Config &config, Bytes protocol);

// A stream that survives the loss of such connections. It borrows its arguments.
std::unique_ptr<Connection> OpenResumable(const Address &address, const Config &config);

}  // namespace yr::core
