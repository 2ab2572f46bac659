// The options of yr_define and yr_create, checked and encoded.
#pragma once

#include "core/config.h"
#include "core/proto.h"

namespace yr::core {

struct Options {
    enum For { kFunction, kInstance };

    // Throws YR_INVALID.
    Options(For what, const yr_setting *settings, size_t count);

    std::string language, title, descriptor, group, name, name_space;
    std::string runtime_env, code;            // for AddUploads
    std::string symbol;                       // a Symbol
    ProtoWriter wire;                         // an Options; a field that is added again replaces the earlier one
    std::map<std::string, double> resources;  // with CPU and Memory
    int64_t concurrency = 1;
    bool ordered = false, detached = false, upgrade = false;
    bool limited = false;  // in CPU or memory
};

}  // namespace yr::core
