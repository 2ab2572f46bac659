// The registry that YR_INVOKE fills: callers find a function's name in it, workers the function of a name.
#pragma once

#include <string>
#include <typeinfo>

#include "yr/api/args_check.h"
#include "yr/api/generator.h"
#include "yr/api/invoke_arg.h"

namespace YR {
namespace internal {

// Code that registers functions refers to this variable, whose name says what the code was compiled for. So the loader
// refuses a library that would not fit before any of it runs. The number changes with the layout of these headers'
// types.
#if defined(_LIBCPP_VERSION)
#define YR_ABI yr_abi_1_libcxx
#elif defined(_GLIBCXX_DEBUG)
#define YR_ABI yr_abi_1_libstdcxx_debug
#elif _GLIBCXX_USE_CXX11_ABI
#define YR_ABI yr_abi_1_libstdcxx
#else
#define YR_ABI yr_abi_1_libstdcxx_cxx98
#endif
extern "C" const int YR_ABI;

/// A class at run time. Throwing a pointer and catching it as another is the only portable way to convert it to a base
/// class when the two types are known in different places.
struct ClassType {
    const std::type_info &type;
    void (*raise)(void *object);
    void *(*receive)(const ClassType &from, void *object);  // rethrows if `from` is not a derived class
};

template <typename C>
const ClassType &TypeOf() {
    static const ClassType type{typeid(C), [](void *object) { throw static_cast<C *>(object); },
                                [](const ClassType &from, void *object) -> void * {
                                    try {
                                        from.raise(object);
                                    } catch (C *base) {
                                        return base;
                                    }
                                    return nullptr;
                                }};
    return type;
}

template <typename R>
const ClassType *ProductOf(Types<R>) {
    return nullptr;
}

template <typename C>
const ClassType *ProductOf(Types<C *>) {
    return &TypeOf<std::remove_const_t<C>>();
}

/// A call, as the function that runs it sees it.
class Call {
public:
    /// Valid until the next call of Argument. `reference`: the parameter is an ObjectRef.
    virtual Input &Argument(size_t index, bool reference) = 0;
    virtual void Return(const Output &value) = 0;
    /// Returns the object that a factory created.
    virtual void ReturnObject(const void *object) = 0;

protected:
    ~Call() = default;
};

struct RegisteredFunction {
    std::string name;
    Address address;
    const ClassType *owner;    // of a member function
    const ClassType *product;  // of a factory
    size_t parameters;
    void (*run)(Address address, void *self, Call &call);
};

/// A member function that YR_RECOVER or YR_SHUTDOWN names.
struct Hook {
    Address address;
    const ClassType *owner;
    void (*run)(Address address, void *self, uint64_t seconds);
};

using CheckpointFunction = Output (*)(const void *object);
using RecoverFunction = void *(*)(const msgpack::object &state);

template <typename T>
struct IsObjectRef : std::false_type {};
template <typename T>
struct IsObjectRef<ObjectRef<T>> : std::true_type {};

/// Whether the program has specialized msgpack's adaptor for C. The general adaptor derives from that of version 1.
template <typename C>
struct HasAdaptor
    : std::integral_constant<bool,
                             MSGPACK_DEFAULT_API_VERSION == 1 ||
                                 !std::is_base_of<msgpack::v1::adaptor::pack<C>, msgpack::adaptor::pack<C>>::value> {};

/// Whether C has YR_STATE, or another way to be packed.
template <typename C, typename = void>
struct HasState : HasAdaptor<C> {};
template <typename C>
struct HasState<C,
                decltype(void(std::declval<const C &>().msgpack_pack(std::declval<msgpack::packer<PackBuffer> &>())))>
    : std::true_type {};

template <typename C>
using CanBeSaved = std::conditional_t<std::is_default_constructible<C>::value, HasState<C>, std::false_type>;

template <typename T>
T ReadArgument(Call &call, size_t index) {
    return Read<T>(call.Argument(index, IsObjectRef<T>::value));
}

/// Decodes the arguments of an F, calls it, and encodes its result.
template <typename F, typename S = SignatureOf<F>, typename = typename S::Indices>
struct Runner;

template <typename F, typename R, typename C, typename... P, size_t... I>
struct Runner<F, Signature<R, C, P...>, std::index_sequence<I...>> {
    static void Run(Address address, void *self, Call &call) {
        With(std::is_void<R>(), address.As<F>(), static_cast<C *>(self), call,
             ReadArgument<std::decay_t<P>>(call, I)...);
    }

private:
    static void With(std::true_type, F f, C *self, Call &call, std::decay_t<P> &&...args) {
        internal::Apply(f, self, static_cast<P &&>(args)...);
        call.Return(Output(msgpack::type::nil_t()));
    }

