// What counters and locks need to repeat a request.
#pragma once

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>

#include "datasystem/client.h"

namespace datasystem::detail {

using Steady = std::chrono::steady_clock;
using Millis = std::chrono::milliseconds;

constexpr Millis kLongestPause(100);

// Whether an update with this result may have been applied or not.
inline bool IsUnanswered(yr_code code) {
    constexpr yr_code kDeadlineExceeded = 9010;
    return code == YR_LOST || code == YR_CLOSED || code == YR_TIMEOUT || code == kDeadlineExceeded;
}

// Whether a failure can end by itself, so that a later attempt may succeed.
inline bool MayPass(const Status &status) {
    return status.GetCode() == K_RPC_UNAVAILABLE || status.GetCode() == K_RPC_DEADLINE_EXCEEDED;
}

// The growing pauses between attempts.
class Pauses {
public:
    explicit Pauses(Steady::time_point deadline) : deadline_(deadline) {}

    // Returns false at once if the deadline has passed.
    bool Sleep() {
        const Steady::duration left = deadline_ - Steady::now();
        if (left.count() <= 0) return false;
        const Steady::duration jitter = Steady::duration(std::random_device()()) % (longest_ / 2);
        std::this_thread::sleep_for(std::min(longest_ - jitter, left));
        longest_ = std::min<Steady::duration>(2 * longest_, kLongestPause);
        return true;
    }

private:
    const Steady::time_point deadline_;
    Steady::duration longest_ = Millis(2);
};

}  // namespace datasystem::detail
