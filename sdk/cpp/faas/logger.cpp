// The logger of handlers writes to standard output, which the node keeps for each instance.
#include <cstdio>
#include <ctime>

#include "faas/FunctionLogger.h"

namespace Function {

constexpr const char *kLevelNames[] = {"DEBUG", "INFO", "WARN", "ERROR"};

void FunctionLogger::setLevel(const std::string &level) {
    for (Level known : {kDebug, kInfo, kWarn, kError}) {
        if (level == kLevelNames[known]) {
            level_ = known;
        }
    }
}

void FunctionLogger::Debug(std::string message, ...) const {
    va_list args;
    va_start(args, message);
    Write(kDebug, message, args);
    va_end(args);
}

void FunctionLogger::Info(std::string message, ...) const {
    va_list args;
    va_start(args, message);
    Write(kInfo, message, args);
    va_end(args);
}

void FunctionLogger::Warn(std::string message, ...) const {
    va_list args;
    va_start(args, message);
    Write(kWarn, message, args);
    va_end(args);
}

void FunctionLogger::Error(std::string message, ...) const {
    va_list args;
    va_start(args, message);
    Write(kError, message, args);
    va_end(args);
}

void FunctionLogger::Write(Level level, const std::string &format, va_list args) const {
    if (level < level_) {
        return;
    }
    timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    tm parts;
    char time[32];
    std::strftime(time, sizeof time, "%FT%T", gmtime_r(&now.tv_sec, &parts));
    flockfile(stdout);
    std::printf("%s.%03ldZ %s [%s %s] ", time, now.tv_nsec / 1'000'000, kLevelNames[level], traceId_.c_str(),
                invokeId_.c_str());
    std::vprintf(format.c_str(), args);
    std::putchar('\n');
    std::fflush(stdout);
    funlockfile(stdout);
}

}  // namespace Function
