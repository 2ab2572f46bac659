// The way to a node on another machine: "Lines" in docs/wire.md, "Sessions from other machines" in docs/http.md.
#pragma once

#include "core/connection.h"

namespace yr::core {

// A connection on which both ends have proved that they know the token, and that goes on with `protocol`.
std::unique_ptr<Connection> DialRemote(const Address &address, const Config &config, Bytes protocol);

// A stream that outlives such connections. It borrows its arguments.
std::unique_ptr<Connection> OpenLine(const Address &address, const Config &config);

}  // namespace yr::core
