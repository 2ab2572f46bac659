// Codes, texts and limits of function services.
#pragma once

#include <string>

namespace Function {

/// A handler may also throw codes of its own, below USER_ERROR_MAX.
enum ErrorCode : int {
    OK = 0,
    ERROR = 1,
    ILLEGAL_ACCESS = 4001,
    FUNCTION_EXCEPTION = 4002,
    USER_STATE_LARGE_ERROR = 4003,
    ILLEGAL_RETURN = 4004,
    USER_STATE_UNDEFINED_ERROR = 4005,
    USER_INITIALIZATION_FUNCTION_EXCEPTION = 4009,
    USER_LOAD_FUNCTION_EXCEPTION = 4014,
    NO_SUCH_INSTANCE_NAME_ERROR_CODE = 4026,
    INVALID_PARAMETER = 4040,
    NO_SUCH_STATE_ERROR_CODE = 4041,
    INTERNAL_ERROR = 110500,
};

const int USER_ERROR_MAX = 10000;
const int MAX_USER_EXCEPTION_LENGTH = 1024;
const int MAX_USER_STATE_LENGTH = 3584 * 1024;

const std::string SUCCESS_RESPONSE = "OK";
const std::string ILLEGAL_ACCESS_MESSAGE = "the handler cannot be found";
const std::string FUNCTION_EXCEPTION_MESSAGE = "the handler has thrown an exception";
const std::string USER_STATE_LARGE_ERROR_MESSAGE = "the state is too large";
const std::string ILLEGAL_RETURN_MESSAGE = "the result is too large";
const std::string USER_STATE_UNDEFINED_ERROR_MESSAGE = "there is no state";
const std::string INTERNAL_ERROR_MESSAGE = "internal error";

}  // namespace Function
