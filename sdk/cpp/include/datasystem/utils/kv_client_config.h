// Settings of a client's log files and ZeroMQ threads. yr's client has neither, so they are accepted without effect.
#pragma once

#include <cstdint>
#include <string>

#include "datasystem/utils/status.h"

namespace datasystem {

class KVClientConfig {
public:
    class Builder {
    public:
        Builder &LogDir(const std::string &) { return *this; }
        Builder &LogName(const std::string &) { return *this; }
        Builder &LogWithoutPid(bool) { return *this; }
        Builder &AccessLogName(const std::string &) { return *this; }
        Builder &MinLogLevel(int64_t) { return *this; }
        Builder &VLogLevel(int64_t) { return *this; }
        Builder &StderrThreshold(int64_t) { return *this; }
        Builder &MaxLogSize(int64_t) { return *this; }
        Builder &MaxLogFileNum(int64_t) { return *this; }
        Builder &LogCompress(bool) { return *this; }
        Builder &LogRetentionDay(int64_t) { return *this; }
        Builder &LogToStderr(bool) { return *this; }
        Builder &AlsoLogToStderr(bool) { return *this; }
        Builder &LogOnlyWriteInfoFile(bool) { return *this; }
        Builder &LogAsyncEnable(bool) { return *this; }
        Builder &LogAsyncQueueSize(int64_t) { return *this; }
        Builder &LogMonitorEnable(bool) { return *this; }
        Builder &MonitorConfigPath(const std::string &) { return *this; }
        Builder &ZmqClientIoContext(int64_t) { return *this; }
        Builder &ZmqClientIoThread(int64_t) { return *this; }
        Status Build(KVClientConfig &) const { return Status::OK(); }
    };
};

}  // namespace datasystem
