// What YR_STATE adds to MessagePack's array: saved state also has the names and types of its members, so that
// another build reads them by name. Outside of saving and loading, that costs one test of a counter. Members that are
// read by position are named in errors.
#pragma once

#include <string>
#include <type_traits>
#include <typeinfo>
#include <utility>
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

/// Throws a msgpack::type_error that names a member. It is called while `cause` is being handled.
__attribute__((weak)) void FailMember(const char *names, size_t position, const msgpack::type_error &cause);
/// Refuses or reports a value with more members than its class, as the edition says.
__attribute__((weak)) void MeetExtraMembers(const std::type_info &type, size_t stored, size_t declared);
/// Throws if a number in the value is too large for a float.
__attribute__((weak)) void CheckFloats(const msgpack::object &value);

/// Whether T is a float, or a container, an optional or a map of floats. The depth ends recursive types.
template <typename T, int Depth = 6, typename = void>
struct HoldsFloats : std::is_same<T, float> {};
template <typename T, int Depth>
struct HoldsFloats<T, Depth,
                   typename std::enable_if<(Depth > 0), decltype(void(sizeof(typename T::value_type *)))>::type>
    : HoldsFloats<typename T::value_type, Depth - 1> {};
template <typename Key, typename Mapped, int Depth>
struct HoldsFloats<std::pair<const Key, Mapped>, Depth, void> : HoldsFloats<Mapped, Depth> {};

/// msgpack-c would make such a number infinite.
template <typename T>
void CheckFloatsOf(const msgpack::object &value) {
    if (HoldsFloats<T>::value && &CheckFloats) CheckFloats(value);
}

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

    template <typename... M>
    void ByPosition(M &...members) const {
        if (sizeof...(M) == 0) return;
        if (stored.type != msgpack::type::ARRAY) throw msgpack::type_error();
        size_t position = 0;
        (void)std::initializer_list<int>{(ReadAt(position++, members), 0)...};
        if (stored.via.array.size > position && &MeetExtraMembers)
            MeetExtraMembers(typeid(C), stored.via.array.size, position);
    }

    template <typename M>
    void ReadAt(size_t position, M &member) const {
        if (position >= stored.via.array.size) return;
        try {
            CheckFloatsOf<M>(stored.via.array.ptr[position]);
            stored.via.array.ptr[position].convert(member);
        } catch (const msgpack::type_error &cause) {
            if (&FailMember) FailMember(names, position, cause);
            throw;
        }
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
        ::YR::internal::ReaderOf(this, #__VA_ARGS__, yrStored).ByPosition(__VA_ARGS__);                                \
    }                                                                                                                  \
    template <typename Object>                                                                                         \
    void msgpack_object(Object *yrObject, msgpack::zone &yrZone) const {                                               \
        if (::YR::internal::IsStateInTransit()) ::YR::internal::WriterOf(this, #__VA_ARGS__)(__VA_ARGS__);             \
        msgpack::type::make_define_array(__VA_ARGS__).msgpack_object(yrObject, yrZone);                                \
    }
