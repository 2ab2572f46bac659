#include "core/wire.h"

#include <algorithm>

namespace yr::core {
namespace {

constexpr uint32_t kMagic = 0x31575259;
constexpr uint16_t kVersion = 1;
constexpr uint8_t kTagDeadline = 2, kTagTrace = 3, kTagSpan = 8, kTagWindow = 11, kFirstMandatoryTag = 128;
constexpr size_t kIdsPerFrame = 500'000;

template <typename T>
std::vector<T> ReadList(Bytes body) {
    Reader in(body);
    size_t count = in.U32();
    Reader items(in.Take(count * sizeof(T)));
    std::vector<T> list(count);
    for (T &item : list) item = items.Read<T>();
    return list;
}

}  // namespace

void Malformed(const char *what) { throw Error(YR_MALFORMED, std::string("malformed data: ") + what); }

Id MakeId(Bytes prefix, uint64_t sequence) {
    Id id;
    std::memcpy(id.text, prefix.data(), kPrefixSize);
    for (size_t i = sizeof id; i-- > kPrefixSize; sequence >>= 4) id.text[i] = "0123456789abcdef"[sequence & 15];
    return id;
}

Id ParseId(Bytes bytes) {
    if (bytes.size() != sizeof(Id)) Malformed("an id does not have 20 bytes");
    return Reader(bytes).Read<Id>();
}

bool IsId(const Id &id) {
    auto hex = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); };
    auto word = [&](char c) { return hex(c) || ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '-' || c == '_'; };
    const char *digits = id.text + kPrefixSize;
    return std::all_of(id.text, digits, word) && std::all_of(digits, std::end(id.text), hex);
}

