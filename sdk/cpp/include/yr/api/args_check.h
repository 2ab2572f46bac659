// Compile-time traits of a function: its signature, whether arguments fit it, and how it is called.
#pragma once

#include <cstring>
#include <type_traits>
#include <utility>

#include "yr/api/cross_lang.h"
#include "yr/api/object_ref.h"

template <typename...>
using void_t = void;

namespace YR {

class MutableBuffer;

namespace internal {

template <typename... T>
struct Types {};

/// C is void unless it is a member function.
template <typename R, typename C, typename... P>
struct Signature {
    using Result = R;
    using Class = C;
    using Parameters = Types<P...>;
    using Indices = std::index_sequence_for<P...>;
};

// Overloads rather than specialisations: deduction sees through noexcept in every version of the language.
template <typename R, typename... P>
Signature<R, void, P...> Deduce(R (*)(P...));
template <typename R, typename C, typename... P>
Signature<R, C, P...> Deduce(R (C::*)(P...));
template <typename R, typename C, typename... P>
Signature<R, C, P...> Deduce(R (C::*)(P...) const);
template <typename R, typename C, typename... P>
Signature<R, C, P...> Deduce(R (C::*)(P...) &);
template <typename R, typename C, typename... P>
Signature<R, C, P...> Deduce(R (C::*)(P...) const &);
template <typename F>
auto Deduce(const F &) -> decltype(Deduce(&F::operator()));

template <typename F>
using SignatureOf = decltype(Deduce(std::declval<std::decay_t<F>>()));

template <typename F>
using IsByName = std::is_base_of<CrossLangBaseType, F>;

/// What a parameter P gets for an argument A: a reference gives its value, unless P is that reference.
template <typename P, typename A, typename = std::decay_t<A>>
struct Delivered {
    using Type = A;
    using Resolved = std::false_type;
};

template <typename P, typename A, typename T>
struct Delivered<P, A, ObjectRef<T>> {
    using Resolved = std::integral_constant<bool, !std::is_same<std::decay_t<P>, ObjectRef<T>>::value>;
    using Value = std::conditional_t<std::is_same<T, MutableBuffer>::value, Buffer, T>;
    using Type = std::conditional_t<Resolved::value, Value, A>;
};

/// Whether a function with these parameters can be called with these arguments.
template <typename Parameters, typename Args>
struct Fits : std::false_type {};

template <>
struct Fits<Types<>, Types<>> : std::true_type {};

template <typename P, typename... Ps, typename A, typename... As>
struct Fits<Types<P, Ps...>, Types<A, As...>>
    : std::integral_constant<bool, std::is_constructible<std::decay_t<P>, typename Delivered<P, A>::Type>::value &&
                                       Fits<Types<Ps...>, Types<As...>>::value> {};

/// A pointer to a function or to a member function, without its type.
struct Address {
    uintptr_t words[2];

    template <typename F>
    static Address Of(F f) {
        static_assert(std::is_pointer<F>::value || std::is_member_function_pointer<F>::value,
                      "only functions and member functions can be invoked; convert a lambda with +");
        Address address{};
        std::memcpy(address.words, &f, sizeof f);
        return address;
    }

    template <typename F>
    F As() const {
        F f;
        std::memcpy(&f, words, sizeof f);
        return f;
    }
};

template <typename F, typename... A>
decltype(auto) Apply(F *f, void *, A &&...args) {
    return f(std::forward<A>(args)...);
}

template <typename M, typename C, typename Self, typename... A>
decltype(auto) Apply(M C::*f, Self *self, A &&...args) {
    return (static_cast<C *>(self)->*f)(std::forward<A>(args)...);
}

}  // namespace internal

template <typename F>
using ReturnType = std::remove_const_t<typename internal::SignatureOf<F>::Result>;

}  // namespace YR
