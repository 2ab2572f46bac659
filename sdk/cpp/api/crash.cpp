// The node quotes a dead worker's last output to its callers, so they see where it crashed.
#include <cxxabi.h>
#include <execinfo.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "api/worker.h"

namespace YR::internal {
namespace {

constexpr int kTraceFrames = 12;
constexpr int kHandlerFrames = 2;         // this handler and the signal trampoline
constexpr size_t kMaxFunctionName = 160;  // so that the whole stack fits into what the node quotes

// A frame is "library(symbol+offset) [address]".
std::string DemangleFrame(std::string frame) {
    const size_t begin = frame.rfind("(_Z") + 1;
    if (begin == 0) return frame;
    const size_t size = frame.find_first_of("+)", begin) - begin;
    const char *name = abi::__cxa_demangle(frame.substr(begin, size).c_str(), nullptr, nullptr, nullptr);
    if (!name) return frame;
    return frame.replace(begin, size,
                         std::strlen(name) > kMaxFunctionName ? std::string(name, kMaxFunctionName) + "..." : name);
}

// Demangling allocates, and the crash may have damaged or locked the heap. So a child process tries it, and may fail.
bool PrintDemangled(void **frames, int count) {
    const long child = syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);  // fork() would take the heap's locks
    if (child != 0) {
        int status = 1;
        return child > 0 && TEMP_FAILURE_RETRY(waitpid(child, &status, __WALL)) == child && status == 0;
    }
    for (int number : {SIGALRM, SIGSEGV, SIGBUS, SIGABRT}) std::signal(number, _exit);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    alarm(2);
    char **symbols = backtrace_symbols(frames, count);
    std::string text;
    for (int i = 0; symbols && i < count; ++i) text += DemangleFrame(symbols[i]) + "\n";
    _exit(write(STDERR_FILENO, text.data(), text.size()) <= 0);
}

void OnCrash(int number) {
    alarm(5);  // in case the crash has left a lock held that unwinding needs
    void *frames[kHandlerFrames + kTraceFrames];
    const int count = backtrace(frames, kHandlerFrames + kTraceFrames);
    constexpr char heading[] = "stack trace:\n";
    if (write(STDERR_FILENO, heading, sizeof heading - 1) > 0 &&
        !PrintDemangled(frames + kHandlerFrames, count - kHandlerFrames))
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
