// How a value is kept. A key keeps all three until it is deleted.
#pragma once

namespace datasystem {

/// Whether a value also goes to the second level, and whether it may be evicted when memory is short.
enum class WriteMode : int {
    NONE_L2_CACHE = 0,
    WRITE_THROUGH_L2_CACHE = 1,
    WRITE_BACK_L2_CACHE = 2,
    NONE_L2_CACHE_EVICT = 3,
    WRITE_BACK_L2_CACHE_EVICT = 4,
    REPLICATED = 5,  ///< in the memory of two nodes; after a loss, calls fail with K_KEY_LOST
    DURABLE = 6,     ///< every change is on disk before anybody can see it
    CACHE = 7,       ///< may be missing at any time, and is never outdated
    /// Chooses NONE_L2_CACHE for a new key of a counter or a conditional write, which take that default as no choice.
    MEMORY_ONLY = 0x100,
};

/// Returns a mode that stores a key's value above 4 KiB on a second node too, so that it survives the loss of any node.
/// The write fails if no other node takes the copy. Writes of one key may differ in this.
constexpr WriteMode WithSecondHolder(WriteMode mode = WriteMode::NONE_L2_CACHE) {
    return static_cast<WriteMode>(static_cast<int>(mode) | 0x80);
}

/// When other nodes see a new value: soon (PRAM), or as soon as the write has returned (CAUSAL).
enum class ConsistencyType : int { PRAM = 0, CAUSAL = 1 };

enum class CacheType : int { MEMORY = 0, DISK = 1 };

}  // namespace datasystem