    static void With(std::false_type, F f, C *self, Call &call, std::decay_t<P> &&...args) {
        Give(call, internal::Apply(f, self, static_cast<P &&>(args)...));
    }

    template <typename T>
    static void Give(Call &call, const T &value) {
        call.Return(Output(value));
    }

    template <typename T>
    static void Give(Call &call, T *object) {
        call.ReturnObject(object);
    }

    template <typename T>
    static void Give(Call &call, const Generator<T> &generator) {
        CheckGenerators(false);
        RunGenerator(call,
                     [&](const GiveItem &give) { generator.Run([&](const T &item) { return give(Output(item)); }); });
    }

    static void Give(Call &call, const char *text) { call.Return(Output(text)); }
};

/// A singleton in libyr-api. Safe for concurrent use, also before main. Results stay valid, and are null or empty if
/// nothing was found.
class FunctionManager {
public:
    static FunctionManager &Singleton();

    /// Throws 4008 if the name or the function is there already.
    template <typename F>
    bool RegisterInvokeFunction(const std::string &name, F f) {
        using Class = typename SignatureOf<F>::Class;
        Add({name, Address::Of(f), std::is_void<Class>::value ? nullptr : &TypeOf<Class>(),
             ProductOf(Types<ReturnType<F>>()), SignatureOf<F>::Indices::size(), &Runner<F>::Run});
        RegisterState<Class>(CanBeSaved<Class>());
        return true;
    }

    /// The first hook of a class wins. Both throw 4001 unless the hook is a member function.
    template <typename M, typename C>
    bool RegisterRecoverFunction(const std::string &, M C::*f) {
        return AddRecover({Address::Of(f), &TypeOf<C>(), [](Address address, void *self, uint64_t) {
                               internal::Apply(address.As<M C::*>(), static_cast<C *>(self));
                           }});
    }
    template <typename F>
    bool RegisterRecoverFunction(const std::string &, F *) {
        throw Exception::RegisterRecoverFunctionException();
    }

    template <typename M, typename C>
    bool RegisterShutdownFunctions(const std::string &, M C::*f) {
        return AddShutdown({Address::Of(f), &TypeOf<C>(), [](Address address, void *self, uint64_t seconds) {
                                internal::Apply(address.As<M C::*>(), static_cast<C *>(self), seconds);
                            }});
    }
    template <typename F>
    bool RegisterShutdownFunctions(const std::string &, F *) {
        throw Exception::RegisterShutdownFunctionException();
    }

    template <typename F>
    const std::string &GetFunctionName(F f) const {
        return NameOf(typeid(typename SignatureOf<F>::Class), Address::Of(f));
    }

    /// The class name as spelled in its first registered member.
    std::string GetClassName(const std::type_info &type) const;

    const RegisteredFunction *GetNormalFunction(const std::string &name) const;
    const RegisteredFunction *GetInstanceFunction(const std::string &name) const;
    /// Also finds a bare name, "Add", in the class or in one of its bases.
    const RegisteredFunction *GetInstanceFunction(const std::string &name, const ClassType &type) const;

    CheckpointFunction GetCheckpointFunction(const std::type_info &type) const;
    RecoverFunction GetRecoverFunction(const std::type_info &type) const;

    /// Of the class, else of one of its bases.
    const Hook *GetRecoverCallbackFunction(const ClassType &type) const;
    const Hook *GetShutdownFunction(const ClassType &type) const;

private:
    struct Tables;

    FunctionManager();

    template <typename C>
    void RegisterState(std::true_type) {
        AddState(
            typeid(C), [](const void *object) { return Output(*static_cast<const C *>(object)); },
            [](const msgpack::object &state) -> void * {
                auto *object = new C();  // like every instance it lives as long as its worker
                state.convert(*object);
                return object;
            });
    }
    template <typename C>
    void RegisterState(std::false_type) {}

    void Add(RegisteredFunction function);
    void AddState(const std::type_info &type, CheckpointFunction checkpoint, RecoverFunction recover);
    bool AddRecover(Hook hook);
    bool AddShutdown(Hook hook);
    const std::string &NameOf(const std::type_info &owner, Address address) const;

    Tables *tables_;  // never freed: static destructors may still call functions
};

}  // namespace internal
}  // namespace YR
