#include "yr/api/exception.h"

#include "api/errors.h"
#include "api/text.h"

namespace YR {

Exception::Exception(const std::string &msg) : Exception(0, msg) {}
Exception::Exception(int code, const std::string &msg) : Exception(code, RUNTIME_, msg) {}
Exception::Exception(int code, int moduleCode, const std::string &msg)
    : code_(code),
      module_(moduleCode),
      msg_(msg),
      what_("ErrCode: " + std::to_string(code) + ", ModuleCode: " + std::to_string(moduleCode) + ", ErrMsg: " + msg) {}

const char *Exception::what() const noexcept { return what_.c_str(); }

Exception Exception::InvalidParamException(const std::string &msg) { return {YR_INVALID, msg}; }
Exception Exception::UserCodeException(const std::string &msg) { return {YR_USER_ERROR, msg}; }
Exception Exception::InnerSystemException(const std::string &msg) { return {YR_INTERNAL, msg}; }
Exception Exception::DeserializeException(const std::string &msg) { return {YR_MALFORMED, msg}; }
Exception Exception::InstanceIdEmptyException(const std::string &msg) { return {internal::kInstanceIdEmpty, msg}; }
Exception Exception::GetException(const std::string &msg) { return {YR_TIMEOUT, msg}; }
Exception Exception::IncorrectFunctionUsageException(const std::string &msg) { return {YR_MISUSE, msg}; }
Exception Exception::IncorrectInvokeUsageException(const std::string &msg) { return {internal::kInvokeUsage, msg}; }

Exception Exception::RegisterRecoverFunctionException() {
    return {internal::kInitUsage, "YR_RECOVER only supported member function"};
}

Exception Exception::RegisterShutdownFunctionException() {
    return {internal::kInitUsage, "YR_SHUTDOWN only supported member function"};
}

Exception Exception::RegisterFunctionException(const std::string &funcName) {
    return {internal::kInvokeUsage, RUNTIME_INVOKE_, "YR_INVOKE function is duplicated, function name: " + funcName};
}

namespace internal {

namespace {

// A node uses the C++ names of options in a C++ job. Nodes up to 0.1.0, and jobs of other languages, use Python's.
std::string WithOurOptions(std::string text) {
    for (auto [theirs, ours] : {std::pair<std::string_view, const char *>{"set retry_times", "set retryTimes"},
                                {"set recover_retry_times", "set recoverRetryTimes"}}) {
        if (const size_t at = text.rfind(theirs); at != text.npos) text.replace(at, theirs.size(), ours);
    }
    return text;
}

// Programs look for these words at the start of the message of a canceled call.
constexpr char kCanceled[] = "invalid get obj, the obj has been cancelled.";

// Nodes up to 0.1.0 send no detail, and drop it from the errors that they pass on.
yr_detail DetailFromText(yr_code code, const std::string &text) {
    if (code == YR_INTERNAL && Contains(text, kCanceled)) return YR_DETAIL_CANCELED;
    if (Contains(text, "of its group has ended")) return YR_DETAIL_GROUP_ENDED;
    if (Contains(text, "(killed by SIG")) return YR_DETAIL_KILLED;
    if (Contains(text, "(exit code ")) return YR_DETAIL_EXITED;
    return StartsWith(text, "create ") ? YR_DETAIL_CREATE_FAILED : YR_DETAIL_NONE;
}

}  // namespace

// The node has one code for a process that ended; this interface tells the causes apart.
Exception Translate(yr_code code, const std::string &text) {
    const yr_detail detail = yr_error_detail() ? yr_error_detail() : DetailFromText(code, text);
    switch (code) {
        case ERR_REQUEST_BETWEEN_RUNTIME_BUS:
        case ERR_INSTANCE_EXITED:
            if (detail == YR_DETAIL_GROUP_ENDED) return {kGroupExit, CORE_, "instance occurs fatal error: " + text};
            if (detail == YR_DETAIL_KILLED) return {ERR_USER_FUNCTION_EXCEPTION, CORE_, WithOurOptions(text)};
            return {detail == YR_DETAIL_EXITED ? ERR_INSTANCE_EXITED : code, CORE_, WithOurOptions(text)};
        case YR_INTERNAL:
            if (detail != YR_DETAIL_CANCELED) break;
            return {code, Contains(text, kCanceled) ? text.substr(text.find(kCanceled)) : kCanceled + (" " + text)};
        case YR_CLOSED:
            return {code, detail == YR_DETAIL_GROUP_ENDED ? text : "already finalized: " + text};
        default:
            break;
    }
    if (code >= ERR_ROCKSDB_FAILED && code <= ERR_DATASYSTEM_FAILED) return {code, DATASYSTEM_, text};
    if (code > ERR_PARAM_INVALID && code < YR_CODE_LOAD) {  // of scheduling
        const std::string why = code == ERR_RESOURCE_NOT_ENOUGH ? "resources not enough: " + text : text;
        return {code, CORE_, detail == YR_DETAIL_CREATE_FAILED ? kCreationFailed + why : why};
    }
    return {code, text};
}

}  // namespace internal
}  // namespace YR
