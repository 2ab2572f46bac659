// The library's own log: <logDir>/<job>-<runtime>.log, made with its first line. Safe for concurrent use.
#pragma once

#include <cstdio>
#include <mutex>
#include <string>

#include "yr/api/config.h"

namespace YR::internal {

class Log {
public:
    enum Level { kDebug, kInfo, kWarn, kError };

    Log(const Config &config, const std::string &job);
    ~Log();

    bool Wants(Level level) const { return level >= level_; }
    /// A line that cannot be written is dropped: a full disk must not stop work.
    void Write(Level level, const std::string &text);

private:
    void Rotate();
    std::string Path(uint32_t age) const;

    std::string stem_;  // empty: lines go to standard error
    Level level_ = kInfo;
    const long maxBytes_;
    const uint32_t maxFiles_;
    const bool compress_;
    const bool utc_;

    std::mutex mutex_;
    FILE *file_ = nullptr;
};

}  // namespace YR::internal
