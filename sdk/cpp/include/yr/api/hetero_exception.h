// What HeteroManager throws.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "yr/api/exception.h"

namespace YR {

/// Like an Exception, with the keys that failed.
class HeteroException : public std::exception {
public:
    HeteroException() = default;
    HeteroException(int code, int moduleCode, const std::string &msg, std::vector<std::string> failedList = {})
        : error_(code, moduleCode, msg), failed_(std::move(failedList)) {}

    static HeteroException InvalidParamException(const std::string &msg);            // 1001
    static HeteroException IncorrectFunctionUsageException(const std::string &msg);  // 4006

    const char *what() const noexcept override { return error_.what(); }
    int Code() const { return error_.Code(); }
    int MCode() const { return error_.MCode(); }
    std::string Msg() const { return error_.Msg(); }
    std::vector<std::string> FailedList() const { return failed_; }

private:
    Exception error_;
    std::vector<std::string> failed_;
};

}  // namespace YR
