// Waiting for the response to a key or stream request, which carries its own timeout.
#pragma once

#include <algorithm>

#include "core/session.h"

namespace yr::core {

// A timeout of the C interface as a frame has it: 49 days at most.
inline uint32_t WireMs(int64_t ms) { return ms < 0 || ms > UINT32_MAX ? UINT32_MAX : ms; }

// The milliseconds until a deadline, as a timeout of the C interface.
inline int64_t MsUntil(Time deadline) {
    if (deadline == kNever) return YR_FOREVER;
    return std::max<int64_t>(0, std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()).count());
}

// Waits for a response that may depend on other calls. Unless the response comes at once, a worker reports that it is
// blocked, so that those calls can run.
inline bool WaitYielding(Session &session, Lock &lock, Request &request, Time deadline) {
    if (session.worker() && request.Wait(lock, std::min(deadline, After(2)))) return true;
    Blocked blocked(session);
    return request.Wait(lock, deadline);
}

}  // namespace yr::core
