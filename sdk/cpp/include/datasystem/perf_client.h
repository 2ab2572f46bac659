// Timings of a worker's inner steps. yr keeps none: its figures are at /metrics.
#pragma once

#include <string>
#include <unordered_map>

#include "datasystem/kv_client.h"

namespace datasystem {

class PerfClient {
public:
    explicit PerfClient(const ConnectOptions &connectOptions = {}) : client_(connectOptions) {}

    Status Init() { return client_.Init(); }
    Status GetPerfLog(const std::string &,
                      std::unordered_map<std::string, std::unordered_map<std::string, uint64_t>> &) {
        return Unsupported();
    }
    Status ResetPerfLog(const std::string &) { return Unsupported(); }

private:
    static Status Unsupported() { return {K_NOT_SUPPORTED, "a node keeps no performance log; read its /metrics"}; }

    KVClient client_;
};

}  // namespace datasystem
