#include "pickle.h"

#include <string>

namespace yr::pickle {
namespace {

// The opcodes that protocol 5 writes, by their names in Python's pickletools.
// clang-format off
enum Opcode : uint8_t {
    MARK = '(', EMPTY_TUPLE = ')', STOP = '.', POP = '0', POP_MARK = '1', BINBYTES = 'B', SHORT_BINBYTES = 'C',
    BINFLOAT = 'G', BININT = 'J', BININT1 = 'K', BININT2 = 'M', NONE = 'N', REDUCE = 'R', BINUNICODE = 'X',
    EMPTY_LIST = ']', APPEND = 'a', BUILD = 'b', APPENDS = 'e', BINGET = 'h', LONG_BINGET = 'j', SETITEM = 's',
    TUPLE = 't', SETITEMS = 'u', EMPTY_DICT = '}', PROTO = 0x80, NEWOBJ, TUPLE1 = 0x85, TUPLE2, TUPLE3, NEWTRUE,
    NEWFALSE, LONG1, LONG4, SHORT_BINUNICODE, BINUNICODE8, BINBYTES8, EMPTY_SET, ADDITEMS, FROZENSET, NEWOBJ_EX,
    STACK_GLOBAL, MEMOIZE, FRAME, BYTEARRAY8, NEXT_BUFFER, READONLY_BUFFER,
};
// clang-format on

void Require(bool holds) {
    if (!holds) {
        throw Unreadable("it is malformed");
    }
}

template <typename T>
const T &At(const std::vector<T> &list, size_t index) {
    Require(index < list.size());
    return list[index];
}

}  // namespace

const Node &Node::operator[](size_t index) const {
    Require(items != nullptr);
    return At(*items, index);
}

std::string_view Cursor::Take(uint64_t count) {
    Require(count <= rest_.size());
    auto taken = rest_.substr(0, count);
    rest_.remove_prefix(count);
    return taken;
}

uint64_t Cursor::Big(size_t width) {
    uint64_t number = 0;
    for (unsigned char byte : Take(width)) {
        number = number << 8 | byte;
    }
    return number;
}

uint64_t Cursor::Little(size_t width) { return __builtin_bswap64(Big(width)) >> (64 - 8 * width); }

int64_t Cursor::Signed(size_t width) { return static_cast<int64_t>(__builtin_bswap64(Big(width))) >> (64 - 8 * width); }

Node Reader::Read() {
    for (uint8_t opcode; (opcode = in_.Little(1)) != STOP;) {
        Step(opcode);
    }
    return stack_[Below(1)];
}

void Reader::Step(uint8_t opcode) {
    // clang-format off
    switch (opcode) {
        case PROTO:            in_.Take(1); return;
        case FRAME:            in_.Take(8); return;
        case MARK:             return marks_.push_back(stack_.size());
        case POP:              return stack_.resize(Below(1));
        case POP_MARK:         return stack_.resize(Below(SinceMark()));
        case MEMOIZE:          return memo_.push_back(stack_[Below(1)]);
        case BINGET:           return stack_.push_back(At(memo_, in_.Little(1)));
        case LONG_BINGET:      return stack_.push_back(At(memo_, in_.Little(4)));

        case NONE:             return PushNumber(Type::None, 0);
        case NEWFALSE:         return PushNumber(Type::Bool, 0);
        case NEWTRUE:          return PushNumber(Type::Bool, 1);
        case BININT1:          return PushNumber(Type::Int, in_.Little(1));
        case BININT2:          return PushNumber(Type::Int, in_.Little(2));
        case BININT:           return PushNumber(Type::Int, in_.Signed(4));
        case LONG1:            return PushLong(in_.Little(1));
        case LONG4:            return PushLong(in_.Little(4));
        case BINFLOAT:         return PushNumber(Type::Float, in_.Big(8));

        case SHORT_BINUNICODE: return PushText(Type::Str, 1);
        case BINUNICODE:       return PushText(Type::Str, 4);
        case BINUNICODE8:      return PushText(Type::Str, 8);
        case SHORT_BINBYTES:   return PushText(Type::Bytes, 1);
        case BINBYTES:         return PushText(Type::Bytes, 4);
        case BINBYTES8:
        case BYTEARRAY8:       return PushText(Type::Bytes, 8);
        case NEXT_BUFFER:      return stack_.push_back({Type::Bytes, 0, At(buffers_, nextBuffer_++), nullptr});
        case READONLY_BUFFER:  return;

        case EMPTY_LIST:
        case EMPTY_TUPLE:
        case EMPTY_SET:        return Collect(Type::List, 0);
        case EMPTY_DICT:       return Collect(Type::Dict, 0);
        case TUPLE1:           return Collect(Type::List, 1);
        case TUPLE2:           return Collect(Type::List, 2);
        case TUPLE3:           return Collect(Type::List, 3);
        case TUPLE:
        case FROZENSET:        return Collect(Type::List, SinceMark());
        case STACK_GLOBAL:     return Collect(Type::Global, 2);
        case REDUCE:
        case NEWOBJ:           return Collect(Type::Call, 2);
        case NEWOBJ_EX:        return Collect(Type::Call, 3);

        case APPEND:
        case BUILD:            return Extend(1);
        case SETITEM:          return Extend(2);
        case APPENDS:
        case ADDITEMS:
        case SETITEMS:         return Extend(SinceMark());
    }
    // clang-format on
    throw Unreadable("its pickle has the unknown opcode " + std::to_string(opcode));
}

void Reader::PushLong(size_t length) {
    if (length <= 8) {
        return PushNumber(Type::Int, length ? in_.Signed(length) : 0);
    }
    PushNumber(Type::Unsigned, in_.Little(8));
    if (length > 9 || in_.Little(1) != 0) {
        throw Unreadable("it holds an int of more than 64 bits");
    }
}

// Replaces the top of the stack by a container of it.
void Reader::Collect(Type type, size_t count) {
    size_t first = Below(count);
    auto &items = containers_.emplace_back(stack_.begin() + first, stack_.end());
    stack_.resize(first);
    stack_.push_back({type, 0, {}, &items});
}

// Moves the top of the stack into the container under it.
void Reader::Extend(size_t count) {
    auto *items = stack_[Below(count + 1)].items;
    Require(items != nullptr);
    items->insert(items->end(), stack_.end() - count, stack_.end());
    stack_.resize(Below(count));
}

size_t Reader::Below(size_t count) const {
    Require(count <= stack_.size());
    return stack_.size() - count;
}

size_t Reader::SinceMark() {
    Require(!marks_.empty() && marks_.back() <= stack_.size());
    size_t count = stack_.size() - marks_.back();
    marks_.pop_back();
    return count;
}

}  // namespace yr::pickle
