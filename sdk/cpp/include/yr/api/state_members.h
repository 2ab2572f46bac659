// What YR_STATE adds to MessagePack's array: saved state also has the names and types of its members, so that
// another build reads them by name. Outside of saving and loading, that costs one test of a counter.
#pragma once

#include <string>
#include <typeinfo>
#include <vector>

#include <msgpack.hpp>

namespace YR {
namespace internal {

struct StateMember {
    const std::type_info *type;
    void *address;
    void (*read)(const msgpack::object &from, void *address);
};

/// Calls the object's YrConvert; false if it has none, or if that does not know the member.
using ConvertMember = bool (*)(void *object, const std::string &name, const msgpack::object &value);

// These are weak: with an older libyr-api, state is read by position.

/// How many threads save or load state now.
extern __attribute__((weak, visibility("default"))) int stateThreads;
/// Notes a class in the state that this thread saves.
__attribute__((weak)) void NoteMembers(const std::type_info &type, const char *names,
                                       std::initializer_list<const std::type_info *> types);
/// False if the members can be read by position. Throws if a stored member has no place.
__attribute__((weak)) bool ReadMembers(const std::type_info &type, const char *names,
                                       std::initializer_list<StateMember> members, const msgpack::object &stored,
                                       ConvertMember convert, void *object);

inline bool IsStateInTransit() { return &stateThreads && __atomic_load_n(&stateThreads, __ATOMIC_RELAXED) != 0; }

template <typename C>
auto ConvertWith(C &object, const std::string &name, const msgpack::object &value, int)
    -> decltype(object.YrConvert(name, value)) {
    return object.YrConvert(name, value);
}
template <typename C>
bool ConvertWith(C &, const std::string &, const msgpack::object &, long) {
    return false;
}

/// The members of a C are the arguments of its call operators, because a macro's list may be empty.
template <typename C>
struct StateWriter {
    const char *names;

    template <typename... M>
    void operator()(const M &...) const {
        NoteMembers(typeid(C), names, {&typeid(M)...});
    }
};

template <typename C>
struct StateReader {
    C *object;
    const char *names;
    const msgpack::object &stored;

    template <typename... M>
    bool operator()(M &...members) const {
        return ReadMembers(typeid(C), names, {StateMember{&typeid(M), &reinterpret_cast<char &>(members), Read<M>}...},
                           stored, Convert, object);
    }

    template <typename M>
    static void Read(const msgpack::object &from, void *address) {
        from.convert(*static_cast<M *>(address));
    }
    static bool Convert(void *object, const std::string &name, const msgpack::object &value) {
        return internal::ConvertWith(*static_cast<C *>(object), name, value, 0);
    }
};

template <typename C>
StateWriter<C> WriterOf(const C *, const char *names) {
    return {names};
}

template <typename C>
StateReader<C> ReaderOf(C *object, const char *names, const msgpack::object &stored) {
    return {object, names, stored};
}

}  // namespace internal
}  // namespace YR

#define YR_STATE_ARRAY(...)                                                                                            \
    template <typename Packer>                                                                                         \
    void msgpack_pack(Packer &yrPacker) const {                                                                        \
        if (::YR::internal::IsStateInTransit()) ::YR::internal::WriterOf(this, #__VA_ARGS__)(__VA_ARGS__);             \
        msgpack::type::make_define_array(__VA_ARGS__).msgpack_pack(yrPacker);                                          \
    }                                                                                                                  \
    void msgpack_unpack(const msgpack::object &yrStored) {                                                             \
        if (::YR::internal::IsStateInTransit() && ::YR::internal::ReaderOf(this, #__VA_ARGS__, yrStored)(__VA_ARGS__)) \
            return;                                                                                                    \
        msgpack::type::make_define_array(__VA_ARGS__).msgpack_unpack(yrStored);                                        \
    }                                                                                                                  \
    template <typename Object>                                                                                         \
    void msgpack_object(Object *yrObject, msgpack::zone &yrZone) const {                                               \
        if (::YR::internal::IsStateInTransit()) ::YR::internal::WriterOf(this, #__VA_ARGS__)(__VA_ARGS__);             \
        msgpack::type::make_define_array(__VA_ARGS__).msgpack_object(yrObject, yrZone);                                \
    }
