// The frames of pkg/wire/PROTOCOL.md. No I/O. Every length that comes from outside is checked: YR_MALFORMED is thrown.
#pragma once

#include <cstring>
#include <memory>
#include <vector>

#include "core/base.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "integers are copied to and from frames as they are");

inline bool operator==(const yr_id &a, const yr_id &b) { return std::memcmp(&a, &b, sizeof a) == 0; }

namespace yr::core {

// The frame types of keys and streams are defined with their codecs.
enum FrameType : uint8_t {
    kHello = 1,
    kWelcome = 2,
    kReject = 3,
    kGoodbye = 4,
    kPing = 5,
    kPong = 6,
    kCall = 16,
    kTask = 17,
    kResult = 18,
    kPut = 19,
    kRetain = 20,
    kRelease = 21,
    kGet = 22,
    kObject = 23,
    kFreed = 24,
    kBlocked = 32,
    kUnblocked = 33,
    kRecall = 34,
    kYield = 35,
    kYielded = 36,
    kCredit = 37,
    kTaken = 38,
    kGroupAsk = 40,
    kGroupAnswer = 41,
    kMeasure = 42,
    kDefine = 48,
    kCreate = 49,
    kBind = 50,
    kLookup = 51,
    kFound = 52,
    kKill = 53,
    kDone = 54,
    kCancel = 55,
    kInstance = 56,
    kShutdown = 57,
    kLease = 64,
    kLeased = 65,
    kReturn = 66,
    kReclaim = 67,
    kMap = 68,
    kMapped = 69,
    kAnnounced = 70,
    kEvict = 71,
    kEvicted = 72,
    kRead = 73,
    kReadDone = 74,
    kWrite = 75,
};

constexpr uint8_t kFlagArgsBlob = 1, kFlagItems = 4, kFlagDirect = 8;  // CALL and TASK
constexpr uint8_t kFlagResent = 2;                                     // CALL
constexpr uint8_t kFlagConstruct = 2;                                  // TASK
constexpr uint8_t kFlagItem = 1;                                       // RESULT
constexpr uint8_t kFlagAnnounce = 1;                                   // PUT
constexpr uint8_t kFlagGiveUp = 1;                                     // PONG

constexpr size_t kHeaderSize = 16;
constexpr size_t kPrefixSize = 9;
constexpr size_t kMaxBody = 16 << 20;
constexpr size_t kMaxMethod = 1024;
constexpr size_t kMaxReturns = 100;
constexpr size_t kMaxReferences = 65535;
constexpr size_t kMaxPiece = 256 << 10;
constexpr size_t kMaxDirect = 100 << 20;

constexpr size_t kMaxItems = 1 << 26;
constexpr size_t kItemsAhead = 64, kItemBytesAhead = 16 << 20;             // a generator's default window
constexpr uint64_t kTakesNone = UINT64_MAX, kTakesAgain = UINT64_MAX - 1;  // in TAKEN

constexpr yr_code kVersionMismatch = 9012;
constexpr int64_t kStateRunning = 3;  // of an instance

using Id = yr_id;

inline Bytes Of(const Id &id) { return {id.text, sizeof id}; }
inline Bytes Of(const Id *ids, size_t count) { return {reinterpret_cast<const char *>(ids), count * sizeof(Id)}; }
inline std::string Text(const Id &id) { return std::string(Of(id)); }
Id MakeId(Bytes prefix, uint64_t sequence);
Id ParseId(Bytes bytes);
bool IsId(const Id &id);
// Throws YR_INVALID if a program passed a malformed ID.
void CheckIds(const Id *ids, size_t count);

// Consecutive IDs hash to adjacent buckets, which keeps a table of a million entries cache-friendly.
struct IdHash {
    size_t operator()(const Id &id) const noexcept {
        uint64_t head, digits;
        std::memcpy(&head, id.text + 1, 8);
        std::memcpy(&digits, id.text + 12, 8);
        digits = __builtin_bswap64(digits);
        digits = (digits & 0x0f0f0f0f0f0f0f0f) + (digits >> 6 & 0x0101010101010101) * 9;
        digits = (digits | digits >> 4) & 0x00ff00ff00ff00ff;
        digits = (digits | digits >> 8) & 0x0000ffff0000ffff;
        return static_cast<uint32_t>((digits | digits >> 16) + (head * 0x9e3779b97f4a7c15 >> 32));
    }
};

// Where a blob lies in shared memory; laid out as in a frame.
struct Place {
    uint32_t segment = 0, generation = 0;
    uint64_t offset = 0, length = 0;

    bool operator==(const Place &other) const { return std::memcmp(this, &other, sizeof other) == 0; }
    bool operator<(const Place &other) const { return std::memcmp(this, &other, sizeof other) < 0; }
};

// A VALUE. It borrows its bytes.
struct Value {
    enum Kind : uint8_t { kInline, kPlace, kError, kAway };

