// Lines for the instance's log, with time, level and trace.
#pragma once

#include <cstdarg>
#include <string>

namespace Function {

class FunctionLogger {
public:
    FunctionLogger() = default;
    FunctionLogger(const std::string &traceId, const std::string &invokeId) : traceId_(traceId), invokeId_(invokeId) {}

    /// DEBUG, INFO (the default), WARN or ERROR; anything else is ignored.
    void setLevel(const std::string &level);

    /// `message` is a format of printf.
    void Debug(std::string message, ...) const;
    void Info(std::string message, ...) const;
    void Warn(std::string message, ...) const;
    void Error(std::string message, ...) const;

    void SetInvokeID(const std::string &invokeId) { invokeId_ = invokeId; }
    void SetTraceID(const std::string &traceId) { traceId_ = traceId; }

private:
    enum Level { kDebug, kInfo, kWarn, kError };

    void Write(Level level, const std::string &format, va_list args) const;

    std::string traceId_, invokeId_;
    Level level_ = kInfo;
};

}  // namespace Function
