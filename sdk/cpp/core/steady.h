// Timed waits that setting the time of day does not disturb. The standard library's follow the wall clock, whatever
// clock they are given, when they are built for a glibc before 2.30.
#pragma once

#include <pthread.h>

#include <future>

#include "core/base.h"

namespace yr::core {

// Used like std::condition_variable.
class SteadyCondition {
public:
    SteadyCondition() {
        pthread_condattr_t attributes;
        pthread_condattr_init(&attributes);
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
        pthread_cond_init(&condition_, &attributes);
        pthread_condattr_destroy(&attributes);
    }
    SteadyCondition(const SteadyCondition &) = delete;
    ~SteadyCondition() { pthread_cond_destroy(&condition_); }

    void notify_one() { pthread_cond_signal(&condition_); }
    void notify_all() { pthread_cond_broadcast(&condition_); }

    template <typename Done>
    void wait(Lock &lock, Done done) {
        while (!done()) pthread_cond_wait(&condition_, lock.mutex()->native_handle());
    }

    template <typename Done>
    bool wait_until(Lock &lock, Time deadline, Done done) {
        const auto since = deadline.time_since_epoch();
        const timespec end{since / 1s, since % 1s / 1ns};
        while (!done()) {
            if (pthread_cond_timedwait(&condition_, lock.mutex()->native_handle(), &end) != 0) return done();
        }
        return true;
    }

    template <typename Done>
    bool wait_for(Lock &lock, Clock::duration timeout, Done done) {
        return wait_until(lock, Clock::now() + timeout, done);
    }

private:
    pthread_cond_t condition_;
};

// Never gives up early. It gives up late if the wall clock is set back meanwhile.
template <typename Future>
bool ReadyWithin(const Future &future, Clock::duration timeout) {
    for (const Time deadline = Clock::now() + timeout; Clock::now() < deadline;) {
        if (future.wait_for(deadline - Clock::now()) == std::future_status::ready) return true;
    }
    return false;
}

}  // namespace yr::core
