// The options with which keys are written, read and deleted. All are aggregates: the order of fields is fixed.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

namespace YR {

/// What a write does to a key that exists: NONE replaces the value, NX fails with code 4206.
enum class ExistenceOpt : int { NONE = 0, NX = 1 };

/// Whether a value also goes to the second level, and whether it may be evicted. A key keeps its mode until deleted.
enum class WriteMode : int {
    NONE_L2_CACHE = 0,
    WRITE_THROUGH_L2_CACHE = 1,
    WRITE_BACK_L2_CACHE = 2,
    NONE_L2_CACHE_EVICT = 3,
    REPLICATED = 5,  ///< in the memory of two nodes; after a loss, calls fail with ERR_KEY_LOST
    DURABLE = 6,     ///< every change is on disk before anybody can see it
    CACHE = 7,       ///< may be missing at any time, and is never outdated
};

/// Returns a mode that stores a key's value above 4 KiB on a second node too, so that it survives the loss of any node.
/// The write fails if no other node takes the copy. Writes of one key may differ in this.
constexpr WriteMode WithSecondHolder(WriteMode mode = WriteMode::NONE_L2_CACHE) {
    return static_cast<WriteMode>(static_cast<int>(mode) | 0x80);
}

/// Where the bytes of a value are stored.
enum class CacheType : int { MEMORY = 0, DISK = 1 };

/// When other nodes see a new value: soon (PRAM), or as soon as the write has returned (CAUSAL).
enum class ConsistencyType : int { PRAM = 0, CAUSAL = 1 };

struct SetParam {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    uint32_t ttlSecond = 0;  ///< 0: the key never expires
    ExistenceOpt existence = ExistenceOpt::NONE;
    std::string traceId{};  ///< made of the characters of a key; checked, not sent
};

struct SetParamV2 {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    uint32_t ttlSecond = 0;
    ExistenceOpt existence = ExistenceOpt::NONE;
    std::string traceId{};
    CacheType cacheType = CacheType::MEMORY;
    std::unordered_map<std::string, std::string> extendParams{};  ///< ignored
};

struct MSetParam {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    uint32_t ttlSecond = 0;
    ExistenceOpt existence = ExistenceOpt::NX;  ///< must be NX
    CacheType cacheType = CacheType::MEMORY;
    std::unordered_map<std::string, std::string> extendParams{};  ///< ignored
};

struct DelParam {
    std::string traceId{};
};

/// A part of a value, in bytes. Size 0 reads to the end.
struct GetParam {
    uint64_t offset = 0;
    uint64_t size = 0;
};

struct GetParams {
    std::vector<GetParam> getParams{};  ///< one for each key
    std::string traceId{};
};

}  // namespace YR
