// What workers need of the registry beyond FunctionManager.
#pragma once

#include "yr/api/function_manager.h"

namespace YR::internal {

/// Casts `object` from class `from` to class `to`. Returns null if the classes are not related.
void *CastObject(void *object, const ClassType &from, const ClassType &to);

/// While this is set, a name that this thread registers twice is reported here rather than thrown: an exception
/// cannot leave dlopen.
extern thread_local std::string *registrationError;

}  // namespace YR::internal
