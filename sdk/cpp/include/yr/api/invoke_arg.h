// Outgoing values: objects, results and arguments, with the references that are in them.
#pragma once

#include <string>
#include <unordered_set>
#include <vector>

#include "yr/api/object_ref.h"

namespace YR {
namespace internal {

/// While it lives, the references that this thread packs are added to a list.
class NestedScope {
public:
    explicit NestedScope(std::vector<Ref> &nested);
    NestedScope(const NestedScope &) = delete;
    NestedScope &operator=(const NestedScope &) = delete;
    ~NestedScope();

private:
    std::vector<Ref> *outer_;
};

/// A packed value. It borrows the bytes of a string, a Buffer or a vector of numbers, which are then copied once.
struct Output {
    template <typename T>
    explicit Output(const T &value) {
        NestedScope scope(nested);
        msgpack::pack(packed, value);
    }
    template <typename N, typename Allocator, typename = std::enable_if_t<NumberTag<N>() != 0>>
    explicit Output(const std::vector<N, Allocator> &numbers) {
        NestedScope scope(nested);
        if (internal::GoesAsBlock(numbers)) {
            BorrowNumbers(*this, NumberTag<N>(), numbers.data(), numbers.size());
        } else {
            msgpack::pack(packed, numbers);
        }
    }
    explicit Output(const std::string &text);
    explicit Output(const std::vector<char> &bytes);
    explicit Output(const std::vector<unsigned char> &bytes);
    explicit Output(const Buffer &buffer);

    PackBuffer packed;
    Buffer borrowed;   // follows what is packed
    bool raw = false;  // not MessagePack: bytes, or numbers if `packed` has their tag
    std::vector<Ref> nested;
};

Ref PutObject(const Output &value);

/// The arguments of a call, as one array.
struct Arguments {
    template <typename... Args>
    explicit Arguments(const Args &...args) {
        NestedScope scope(nested);
        msgpack::packer<PackBuffer>(packed).pack_array(sizeof...(args));
        (void)std::initializer_list<int>{(Add(args), 0)...};
    }

    PackBuffer packed;
    std::vector<Ref> byValue;  // the arguments that are references: the callee gets their values
    std::vector<Ref> nested;   // references deeper down

private:
    template <typename T>
    void Add(const T &value) {
        msgpack::pack(packed, value);
    }
    template <typename T>
    void Add(const ObjectRef<T> &obj) {
        AddReference(obj.Untyped());
    }
    template <typename N, typename Allocator, typename = std::enable_if_t<NumberTag<N>() != 0>>
    void Add(const std::vector<N, Allocator> &numbers) {
        if (internal::GoesAsBlock(numbers)) {
            AddReference(PutObject(Output(numbers)));
        } else {
            msgpack::pack(packed, numbers);
        }
    }
    void Add(const Buffer &buffer);
    void AddReference(const Ref &ref);
};

/// A single argument, for programs that name this type. Calls use Arguments.
struct InvokeArg {
    msgpack::sbuffer buf;
    Buffer yrBuf;
    bool isRef = false;
    std::string objId;
    std::unordered_set<std::string> nestedObjects;
};

}  // namespace internal
}  // namespace YR
