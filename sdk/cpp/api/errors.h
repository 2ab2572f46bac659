// From the codes and texts of the C interface to the exceptions that programs expect.
#pragma once

#include <string>

#include "yr/api/exception.h"
#include "yr/core/types.h"

namespace YR::internal {

// Codes that the public ErrorCode has no name for.
constexpr int kGroupFailed = 1010;
constexpr int kGroupExit = 1011;
constexpr int kInitUsage = 4001;
constexpr int kInstanceIdEmpty = 4004;
constexpr int kInvokeUsage = 4008;
constexpr int kDependencyFailed = 4306;

constexpr char kUserFunctionFailed[] = "exception happens when executing user's function: ";
constexpr char kCreationFailed[] = "dependency instance create failed, ";

/// Makes the exception for the last failure of the C interface in this thread.
Exception Translate(yr_code code, const std::string &text);

/// Throws unless the last call of the C interface in this thread succeeded.
inline void Require(yr_code code) {
    if (code != YR_OK) throw Translate(code, yr_error());
}

}  // namespace YR::internal
