// What the functions of namespace YR throw.
#pragma once

#include <exception>
#include <string>

#include "yr/api/err_type.h"

namespace YR {

class Exception : public std::exception {
public:
    Exception() = default;
    explicit Exception(const std::string &msg);
    Exception(int code, const std::string &msg);
    Exception(int code, int moduleCode, const std::string &msg);

    /// "ErrCode: <code>, ModuleCode: <module>, ErrMsg: <message>"
    const char *what() const noexcept override;
    int Code() const { return code_; }
    int MCode() const { return module_; }
    std::string Msg() const { return msg_; }

    static Exception InvalidParamException(const std::string &msg);            // 1001
    static Exception UserCodeException(const std::string &msg);                // 2002
    static Exception InnerSystemException(const std::string &msg);             // 3003
    static Exception RegisterRecoverFunctionException();                       // 4001
    static Exception RegisterShutdownFunctionException();                      // 4001
    static Exception DeserializeException(const std::string &msg);             // 4003
    static Exception InstanceIdEmptyException(const std::string &msg);         // 4004
    static Exception GetException(const std::string &msg);                     // 4005
    static Exception IncorrectFunctionUsageException(const std::string &msg);  // 4006
    static Exception IncorrectInvokeUsageException(const std::string &msg);    // 4008
    static Exception RegisterFunctionException(const std::string &funcName);   // 4008

private:
    int code_ = 0;
    int module_ = RUNTIME_;
    std::string msg_;
    std::string what_;
};

}  // namespace YR
