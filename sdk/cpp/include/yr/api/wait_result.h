// What Wait returns.
#pragma once

#include <exception>
#include <unordered_map>
#include <utility>
#include <vector>

#include "yr/api/object_ref.h"

namespace YR {

/// The objects that are ready, and those that are not.
template <typename T>
using WaitResult = std::pair<std::vector<ObjectRef<T>>, std::vector<ObjectRef<T>>>;

namespace internal {

/// The same by ids, for programs that name this type.
struct WaitResult {
    std::vector<std::string> readyIds;
    std::vector<std::string> unreadyIds;
    std::unordered_map<std::string, std::exception_ptr> exceptionIds;
};

}  // namespace internal
}  // namespace YR
