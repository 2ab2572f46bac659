// Calls of an instance: counter.Function(&Counter::Add).Invoke(1).
#pragma once

#include <string>

#include "yr/api/function_manager.h"
#include "yr/api/local_mode_runtime.h"
#include "yr/api/runtime.h"

namespace YR {

/// The member function F of an instance of T.
template <typename F, typename T>
class InstanceFunctionHandler {
public:
    InstanceFunctionHandler(F f, std::string id, bool isLocal)
        : f_(f),
          method_(internal::FunctionManager::Singleton().GetFunctionName(f)),
          instance_(std::move(id)),
          local_(isLocal) {}
    InstanceFunctionHandler(const internal::FuncMeta &meta, const std::string &id, Runtime *)
        : method_(meta.funcName), instance_(id) {}

    /// As FunctionHandler::Invoke. The calls of one process run in order, unless the instance is concurrent or local.
    template <typename... Args>
    ObjectRef<ReturnType<F>> Invoke(Args &&...args) {
        using R = ReturnType<F>;
        if (local_ || internal::IsLocalMode()) {
            return ObjectRef<R>(internal::GetLocalModeRuntime()->InvokeMember(
                instance_, internal::BindLocal<T, internal::KeepValue<R>>(f_, std::forward<Args>(args)...)));
        }
        return ObjectRef<R>(internal::InvokeMember(instance_, method_, options_, internal::Arguments(args...)));
    }

    /// As FunctionHandler::Items.
    template <typename... Args>
    auto Items(const Args &...args) {
        return ItemsAhead(0, args...);
    }

    /// As FunctionHandler::ItemsAhead.
    template <typename... Args>
    typename internal::ItemsOf<ReturnType<F>>::Type ItemsAhead(uint32_t window, const Args &...args) {
        internal::CheckGenerators(local_ || internal::IsLocalMode());
        return typename internal::ItemsOf<ReturnType<F>>::Type(
            internal::MemberItems(instance_, method_, options_, window, internal::Arguments(args...)));
    }

    /// Only timeout, traceId and bypassDatasystem apply.
    InstanceFunctionHandler &Options(InvokeOptions &&opts) {
        options_ = internal::CheckOptions(std::move(opts), true);
        return *this;
    }
    InstanceFunctionHandler &Options(const InvokeOptions &opts) { return Options(InvokeOptions(opts)); }

private:
    F f_{};
    std::string method_;
    std::string instance_;
    internal::SharedOptions options_;
    bool local_ = false;
};

}  // namespace YR
