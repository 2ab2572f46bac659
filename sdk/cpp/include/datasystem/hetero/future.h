// The outcome of a transfer between devices.
#pragma once

#include <chrono>
#include <functional>
#include <future>

#include "datasystem/utils/status.h"

namespace datasystem {

class Future {
public:
    explicit Future(std::function<Status(uint64_t)> wait) : wait_(std::move(wait)) {}
    explicit Future(std::shared_future<Status> outcome)
        : wait_([outcome](uint64_t ms) {
              if (outcome.wait_for(std::chrono::milliseconds(ms)) != std::future_status::timeout) return outcome.get();
              return Status(K_FUTURE_TIMEOUT, "the transfer has not ended yet");
          }) {}

    /// K_FUTURE_TIMEOUT if the transfer has not ended by then; it goes on.
    Status Get(uint64_t subTimeoutMs = 60000) { return wait_(subTimeoutMs); }

private:
    std::function<Status(uint64_t)> wait_;
};

}  // namespace datasystem
