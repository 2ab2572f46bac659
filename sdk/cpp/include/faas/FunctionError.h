// A failure with a code. Thrown by a handler, it becomes the code and message of the response.
#pragma once

#include <exception>
#include <string>

#include "Constant.h"

namespace Function {

class FunctionError : public std::exception {
public:
    FunctionError(int code, const std::string message) : code_(static_cast<ErrorCode>(code)), message_(message) {}

    const char *what() const noexcept override { return message_.c_str(); }
    ErrorCode GetErrorCode() const { return code_; }
    const std::string GetMessage() const { return message_; }
    /// {"code":4040,"message":"..."}
    const std::string GetJsonString() const;

private:
    ErrorCode code_;
    std::string message_;
};

}  // namespace Function
