// Looks for an answer for a moment before a thread goes to sleep for it: waking a core takes longer than most answers.
#pragma once

#include <sched.h>

#include <algorithm>

#include "core/base.h"

namespace yr::core {

// It spins only while that pays. Each miss, from slow answers or a busy machine, makes it sit out more of the next
// waits.
class Spinner {
public:
    // Calls look() until that is true, for a moment at most.
    template <typename Look>
    bool Spin(const Look &look) {
        if (skip_ > 0) {
            skip_--;
            return false;
        }
        const Time limit = Clock::now() + kMoment;
        for (;;) {
            sched_yield();  // whoever is to answer may need this core
            if (Clock::now() > limit) break;
            if (!look()) continue;
            penalty_ -= (penalty_ + 15) / 16;
            return true;
        }
        skip_ = penalty_ = std::min(4 * penalty_ + 1, kMaxPenalty);
        return false;
    }

private:
    static constexpr auto kMoment = 200us;  // a batch of keys takes that long
    static constexpr int kMaxPenalty = 4096;

    int skip_ = 0, penalty_ = 0;
};

}  // namespace yr::core
