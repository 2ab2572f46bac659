// Polls briefly for a response before a thread sleeps, because waking a core takes longer than most responses.
#pragma once

#include <sched.h>

#include <algorithm>

#include "core/base.h"

namespace yr::core {

// Spinning is adaptive. After each miss, from a slow response or a busy machine, more waits skip the spin.
class Spinner {
public:
    // Calls poll() until it returns true, for kMaxSpin at most.
    template <typename Poll>
    bool Spin(const Poll &poll) {
        if (skip_ > 0) {
            skip_--;
            return false;
        }
        const Time limit = Clock::now() + kMaxSpin;
        for (;;) {
            sched_yield();  // the responder may need this core
            if (Clock::now() > limit) break;
            if (!poll()) continue;
            penalty_ -= (penalty_ + 15) / 16;
            return true;
        }
        skip_ = penalty_ = std::min(4 * penalty_ + 1, kMaxPenalty);
        return false;
    }

private:
    static constexpr auto kMaxSpin = 200us;  // a batch of keys takes that long
    static constexpr int kMaxPenalty = 4096;

    int skip_ = 0, penalty_ = 0;
};

}  // namespace yr::core
