// The program of a submitted job tells its node when it waits, so that the job's reservation is lent meanwhile.
#pragma once

#include <string>

#include "core/session.h"

namespace yr::core {

// The ID of the worker that runs this program as a submitted job, or nothing.
inline std::string JobWorker() {
    if (Env("YR_SUBMISSION_ID").empty()) return "";
    const std::string runtime(Env("YR_RUNTIME_ID"));
    constexpr std::string_view kPrefix = "runtime-";
    return runtime.rfind(kPrefix, 0) == 0 ? runtime.substr(kPrefix.size()) : runtime;
}

class JobWaits : public Part {
public:
    explicit JobWaits(Session &session) : session_(session) {}

    // Locked: a thread begins or ends a wait.
    void Waiting(int change) {
        const bool was_blocked = waiting_ > 0;
        waiting_ += change;
        if (!in_job_ || was_blocked == (waiting_ > 0)) return;
        Report(session_.out());
        session_.FlushSoon();
    }

    void Resume(Writer &out) override {
        if (in_job_) Report(out);
    }

private:
    void Report(Writer &out) const {
        if (waiting_ > 0) {
            out.Begin(kBlocked).U64(UINT64_MAX).End();
        } else {
            out.Begin(kUnblocked).End();
        }
    }

    Session &session_;
    const bool in_job_ = !JobWorker().empty();
    int waiting_ = 0;  // threads
};

}  // namespace yr::core
