// The macros that make functions and classes callable. A semicolon after them is optional.
#pragma once

#include <string>
#include <vector>

#include "yr/api/function_manager.h"
#include "yr/api/macro.h"
#include "yr/api/state_members.h"

/// Registers functions, factories and members: YR_INVOKE(Solve, Counter::Create, &Counter::Add). Other languages call
/// each by this text, so it must be unique among the libraries of a worker.
#define YR_INVOKE(...) YR_REGISTER(RegisterInvokeFunctions, #__VA_ARGS__, __VA_ARGS__)

/// Registers a `void Fn()` member that runs after the state of an instance was restored.
#define YR_RECOVER(...) YR_REGISTER(RegisterRecoverFunctions, #__VA_ARGS__, __VA_ARGS__)

/// Registers a `void Fn(uint64_t gracePeriodSecond)` member that runs when an instance is told to end.
#define YR_SHUTDOWN(...) YR_REGISTER(RegisterShutdownFunctions, #__VA_ARGS__, __VA_ARGS__)

/// In the public part of a class: the members that are sent when it is a value, and saved when it is an instance.
/// Another build reads saved members by name. For each one that is gone or has another type, it calls the class's
/// public `bool YrConvert(const std::string &member, const msgpack::object &value)`, and refuses the state unless that
/// is true.
#ifdef MSGPACK_USE_DEFINE_MAP
#define YR_STATE(...) MSGPACK_DEFINE(__VA_ARGS__)
#else
#define YR_STATE(...) YR_STATE_ARRAY(__VA_ARGS__)
#endif

#define YR_REGISTER(function, ...)                                                   \
    static const volatile int COMBINE_WRAPPER(yrRegistered, __COUNTER__) YR_UNUSED = \
        ::YR::internal::YR_ABI + ::YR::function(__VA_ARGS__);

namespace YR {

/// Splits at every comma and trims spaces.
std::vector<std::string> ParseFuncNames(const std::string &names);

template <typename... Funcs>
int RegisterInvokeFunctions(const std::string &names, Funcs... funcs) {
    const std::vector<std::string> each = ParseFuncNames(names);
    size_t next = 0;
    (void)std::initializer_list<bool>{
        internal::FunctionManager::Singleton().RegisterInvokeFunction(each.at(next++), funcs)...};
    return 0;
}

template <typename... Funcs>
int RegisterRecoverFunctions(const std::string &names, Funcs... funcs) {
    (void)std::initializer_list<bool>{internal::FunctionManager::Singleton().RegisterRecoverFunction(names, funcs)...};
    return 0;
}

template <typename... Funcs>
int RegisterShutdownFunctions(const std::string &names, Funcs... funcs) {
    (void)std::initializer_list<bool>{
        internal::FunctionManager::Singleton().RegisterShutdownFunctions(names, funcs)...};
    return 0;
}

}  // namespace YR
