// The node quotes a dead worker's last output to its callers, so they see where it crashed.
#include <execinfo.h>
#include <unistd.h>

#include <csignal>

#include "api/worker.h"

namespace YR::internal {
namespace {

constexpr int kTraceFrames = 12;
constexpr int kHandlerFrames = 2;  // this handler and the signal trampoline

void OnCrash(int number) {
    alarm(5);  // in case the crash has left a lock held that unwinding needs
    void *frames[kHandlerFrames + kTraceFrames];
    const int count = backtrace(frames, kHandlerFrames + kTraceFrames);
    constexpr char heading[] = "stack trace:\n";
    if (write(STDERR_FILENO, heading, sizeof heading - 1) > 0)
        backtrace_symbols_fd(frames + kHandlerFrames, count - kHandlerFrames, STDERR_FILENO);
    alarm(0);
    raise(number);
}

}  // namespace

void TraceCrashes() {
    void *frame = nullptr;
    backtrace(&frame, 1);  // its first call allocates

    static char stack[64 << 10];  // used after a stack overflow
    const stack_t alternate{stack, 0, sizeof stack};
    stack_t present{};
    if (sigaltstack(nullptr, &present) == 0 && (present.ss_flags & SS_DISABLE)) sigaltstack(&alternate, nullptr);

    for (int number : {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT}) {
        struct sigaction action {};
        sigaction(number, nullptr, &action);
        if (action.sa_handler != SIG_DFL) continue;  // a sanitizer's, or the program's own
        action.sa_handler = OnCrash;
        action.sa_flags = SA_ONSTACK | SA_RESETHAND;
        sigaction(number, &action, nullptr);
    }
}

}  // namespace YR::internal