    Kind kind = kInline;
    bool serialized = false;  // the error is an exception of Python, not text
    yr_code code = 0;
    Bytes data;
    Place place;
    Bytes contains;  // ids
    yr_detail detail = YR_DETAIL_NONE;

    static Value Inline(Bytes data) { return {kInline, false, 0, data, {}, {}}; }
    static Value At(const Place &place) { return {kPlace, false, 0, {}, place, {}}; }
    static Value Failure(yr_code code, Bytes text, yr_detail detail = YR_DETAIL_NONE) {
        return {kError, false, code, text, {}, {}, detail};
    }
};

struct Frame {
    uint8_t type = 0, flags = 0;
    uint64_t corr = 0;
    Bytes body;
};

[[noreturn]] void Malformed(const char *what);

class Reader {
public:
    explicit Reader(Bytes bytes) : rest_(bytes) {}

    Bytes Take(size_t size) {
        if (size > rest_.size()) Malformed("it is cut off");
        Bytes taken(rest_.data(), size);
        rest_.remove_prefix(size);
        return taken;
    }
    // An integer, an Id or a Place.
    template <typename T>
    T Read() {
        T value;
        std::memcpy(&value, Take(sizeof value).data(), sizeof value);
        return value;
    }
    uint8_t U8() { return Read<uint8_t>(); }
    uint16_t U16() { return Read<uint16_t>(); }
    uint32_t U32() { return Read<uint32_t>(); }
    uint64_t U64() { return Read<uint64_t>(); }
    Value ReadValue();
    Bytes rest() const { return rest_; }

private:
    Bytes rest_;
};

// A growing buffer of frames.
class Writer {
public:
    // Appends bytes that the caller fills.
    char *Extend(size_t size) {
        if (size > capacity_ - size_) Grow(size);
        return data_.get() + std::exchange(size_, size_ + size);
    }
    Writer &Append(Bytes bytes) {
        if (!bytes.empty()) std::memcpy(Extend(bytes.size()), bytes.data(), bytes.size());
        return *this;
    }
    // An integer, an Id or a Place.
    template <typename T>
    Writer &Write(const T &value) {
        static_assert(std::has_unique_object_representations_v<T>);
        std::memcpy(Extend(sizeof value), &value, sizeof value);
        return *this;
    }
    Writer &U8(uint8_t n) { return Write(n); }
    Writer &U16(uint16_t n) { return Write(n); }
    Writer &U32(uint32_t n) { return Write(n); }
    Writer &U64(uint64_t n) { return Write(n); }
    Writer &WriteValue(const Value &value);

    // A frame is what is written between Begin and End. End returns it, valid until the next write; it discards an
    // oversized frame and throws YR_INVALID.
    Writer &Begin(uint8_t type, uint8_t flags = 0, uint64_t corr = 0) {
        begun_ = size_;
        return U64(uint64_t{type} << 32 | uint64_t{flags} << 40).U64(corr);
    }
    Bytes End();

    Bytes bytes() const { return {data_.get(), size_}; }
    size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }
    void Clear() { size_ = 0; }

private:
    void Grow(size_t more);

    std::unique_ptr<char[]> data_;
    size_t size_ = 0, capacity_ = 0, begun_ = 0;
};

// The size of the frame at the start of `bytes`, or of a header if the header is incomplete.
size_t FrameSize(Bytes bytes);

// Takes the first frame off `bytes`; false if it is not whole yet.
bool NextFrame(Bytes &bytes, Frame &frame);

// The optional fields that the core uses.
struct Tail {
    uint64_t deadline_us = 0;
    Bytes trace;
    Bytes span{};         // the trace context, which the core only passes on
    uint32_t window = 0;  // items that a generator may be ahead; 0: the default
};

struct CallFrame {
    Id id{};
    uint32_t target = 0;
    uint8_t flags = 0, returns = 1;
    uint16_t nvals = 0;
    Bytes deps, method, args;
    Tail tail;
};

struct TaskFrame {
    Id id{};
    uint32_t target = 0;
    uint8_t returns = 0;
    std::vector<Value> values;
    Bytes method, args;
    Tail tail;
};

Tail ReadTail(Bytes bytes);
void ReadTask(Bytes body, TaskFrame &task);
std::vector<Id> ReadIds(Bytes body);
std::vector<Place> ReadFreed(Bytes body);

Bytes WriteHello(Writer &out, Bytes message);
Bytes WriteCall(Writer &out, const CallFrame &call);
Bytes WriteResult(Writer &out, uint64_t delivery, const Id &id, const Value *values, size_t count);
Bytes WriteItem(Writer &out, uint64_t delivery, const Id &id, uint64_t index, const Value &value);
Bytes WritePut(Writer &out, const Id &id, const Value &value, uint8_t flags = 0);

// Writes RETAIN, RELEASE, GET or EVICTED: one frame, or as many as it takes.
void WriteIds(Writer &out, uint8_t type, const Id *ids, size_t count, uint64_t corr = 0);

}  // namespace yr::core
