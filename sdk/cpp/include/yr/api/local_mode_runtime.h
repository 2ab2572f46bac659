// Calls on threads of this process. Values are copied and shared, never serialised.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "yr/api/args_check.h"

namespace YR {
namespace internal {

/// A value of the parameter's type, or a reference and a function that converts its object to that type.
struct LocalArgument {
    std::shared_ptr<void> value;
    Ref ref;
    std::shared_ptr<void> (*copy)(const void *object);
};

struct LocalCall {
    Address address;
    std::shared_ptr<void> (*run)(Address address, void *self, LocalArgument *args);
    std::vector<LocalArgument> args;
};

/// A pool of threads, and the objects and instances that live in this process. Safe for concurrent use.
class LocalModeRuntime {
public:
    explicit LocalModeRuntime(size_t threads = 10);
    LocalModeRuntime(const LocalModeRuntime &) = delete;
    LocalModeRuntime &operator=(const LocalModeRuntime &) = delete;
    ~LocalModeRuntime();

    /// Takes calls again after Stop. Threads start when there is work for them.
    void Init();
    /// Fails the calls that have not begun, waits for the others, and destroys the instances.
    void Stop(std::chrono::milliseconds timeout = std::chrono::hours(24 * 365));

    Ref Put(std::shared_ptr<void> value);
    Ref Find(const std::string &id);
    Ref Invoke(LocalCall call);

    /// Returns the id of the instance: `name`, if there is one. An instance that has that name already is kept.
    std::string Create(LocalCall factory, const std::string &name);
    bool Has(const std::string &instance);
    Ref InvokeMember(const std::string &instance, LocalCall call);
    void Terminate(const std::string &instance);

    struct State;

private:
    std::shared_ptr<State> state_;  // shared with the threads and the objects
};

template <typename P, typename A>
LocalArgument HoldArgument(std::false_type /*resolved*/, A &&arg) {
    return {std::make_shared<std::decay_t<P>>(std::forward<A>(arg)), nullptr, nullptr};
}

template <typename P, typename T>
LocalArgument HoldArgument(std::true_type /*resolved*/, const ObjectRef<T> &obj) {
    return {nullptr, obj.Untyped(), [](const void *object) -> std::shared_ptr<void> {
                using Value = typename Delivered<P, ObjectRef<T>>::Value;
                return std::make_shared<std::decay_t<P>>(*static_cast<const Value *>(object));
            }};
}

/// Stores a call's result as an object: as a value, or for a factory as the owner of the pointer.
template <typename R>
struct KeepValue {
    template <typename... A>
    static std::shared_ptr<void> Of(A &&...call) {
        return std::make_shared<R>(internal::Apply(std::forward<A>(call)...));
    }
};

template <>
struct KeepValue<void> {
    template <typename... A>
    static std::shared_ptr<void> Of(A &&...call) {
        internal::Apply(std::forward<A>(call)...);
        return nullptr;
    }
};

struct KeepInstance {
    template <typename... A>
    static std::shared_ptr<void> Of(A &&...call) {
        return std::shared_ptr<void>(internal::Apply(std::forward<A>(call)...));
    }
};

/// Makes local calls of an F. Self is the class of the instance, or void.
template <typename F, typename Self, typename Keep, typename S = SignatureOf<F>, typename = typename S::Indices>
struct LocalRunner;

template <typename F, typename Self, typename Keep, typename R, typename C, typename... P, size_t... I>
struct LocalRunner<F, Self, Keep, Signature<R, C, P...>, std::index_sequence<I...>> {
    template <typename... A>
    static LocalCall Bind(std::false_type /*by name*/, F f, A &&...args) {
        static_assert(Fits<Types<P...>, Types<A...>>::value, "arguments type could not be constructed");
        return {
            Address::Of(f), &Run, {HoldArgument<P>(typename Delivered<P, A>::Resolved(), std::forward<A>(args))...}};
    }

    template <typename... A>
    static LocalCall Bind(std::true_type /*by name*/, A &&...) {
        throw Exception::IncorrectFunctionUsageException("local mode does not support calls by name");
    }

private:
    static std::shared_ptr<void> Run(Address address, void *self, LocalArgument *args) {
        (void)args;  // there may be none
        using Object = std::conditional_t<std::is_convertible<Self *, C *>::value, Self, C>;
        return Keep::Of(address.As<F>(), static_cast<Object *>(self),
                        static_cast<P &&>(*static_cast<std::decay_t<P> *>(args[I].value.get()))...);
    }
};

template <typename Self, typename Keep, typename F, typename... A>
LocalCall BindLocal(const F &f, A &&...args) {
    return LocalRunner<F, Self, Keep>::Bind(IsByName<F>(), f, std::forward<A>(args)...);
}

}  // namespace internal
}  // namespace YR
