#include "core/envelope.h"

#include "core/memory.h"
#include "core/numbers.h"
#include "yr/core/movable.h"

namespace yr::core {
namespace {

struct ValueHead {
    uint32_t kind;  // and three zeros
    uint32_t nbuffers;
    uint64_t body_size;
};
struct Extent {
    uint64_t offset, length;
};

constexpr size_t kAlign = 64;
constexpr size_t kAlignedBytesFrom = 2048;
constexpr uint32_t kLastKind = 5;
constexpr size_t kArrayHead = 5;  // of MessagePack's array 32
constexpr size_t kLargest = size_t{1} << 60;

size_t Aligned(size_t offset) { return (offset + kAlign - 1) & ~(kAlign - 1); }

size_t BodyOffset(uint32_t kind, size_t nbuffers, size_t body_size) {
    if (kind >= YR_KIND_BYTES && body_size >= kAlignedBytesFrom) return kAlign;
    return sizeof(ValueHead) + nbuffers * sizeof(Extent);
}

size_t Sum(size_t a, size_t b) {
    if (a > kLargest || b > kLargest) throw Error(YR_NO_MEMORY, "the value is larger than any memory");
    return a + b;
}

Bytes Range(Bytes whole, Extent extent) {
    Reader in(whole);
    in.Take(extent.offset);
    return in.Take(extent.length);
}

Bytes BufferOf(Bytes whole, size_t index) {
    return Range(whole,
                 Reader(Range(whole, {sizeof(ValueHead) + index * sizeof(Extent), sizeof(Extent)})).Read<Extent>());
}

// Keeps the array of a value of YR_KIND_NUMBERS at its address.
std::shared_ptr<const void> PinNumbers(const yr_value &value) {
    if (value.nparts == 2) return {value.parts[1].data, [](const void *) {}};
    const auto *movable = static_cast<const yr_movable *>(value.parts[2].data);
    void *address = movable->pin(movable->context);
    if (address == nullptr) throw Error(YR_NO_MEMORY, "there is no memory to read an array of numbers");
    return {address, [movable](void *pinned) { movable->unpin(movable->context, pinned); }};
}

}  // namespace

Envelope::Envelope(const yr_value &value, const Id *name)
    : value_(value),
      name_(name),
      kind_(value.kind == YR_KIND_NUMBERS ? uint32_t{YR_KIND_MSGPACK} : value.kind),
      nbuffers_(value.nbuffers + (name ? 1 : 0)) {
    if (kind_ == YR_KIND_NONE || kind_ > kLastKind) {
        throw Error(YR_INVALID, "a value cannot be of kind " + std::to_string(value.kind));
    }
    if (kind_ >= YR_KIND_BYTES && nbuffers_) throw Error(YR_INVALID, "a value of plain bytes has no buffers");
    if (value.ncontains > kMaxReferences) {
        throw Error(YR_INVALID, "a value may hold 65535 references, this one has " + std::to_string(value.ncontains));
    }
    for (size_t i = 0; i < value.nparts; i++) body_size_ = Sum(body_size_, value.parts[i].size);
    if (value.kind == YR_KIND_NUMBERS) body_size_ = NumbersSize();
    body_offset_ = BodyOffset(kind_, nbuffers_, body_size_);
    size_ = body_offset_ + body_size_;
    for (size_t i = 0; i < nbuffers_; i++) size_ = Sum(Aligned(size_), Buffer(i).size());
}

size_t Envelope::NumbersSize() const {
    const bool movable = value_.nparts == 3 && value_.parts[2].size == sizeof(yr_movable);
    const size_t width =
        (value_.nparts == 2 || movable) && value_.parts[0].size == 1 ? NumberWidth(Of(value_.parts[0])[0]) : 0;
    if (width == 0 || value_.parts[1].size % width)
        throw Error(YR_INVALID, "numbers are a tag and an array of its type");
    const size_t count = value_.parts[1].size / width;
    if (count > UINT32_MAX) throw Error(YR_INVALID, "an array must have fewer than 2^32 numbers; pass a buffer");
    return kArrayHead + count * (1 + width);
}

void Envelope::WriteHead(char *to) const {
    ValueHead head{kind_, static_cast<uint32_t>(nbuffers_), body_size_};
    std::memcpy(to, &head, sizeof head);
    if (body_offset_ == sizeof head) return;
    std::memset(to + sizeof head, 0, body_offset_ - sizeof head);
    Extent extent{body_offset_, body_size_};
    for (size_t i = 0; i < nbuffers_; i++) {
        extent = {Aligned(extent.offset + extent.length), Buffer(i).size()};
        std::memcpy(to + sizeof head + i * sizeof extent, &extent, sizeof extent);
    }
}

template <typename Put, typename Fill>
void Envelope::WriteRest(const Put &put, const Fill &fill) const {
    static constexpr char kPadding[kAlign] = {};
    size_t offset = body_offset_;
    auto append = [&](Bytes bytes) {
        put(offset, bytes);
        offset += bytes.size();
    };
    if (value_.kind == YR_KIND_NUMBERS) {
        const uint8_t tag = Of(value_.parts[0])[0];
        const auto pinned = PinNumbers(value_);
        const Bytes numbers(static_cast<const char *>(pinned.get()), value_.parts[1].size);
        const size_t width = NumberWidth(tag);
        const uint32_t count = numbers.size() / width;
        append(Writer().U8(0xdd).U32(SwapBytes(count)).bytes());
        fill(offset, count, 1 + width,
             [&](char *to, size_t first, size_t some) { PackNumbers(tag, &numbers.data()[first * width], some, to); });
        offset += count * (1 + width);
    } else {
        for (size_t i = 0; i < value_.nparts; i++) append(Of(value_.parts[i]));
    }
    for (size_t i = 0; i < nbuffers_; i++) {
        append({kPadding, Aligned(offset) - offset});
        append(Buffer(i));
    }
}

void Envelope::WriteTo(char *to) const {
    WriteHead(to);
    WriteRest([to](size_t offset, Bytes bytes) { bytes.copy(to + offset, bytes.size()); },
              [to](size_t offset, size_t count, size_t, const auto &write) { write(to + offset, 0, count); });
}

void Envelope::WriteTo(Space &space) const {
    std::string head(body_offset_, '\0');
    WriteHead(head.data());
    space.Write(0, head);
    WriteRest([&](size_t offset, Bytes bytes) { space.Write(offset, bytes); },
              [&](const auto &...elements) { space.Fill(elements...); });
}

yr_view OpenEnvelope(Bytes whole) {
    auto head = Reader(whole).Read<ValueHead>();
    uint32_t kind = head.kind & 0xff;
    if (kind == YR_KIND_NONE || kind > kLastKind) Malformed("a serialised value is of an unknown kind");
    Bytes body = Range(whole, {BodyOffset(kind, head.nbuffers, head.body_size), head.body_size});
    for (size_t i = 0; i < head.nbuffers; i++) BufferOf(whole, i);
    kind = std::min<uint32_t>(kind, YR_KIND_BYTES);
    return {body.data(), body.size(), kind, head.nbuffers, {whole.data(), whole.size()}, nullptr};
}

}  // namespace yr::core

yr_bytes yr_view_buffer(const yr_view *view, uint32_t index) {
    using namespace yr::core;
    Bytes buffer;
    if (view && index < view->nbuffers) Guard([&] { buffer = BufferOf(Of(view->whole), index); });
    return {buffer.data(), buffer.size()};
}
