// Making instances: YR::Instance(Counter::Create).Invoke(0).
#pragma once

#include <string>

#include "yr/api/named_instance.h"

namespace YR {
namespace internal {

template <typename F>
FuncMeta Describe(F *factory) {
    static_assert(std::is_pointer<ReturnType<F>>::value, "a factory returns a pointer to a new object");
    const FunctionManager &registry = FunctionManager::Singleton();
    FuncMeta meta;
    meta.funcName = registry.GetFunctionName(factory);
    meta.className = registry.GetClassName(typeid(std::remove_pointer_t<ReturnType<F>>));
    return meta;
}

template <typename Creator>
class InstanceCreator {
    using Class = std::conditional_t<IsByName<Creator>::value, Creator, std::remove_pointer_t<ReturnType<Creator>>>;

public:
    InstanceCreator(Creator creator) : meta_(internal::Describe(creator)), creator_(creator) {}
    InstanceCreator(const FuncMeta &meta, Runtime *, Creator creator) : meta_(meta), creator_(creator) {}

    /// Returns at once, and the handle can be used at once. If the instance cannot be made, its calls fail with the
    /// reason.
    template <typename... Args>
    NamedInstance<Class> Invoke(Args &&...args) {
        if (RunsLocally(options_)) {
            return NamedInstance<Class>(Handle::CreateLocal(
                meta_, options_, BindLocal<void, KeepInstance>(creator_, std::forward<Args>(args)...)));
        }
        return NamedInstance<Class>(Handle::Create(meta_, options_, Arguments(args...)));
    }

    /// Names the registered function that has the code.
    InstanceCreator &SetUrn(const std::string &urn) {
        meta_.funcUrn = urn;
        return *this;
    }

    InstanceCreator &Options(InvokeOptions &&opts) {
        options_ = CheckOptions(std::move(opts), true);
        return *this;
    }
    InstanceCreator &Options(const InvokeOptions &opts) { return Options(InvokeOptions(opts)); }

private:
    FuncMeta meta_;
    SharedOptions options_;
    Creator creator_;
};

}  // namespace internal

/// `constructor` is a function that returns `new Class(...)`, or a CppInstanceClass, PyInstanceClass or
/// JavaInstanceClass. If an instance of that name exists, Invoke gives a handle of it. The namespace is Config::ns by
/// default.
template <typename F>
internal::InstanceCreator<F> Instance(F constructor, const std::string &name = "", const std::string &ns = "") {
    CheckInitialized();
    internal::FuncMeta meta = internal::Describe(constructor);
    meta.name = name;
    meta.ns = ns;
    return {meta, nullptr, constructor};
}

}  // namespace YR
