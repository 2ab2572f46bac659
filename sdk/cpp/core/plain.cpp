// Values of every kind as MessagePack or as bytes. This file knows which calls in a pickle stand for plain data.
#include "yr/core/plain.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>

#include "pickle.h"

namespace yr::pickle {
namespace {

constexpr int32_t kDeserializationFailed = 4003;
constexpr int kMaxDepth = 511;
constexpr size_t kIdSize = 20;
constexpr size_t kRawAlignedFrom = 2048, kRawPadding = 48;
// MessagePack repeats the values that a pickle shares, so a small pickle can expand without bound.
constexpr size_t kMaxGrowth = size_t{1} << 30;

constexpr std::string_view kNumbers[] = {"b1", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f4", "f8"};

enum Kind { kMessagePack = 1, kPickle, kBytes, kMemoryView, kByteArray };

struct Envelope {
    uint8_t kind;
    std::string_view body;
    std::vector<std::string_view> buffers;
};

Envelope Open(const void *value, size_t size) {
    const Cursor whole({static_cast<const char *>(value), size});
    Cursor in = whole;
    Envelope envelope{static_cast<uint8_t>(in.Little(4)), {}, {}};
    if (envelope.kind < kMessagePack || envelope.kind > kByteArray) {
        throw Unreadable("it has the unknown kind " + std::to_string(envelope.kind));
    }
    uint64_t buffers = in.Little(4), body = in.Little(8);
    while (buffers-- > 0) {
        Cursor buffer = whole;
        buffer.Take(in.Little(8));
        envelope.buffers.push_back(buffer.Take(in.Little(8)));
    }
    if (envelope.kind >= kBytes && body >= kRawAlignedFrom) {
        in.Take(kRawPadding);
    }
    envelope.body = in.Take(body);
    return envelope;
}

// Whether a node calls this function of any module of a package: NumPy moves them between versions.
bool Calls(const Node &node, std::string_view package, std::string_view function) {
    if (node.type != Type::Call || node[0].type != Type::Global) {
        return false;
    }
    auto module = node[0][0].text;
    return module.substr(0, package.size()) == package && node[0][1].text == function;
}

std::string ClassOf(const Node &node) {
    const Node &maker = node.type == Type::Call ? node[0] : node;
    if (Calls(maker, "yr.", "_known")) {
        return std::string(maker[1][3].text);
    }
    return maker.type == Type::Global ? std::string(maker[0].text) + "." + std::string(maker[1].text) : "object";
}

// A NumPy array, or a NumPy scalar, which has no axes.
struct Array {
    struct Axis {
        size_t length, stride;
    };

    Array(const Node &bytes, const Node &dtype, const Node &shape, bool fortranOrder)
        : data(bytes.text), axes(shape.size()), fortran(fortranOrder) {
        std::string code(dtype[1][0].text);
        if (std::count(std::begin(kNumbers), std::end(kNumbers), code) == 0 || dtype[2][1].text == ">") {
            throw Unreadable("it holds a NumPy array of " + std::string(dtype[2][1].text) + code +
                             "; booleans, integers, float32 and float64 in native byte order are possible");
        }
        kind = code[0];
        size_t stride = width = code[1] - '0';
        for (size_t k = 0; k < axes.size(); k++) {
            size_t axis = fortran ? k : axes.size() - 1 - k;
            axes[axis] = {shape[axis].bits, stride};
            stride *= axes[axis].length;
        }
    }

    std::string_view data;
    std::vector<Axis> axes;
    bool fortran;
    char kind;
    size_t width;
};

std::optional<Array> AsArray(const Node &node) {
    if (Calls(node, "numpy.", "_frombuffer")) {
        const Node &args = node[1];
        if (args[3].text == "K") {
            throw Unreadable("it holds a NumPy array with permuted axes; pass numpy.ascontiguousarray of it");
        }
        return Array(args[0], args[1], args[2], args[3].text == "F");
    }
    if (Calls(node, "numpy.", "_reconstruct")) {
        const Node &state = node[2];
        return Array(state[4], state[2], state[1], state[3].bits != 0);
    }
    if (Calls(node, "numpy.", "scalar")) {
        return Array(node[1][1], node[1][0], Node{}, false);
    }
    return std::nullopt;
}

// Writes MessagePack in its shortest form.
class Writer {
public:
    explicit Writer(size_t limit) : limit_(limit) {}
    std::string Take() { return std::move(out_); }

    void Write(const Node &node, int depth) {
        Enter(depth);
        switch (node.type) {
            case Type::None:
                return Tag(0xc0);
            case Type::Bool:
                return Tag(node.bits ? 0xc3 : 0xc2);
            case Type::Int:
                return Signed(node.bits);
            case Type::Unsigned:
                return Unsigned(node.bits);
            case Type::Float:
                return Tag(0xcb, node.bits, 8);
            case Type::Str:
                return Str(node.text);
            case Type::Bytes:
                return Bin(node.text);
            case Type::List:
                List(node.size());
                return Items(node, 0, depth);
            case Type::Dict:
                Map(node.size() / 2);
                return Items(node, 0, depth);
            default:
                return Object(node, depth);
        }
    }

    void Bin(std::string_view bytes) {
        bytes.size() <= UINT8_MAX ? Tag(0xc4, bytes.size(), 1) : Length(0xc5, bytes.size());
        out_ += bytes;
    }

private:
    void Enter(int depth) const {
        if (depth > kMaxDepth) {
            throw Unreadable("it contains itself, or is nested more than 511 deep");
        }
        if (out_.size() > limit_) {
            throw Unreadable("it grows by more than 1 GiB when its shared parts are repeated");
        }
    }

    void Items(const Node &node, size_t first, int depth) {
        for (size_t k = first; k < node.size(); k++) {
            Write(node[k], depth + 1);
        }
    }

    void Object(const Node &node, int depth) {
        if (auto array = AsArray(node)) {
            Elements(*array, 0, 0, depth);
        } else if (Calls(node, "yr.object_ref", "_restore") && node[1][0].text.size() == kIdSize) {
            Tag(0xc7, kIdSize, 1);
            Tag(1);
            out_ += node[1][0].text;
        } else if (Calls(node, "yr.", "value_that_needs_java_with_yr_0_5")) {
            throw Unreadable("only Java reads it: " + std::string(node[1][0].text));
        } else if (Calls(node, "yr.", "_handle_from")) {
            Handle(node[1][1].text, node[1][2].text, node[1][3].bits != 0);
        } else if ((Calls(node, "collections", "OrderedDict") || Calls(node, "collections", "defaultdict")) &&
                   node.size() % 2 == 0) {
            Map(node.size() / 2 - 1);
            Items(node, 2, depth);
        } else {
            throw Unreadable(
                "it holds a " + ClassOf(node) +
                ", which only Python reads; use None, bool, int, float, str, bytes, lists, dicts or NumPy arrays");
        }
    }

    void Handle(std::string_view language, std::string_view id, bool ordered) {
        const std::string_view entries[][2] = {
            {"instanceKey", id},
            {"instanceID", id},
            {"className", ""},
            {"functionUrn", ""},
            {"needOrder", ordered ? "true" : "false"},
            {"targetLanguage", language},
        };
        Map(std::size(entries));
        for (const auto &[key, value] : entries) {
            Str(key);
            Str(value);
        }
    }

    void Elements(const Array &array, size_t axis, size_t offset, int depth) {
        Enter(depth);
        if (axis < array.axes.size()) {
            auto [length, stride] = array.axes[axis];
            List(length);
            for (size_t k = 0; k < length; k++) {
                Elements(array, axis + 1, offset + k * stride, depth + 1);
            }
            return;
        }
        Cursor in(array.data);
        in.Take(offset);
        switch (array.kind) {
            case 'b':
                return Tag(in.Little(1) ? 0xc3 : 0xc2);
            case 'i':
                return Signed(in.Signed(array.width));
            case 'u':
                return Unsigned(in.Little(array.width));
            default:
                return Tag(array.width == 4 ? 0xca : 0xcb, in.Little(array.width), array.width);
        }
    }

    void Unsigned(uint64_t n) {
        int scale = (n > UINT8_MAX) + (n > UINT16_MAX) + (n > UINT32_MAX);
        n <= INT8_MAX ? Tag(n) : Tag(0xcc + scale, n, 1 << scale);
    }

    void Signed(int64_t n) {
        if (n >= 0) {
            return Unsigned(n);
        }
        int scale = (n < INT8_MIN) + (n < INT16_MIN) + (n < INT32_MIN);
        n >= -32 ? Tag(n) : Tag(0xd0 + scale, n, 1 << scale);
    }

    void Str(std::string_view text) {
        if (text.size() < 32) {
            Tag(0xa0 | text.size());
        } else {
            text.size() <= UINT8_MAX ? Tag(0xd9, text.size(), 1) : Length(0xda, text.size());
        }
        out_ += text;
    }

    void List(size_t n) { n < 16 ? Tag(0x90 | n) : Length(0xdc, n); }
    void Map(size_t n) { n < 16 ? Tag(0x80 | n) : Length(0xde, n); }

    // The tag of a 32-bit length follows that of a 16-bit one.
    void Length(uint8_t tag16, size_t n) {
        if (n > UINT32_MAX) {
            throw Unreadable("it has 2^32 or more elements; read it as a buffer");
        }
        n <= UINT16_MAX ? Tag(tag16, n, 2) : Tag(tag16 + 1, n, 4);
    }

    void Tag(uint8_t tag, uint64_t number = 0, size_t width = 0) {
        out_ += static_cast<char>(tag);
        while (width-- > 0) {
            out_ += static_cast<char>(number >> 8 * width);
        }
    }

    std::string out_;
    size_t limit_;
};

std::optional<std::string_view> BytesOf(const Envelope &value) {
    if (value.kind == kMessagePack) {
        Cursor in(value.body);
        uint64_t scale = in.Big(1) - 0xc4;  // bin 8, bin 16, bin 32
        return scale < 3 ? std::optional(in.Take(in.Big(1 << scale))) : std::nullopt;
    }
    if (value.kind == kPickle) {
        Reader reader(value.body, value.buffers);
        auto array = AsArray(reader.Read());
        return array && !array->fortran ? std::optional(array->data) : std::nullopt;
    }
    return value.body;
}

std::string MessagePackOf(const Envelope &value, size_t limit) {
    if (value.kind == kMessagePack) {
        return std::string(value.body);
    }
    Writer writer(limit);
    if (value.kind == kPickle) {
        writer.Write(Reader(value.body, value.buffers).Read(), 0);
    } else {
        writer.Bin(value.body);
    }
    return writer.Take();
}

}  // namespace
}  // namespace yr::pickle

int yr_plain_bytes(const void *value, size_t size, const void **bytes, size_t *count) {
    try {
        auto found = yr::pickle::BytesOf(yr::pickle::Open(value, size));
        if (found) {
            *bytes = found->data();
            *count = found->size();
        }
        return found.has_value();
    } catch (const std::exception &) {
        return 0;
    }
}

int32_t yr_plain_msgpack(const void *value, size_t size, char **out, size_t *out_size) {
    using namespace yr::pickle;
    int32_t code = 0;
    std::string result;
    try {
        result = MessagePackOf(Open(value, size), 2 * size + kMaxGrowth);
    } catch (const std::exception &e) {
        code = kDeserializationFailed;
        result = std::string("the value cannot be read: ") + e.what();
    }
    *out = static_cast<char *>(std::malloc(result.size() + 1));
    *out_size = *out ? result.size() : 0;
    if (*out == nullptr) {
        return kDeserializationFailed;
    }
    std::memcpy(*out, result.c_str(), result.size() + 1);
    return code;
}
