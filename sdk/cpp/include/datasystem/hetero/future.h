// The outcome of a transfer between devices.
#pragma once

#include <chrono>
#include <future>

#include "datasystem/utils/status.h"

namespace datasystem {

class Future {
public:
    explicit Future(std::shared_future<Status> outcome) : outcome_(std::move(outcome)) {}

    Status Get(uint64_t subTimeoutMs = 60000) {
        if (outcome_.wait_for(std::chrono::milliseconds(subTimeoutMs)) == std::future_status::timeout) {
            return {K_FUTURE_TIMEOUT, "the transfer has not ended yet"};
        }
        return outcome_.get();
    }

private:
    std::shared_future<Status> outcome_;
};

}  // namespace datasystem
