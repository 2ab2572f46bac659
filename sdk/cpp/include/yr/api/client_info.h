// What Init returns.
#pragma once

#include <string>

namespace YR {

struct ClientInfo {
    std::string jobId;          // "job-" and 8 hexadecimal digits
    std::string version;        // of this library
    std::string serverVersion;  // of the node; empty in local mode
};

}  // namespace YR
