// Stateless functions: YR::Function(Solve).Invoke(mesh).
#pragma once

#include <string>

#include "yr/api/function_manager.h"
#include "yr/api/local_mode_runtime.h"
#include "yr/api/runtime.h"

namespace YR {

const std::string PY_PLACEHOLDER = "__YR_PLACEHOLDER__";

/// A function with its options. It may be kept and invoked again.
template <typename F>
class FunctionHandler {
public:
    explicit FunctionHandler(F f) : f_(f) {
        meta_.funcName = internal::FunctionManager::Singleton().GetFunctionName(f);
    }
    FunctionHandler(const internal::FuncMeta &meta, F f) : meta_(meta), f_(f) {}

    /// Starts a call and returns at once. An argument that is an ObjectRef<T> is awaited and arrives as the T. Throws
    /// 1001 for an unregistered function or bad options; Get and Wait throw later errors.
    template <typename... Args>
    ObjectRef<ReturnType<F>> Invoke(Args &&...args) {
        using R = ReturnType<F>;
        if (internal::RunsLocally(options_)) {
            return ObjectRef<R>(internal::GetLocalModeRuntime()->Invoke(
                internal::BindLocal<void, internal::KeepValue<R>>(f_, std::forward<Args>(args)...)));
        }
        return ObjectRef<R>(internal::InvokeFunction(meta_, options_, internal::Arguments(args...)));
    }

    /// Starts a call of a generator, which pauses while 64 items or 16 MiB have not been taken.
    template <typename... Args>
    auto Items(const Args &...args) {
        return ItemsAhead(0, args...);
    }

    /// The same, but the generator pauses while `window` items have not been taken.
    template <typename... Args>
    typename internal::ItemsOf<ReturnType<F>>::Type ItemsAhead(uint32_t window, const Args &...args) {
        internal::CheckGenerators(internal::RunsLocally(options_));
        return typename internal::ItemsOf<ReturnType<F>>::Type(
            internal::FunctionItems(meta_, options_, window, internal::Arguments(args...)));
    }

    /// Names the registered function that has the code.
    FunctionHandler<F> &SetUrn(const std::string &urn) {
        meta_.funcUrn = urn;
        return *this;
    }

    FunctionHandler<F> &Options(InvokeOptions &&opts) {
        options_ = internal::CheckOptions(std::move(opts), false);
        return *this;
    }
    FunctionHandler<F> &Options(const InvokeOptions &opts) { return Options(InvokeOptions(opts)); }

private:
    internal::FuncMeta meta_;
    internal::SharedOptions options_;
    F f_;
};

template <typename F>
FunctionHandler<F> Function(F f) {
    CheckInitialized();
    return FunctionHandler<F>(f);
}

/// A function by the text in its YR_INVOKE. As with the next two, the compiler cannot check its arguments.
template <typename R>
FunctionHandler<CppFunctionHandler<R>> CppFunction(const std::string &funcName) {
    CheckInitialized();
    return {internal::Describe(internal::FUNC_LANG_CPP, "", funcName), CppFunctionHandler<R>()};
}

template <typename R>
FunctionHandler<PyFunctionHandler<R>> PyFunction(const std::string &moduleName, const std::string &functionName) {
    CheckInitialized();
    return {internal::Describe(internal::FUNC_LANG_PYTHON, moduleName, functionName), PyFunctionHandler<R>()};
}

template <typename R>
FunctionHandler<JavaFunctionHandler<R>> JavaFunction(const std::string &className, const std::string &functionName) {
    CheckInitialized();
    return {internal::Describe(internal::FUNC_LANG_JAVA, className, functionName), JavaFunctionHandler<R>()};
}

template <typename R>
FunctionHandler<internal::CrossLangFunction<R>> GoFunction(const std::string &functionName) {
    CheckInitialized();
    return {internal::Describe(internal::FUNC_LANG_GO, "", functionName), internal::CrossLangFunction<R>()};
}

}  // namespace YR
