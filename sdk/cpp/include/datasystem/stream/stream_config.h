// The settings of streams and subscriptions.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace datasystem {

/// Only STREAM is supported: one consumer, which gets every element.
enum SubscriptionType { STREAM = 0, ROUND_ROBIN = 1, KEY_PARTITIONS = 2, UNKNOWN = 3 };

/// Whether a stream admits multiple (M) or single (S) producers (P) and consumers (C).
enum StreamMode : int { MPMC = 0, MPSC = 1, SPSC = 2 };

/// Where the elements are kept: in memory, on the disk of the stream's node, or on the disks of the masters.
enum class StreamStorage { MEMORY, DURABLE, REPLICATED };

constexpr uint32_t SC_CACHE_CAPACITY = 32768;
constexpr uint16_t SC_CACHE_LWM = 0;

/// All producers of a stream must use the same settings.
struct ProducerConf {
    int64_t delayFlushTime = 5;          ///< ignored: an element leaves within a millisecond
    int64_t pageSize = 1 << 20;          ///< a multiple of 4 KiB, up to 16 MiB
    uint64_t maxStreamSize = 100 << 20;  ///< unacknowledged bytes that the stream holds; 64 KiB and two pages at least
    bool autoCleanup = false;            ///< delete the stream when its last producer and consumer have closed
    uint64_t retainForNumConsumers = 0;  ///< keep all elements until so many consumers have subscribed, up to 16
    bool encryptStream = false;
    uint64_t reserveSize = 0;  ///< a multiple of pageSize; 0 is one page
    StreamMode streamMode = MPMC;
};

struct SubscriptionConfig {
    static constexpr uint32_t SC_CACHE_CAPACITY = datasystem::SC_CACHE_CAPACITY;
    static constexpr uint16_t SC_CACHE_LWM = datasystem::SC_CACHE_LWM;

    SubscriptionConfig() = default;
    SubscriptionConfig(std::string name, SubscriptionType type, uint32_t cacheMax = SC_CACHE_CAPACITY,
                       uint16_t prefetchPercent = SC_CACHE_LWM)
        : subscriptionName(std::move(name)),
          subscriptionType(type),
          cacheCapacity(cacheMax),
          cachePrefetchLWM(prefetchPercent) {}

    bool operator==(const SubscriptionConfig &other) const {
        return subscriptionName == other.subscriptionName && subscriptionType == other.subscriptionType;
    }
    bool operator!=(const SubscriptionConfig &other) const { return !(*this == other); }

    std::string subscriptionName;
    SubscriptionType subscriptionType = STREAM;
    uint32_t cacheCapacity = SC_CACHE_CAPACITY;  ///< 64 to 1 048 576; no effect, as elements are read in place
    uint16_t cachePrefetchLWM = SC_CACHE_LWM;    ///< 0 to 100; no effect
};

}  // namespace datasystem
