// Reads a Python pickle (protocol 5) into a tree. Calls in it are recorded, never made.
#pragma once

#include <cstdint>
#include <deque>
#include <stdexcept>
#include <string_view>
#include <vector>

namespace yr::pickle {

// Says why a value cannot be read.
struct Unreadable : std::runtime_error {
    using std::runtime_error::runtime_error;
};

enum class Type : uint8_t { None, Bool, Int, Unsigned, Float, Str, Bytes, List, Dict, Global, Call };

struct Node {
    Type type = Type::None;
    uint64_t bits = 0;      // Bool, Int, Unsigned, Float
    std::string_view text;  // Str, Bytes; points into the pickle or one of its buffers
    // List: elements. Dict: keys and values in turn. Global: module, name. Call: callable, arguments, then any state.
    // Owned by the Reader. Nodes may share them, even in a cycle.
    std::vector<Node> *items = nullptr;

    // Throws Unreadable if there is no such item.
    const Node &operator[](size_t index) const;
    size_t size() const { return items ? items->size() : 0; }
};

// Consumes bytes from the front. Throws Unreadable at their end.
class Cursor {
public:
    explicit Cursor(std::string_view bytes) : rest_(bytes) {}
    std::string_view Take(uint64_t count);
    uint64_t Little(size_t width);
    int64_t Signed(size_t width);
    uint64_t Big(size_t width);

private:
    std::string_view rest_;
};

class Reader {
public:
    Reader(std::string_view pickle, std::vector<std::string_view> buffers)
        : in_(pickle), buffers_(std::move(buffers)) {}

    // The result is valid as long as the reader and its input are.
    Node Read();

private:
    void Step(uint8_t opcode);
    void PushNumber(Type type, uint64_t bits) { stack_.push_back({type, bits, {}, nullptr}); }
    void PushText(Type type, size_t width) { stack_.push_back({type, 0, in_.Take(in_.Little(width)), nullptr}); }
    void PushLong(size_t length);
    void Collect(Type type, size_t count);
    void Extend(size_t count);
    size_t Below(size_t count) const;
    size_t SinceMark();

    Cursor in_;
    std::vector<std::string_view> buffers_;
    size_t nextBuffer_ = 0;
    std::vector<Node> stack_, memo_;
    std::vector<size_t> marks_;
    std::deque<std::vector<Node>> containers_;
};

}  // namespace yr::pickle
