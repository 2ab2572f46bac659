// The error codes that have a name. Exception::Code() is an int, and has others too.
#pragma once

#include <string>

namespace YR {

enum ErrorCode : int {
    ERR_NONE = 1,
    ERR_PARAM_INVALID = 1001,
    ERR_RESOURCE_NOT_ENOUGH = 1002,
    ERR_INSTANCE_NOT_FOUND = 1003,
    ERR_INSTANCE_EXITED = 1007,
    ERR_INSTANCE_SUSPEND = 1020,
    ERR_INSTANCE_BUSY = 1021,
    ERR_USER_FUNCTION_EXCEPTION = 2002,
    ERR_REQUEST_BETWEEN_RUNTIME_BUS = 3001,
    ERR_INNER_COMMUNICATION = 3002,
    ERR_BUS_DISCONNECTION = 3006,
    ERR_GET_OPERATION_FAILED = 4005,
    ERR_ROCKSDB_FAILED = 4201,
    ERR_SHARED_MEMORY_LIMITED = 4202,
    ERR_OPERATE_DISK_FAILED = 4203,
    ERR_INSUFFICIENT_DISK_SPACE = 4204,
    ERR_CONNECTION_FAILED = 4205,
    ERR_KEY_ALREADY_EXIST = 4206,
    ERR_DATASYSTEM_FAILED = 4299,
    ERR_KEY_LOST = 422900,
    ERR_STREAM_NODE_LOST = 423005,
};

/// The part of the system that reports an error.
enum ModuleCode : int {
    CORE_ = 10,
    RUNTIME_ = 20,
    RUNTIME_CREATE_ = 21,
    RUNTIME_INVOKE_ = 22,
    RUNTIME_KILL_ = 23,
    DATASYSTEM_ = 30,
};

/// An error as a value.
class ErrorInfo {
public:
    ErrorInfo() = default;
    ErrorInfo(ErrorCode code, const std::string &msg) : code_(code), msg_(msg) {}
    ErrorInfo(ErrorCode code, ModuleCode moduleCode, const std::string &msg)
        : code_(code), module_(moduleCode), msg_(msg) {}

    ErrorCode Code() const { return code_; }
    ModuleCode MCode() const { return module_; }
    std::string Msg() const { return msg_; }

    void SetErrorCode(ErrorCode code) { code_ = code; }
    void SetModuleCode(ModuleCode moduleCode) { module_ = moduleCode; }
    void SetErrorMsg(const std::string &msg) { msg_ = msg; }
    void SetCodeAndMsg(ErrorCode code, const std::string &msg) {
        code_ = code;
        msg_ = msg;
    }

private:
    ErrorCode code_ = ERR_NONE;
    ModuleCode module_ = RUNTIME_;
    std::string msg_;
};

}  // namespace YR
