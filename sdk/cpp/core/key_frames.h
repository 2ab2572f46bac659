// The bodies of the frames of keys (pkg/wire/PROTOCOL.md). No I/O.
#pragma once

#include "core/wire.h"
#include "yr/core/keys.h"

namespace yr::core {

constexpr uint8_t kKeySet = 96, kKeyGet = 97, kKeyValues = 98, kKeyNames = 99, kKeyDone = 100, kKeyAsk = 101;
constexpr uint8_t kFlagParts = 1;      // KEY_GET
constexpr uint8_t kFlagMore = 1;       // KEY_VALUES
constexpr uint8_t kFlagHidden = 0x80;  // any request
constexpr size_t kMaxKey = 1024;
constexpr size_t kMaxKeys = 10'000;

// The operation of KEY_NAMES.
enum class KeyVerb : uint8_t { kDelete = 1, kExist, kExpire, kRefer, kUnrefer, kReferences };

// The header of KEY_DONE and KEY_VALUES. The code is 0 if any key succeeded.
struct KeyHead {
    yr_code code;
    Bytes text;
    uint32_t count;
};

// An item of KEY_DONE, laid out as in the frame.
struct KeyOutcome {
    uint32_t index;
    yr_code code;
    uint64_t number;
};

inline KeyHead ReadKeyHead(Reader &in) { return {in.Read<yr_code>(), in.Take(in.U16()), in.U32()}; }

inline Writer &WriteName(Writer &out, yr_bytes name) { return out.U16(name.size).Append(Of(name)); }

// value_of(i) is the Value of writes[i].
template <typename ValueOf>
void WriteKeySet(Writer &out, const yr_key_write *writes, size_t count, const yr_key_options &options,
                 uint32_t timeout_ms, ValueOf value_of) {
    bool nests = false;
    for (size_t i = 0; i < count; i++) nests |= writes[i].nnested > 0;
    const uint8_t mode = options.write_mode & ~YR_SECOND_HOLDER;
    const bool second_holder = options.write_mode & YR_SECOND_HOLDER;
    out.U32(options.ttl_s).U32(timeout_ms).U8(mode).U8(options.only_new != 0).U8(!options.pram);
    out.U8((options.seal ? 1 : 0) | (nests ? 2 : 0) | (options.disk ? 4 : 0) | (second_holder ? 8 : 0)).U32(count);
    for (size_t i = 0; i < count; i++) {
        WriteName(out, writes[i].key).WriteValue(value_of(i));
        if (nests) out.U32(writes[i].nnested);
        for (size_t k = 0; k < writes[i].nnested; k++) WriteName(out, writes[i].nested[k]);
    }
}

inline void WriteKeyGet(Writer &out, const yr_bytes *keys, const yr_range *ranges, size_t count, uint32_t wait_ms) {
    out.U32(wait_ms).U32(count);
    for (size_t i = 0; i < count; i++) {
        WriteName(out, keys[i]);
        if (ranges) out.Write(ranges[i]);
    }
}

// The daemon gives up after timeout_ms; 0 means its default.
inline void WriteKeyNames(Writer &out, KeyVerb verb, uint32_t argument, const yr_bytes *keys, size_t count,
                          int64_t timeout_ms = 0) {
    uint32_t timeout = timeout_ms < 0xFFFF ? static_cast<uint32_t>(timeout_ms) : 0xFFFF;
    out.U32(static_cast<uint8_t>(verb) | timeout << 16).U32(argument).U32(count);
    for (size_t i = 0; i < count; i++) WriteName(out, keys[i]);
}

}  // namespace yr::core