void CheckIds(const Id *ids, size_t count) {
    if (count) Required(ids, "the id");
    for (size_t i = 0; i < count; i++) {
        if (IsId(ids[i])) continue;
        std::string shown = Text(ids[i]);
        std::replace_if(
            shown.begin(), shown.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
        throw Error(YR_INVALID, "\"" + shown + "\" is not an id that yr has made");
    }
}

Value Reader::ReadValue() {
    Value value;
    value.kind = static_cast<Value::Kind>(U8());
    const uint8_t flags = U8();
    value.serialized = flags & 1;
    value.detail = flags >> 1;
    size_t ncontains = U16(), size = U32();
    if (value.kind > Value::kAway) Malformed("a value is of an unknown kind");
    if (value.kind == Value::kError) value.code = Read<yr_code>();
    if (value.kind == Value::kPlace) {
        value.place = Read<Place>();
    } else {
        value.data = Take(size);
    }
    value.contains = Take(ncontains * sizeof(Id));
    return value;
}

Writer &Writer::WriteValue(const Value &value) {
    U8(value.kind).U8(value.serialized | value.detail << 1);
    U16(value.contains.size() / sizeof(Id)).U32(value.data.size());
    if (value.kind == Value::kError) Write(value.code);
    if (value.kind == Value::kPlace) Write(value.place);
    return Append(value.data).Append(value.contains);
}

Bytes Writer::End() {
    size_t length = size_ - begun_ - kHeaderSize;
    if (length > kMaxBody) {
        size_ = begun_;
        throw Error(YR_INVALID, "a message of " + std::to_string(length) + " bytes is over the limit of 16 MiB");
    }
    std::memcpy(data_.get() + begun_, &length, sizeof(uint32_t));
    return {data_.get() + begun_, size_ - begun_};
}

void Writer::Grow(size_t more) {
    size_t capacity = std::max({size_ + more, 2 * capacity_, size_t{256}});
    std::unique_ptr<char[]> grown(new char[capacity]);
    bytes().copy(grown.get(), size_);
    data_ = std::move(grown);
    capacity_ = capacity;
}

size_t FrameSize(Bytes bytes) {
    if (bytes.size() < kHeaderSize) return kHeaderSize;
    size_t length = Reader(bytes).U32();
    if (length > kMaxBody) Malformed("a frame is larger than 16 MiB");
    return kHeaderSize + length;
}

bool NextFrame(Bytes &bytes, Frame &frame) {
    if (bytes.size() < FrameSize(bytes)) return false;
    Reader in(bytes);
    size_t length = in.U32();
    frame.type = in.U8();
    frame.flags = in.U8();
    in.U16();
    frame.corr = in.U64();
    frame.body = in.Take(length);
    bytes = in.rest();
    return true;
}

Tail ReadTail(Bytes bytes) {
    Tail tail;
    for (Reader in(bytes); !in.rest().empty();) {
        uint8_t tag = in.U8();
        Bytes field = in.Take(in.U16());
        if (tag >= kFirstMandatoryTag) Malformed("a mandatory field is unknown");
        if (tag == kTagDeadline) tail.deadline_us = Reader(field).U64();
        if (tag == kTagTrace) tail.trace = field;
        if (tag == kTagSpan) tail.span = field;
        if (tag == kTagWindow) tail.window = Reader(field).U32();
    }
    return tail;
}

void ReadTask(Bytes body, TaskFrame &task) {
    Reader in(body);
    task.id = in.Read<Id>();
    task.target = in.U32();
    size_t nargs = in.U32(), nvals = in.U16(), nmethod = in.U16();
    task.returns = in.U8();
    in.Take(3);
    if (nmethod > kMaxMethod || task.returns > kMaxReturns) Malformed("a task is beyond the limits");
    task.values.clear();
    while (nvals--) task.values.push_back(in.ReadValue());
    task.method = in.Take(nmethod);
    task.args = in.Take(nargs);
    task.tail = ReadTail(in.rest());
}

std::vector<Id> ReadIds(Bytes body) { return ReadList<Id>(body); }

std::vector<Place> ReadFreed(Bytes body) { return ReadList<Place>(body); }

Bytes WriteHello(Writer &out, Bytes message) {
    return out.Begin(kHello).U32(kMagic).U16(kVersion).U16(kVersion).Append(message).End();
}

Bytes WriteCall(Writer &out, const CallFrame &call) {
    out.Begin(kCall, call.flags).Write(call.id).U32(call.target).U32(call.args.size());
    out.U16(call.deps.size() / sizeof(Id)).U16(call.nvals).U16(call.method.size()).U16(call.returns);
    out.Append(call.deps).Append(call.method).Append(call.args);
    if (call.tail.deadline_us) out.U8(kTagDeadline).U16(8).U64(call.tail.deadline_us);
    Bytes trace = call.tail.trace.substr(0, UINT16_MAX);
    if (!trace.empty()) out.U8(kTagTrace).U16(trace.size()).Append(trace);
    if (!call.tail.span.empty()) out.U8(kTagSpan).U16(call.tail.span.size()).Append(call.tail.span);
    if (call.tail.window) out.U8(kTagWindow).U16(4).U32(call.tail.window);
    return out.End();
}

Bytes WriteResult(Writer &out, uint64_t delivery, const Id &id, const Value *values, size_t count) {
    out.Begin(kResult, 0, delivery).Write(id).U32(count);
    for (size_t i = 0; i < count; i++) out.WriteValue(values[i]);
    return out.End();
}

Bytes WriteItem(Writer &out, uint64_t delivery, const Id &id, uint64_t index, const Value &value) {
    return out.Begin(kResult, kFlagItem, delivery).Write(id).U32(1).U64(index).WriteValue(value).End();
}

Bytes WritePut(Writer &out, const Id &id, const Value &value, uint8_t flags) {
    return out.Begin(kPut, flags).Write(id).WriteValue(value).End();
}

void WriteIds(Writer &out, uint8_t type, const Id *ids, size_t count, uint64_t corr) {
    do {
        size_t part = std::min(count, kIdsPerFrame);
        out.Begin(type, 0, corr).U32(part).Append(Of(ids, part)).End();
        ids += part;
        count -= part;
    } while (count);
}

}  // namespace yr::core
