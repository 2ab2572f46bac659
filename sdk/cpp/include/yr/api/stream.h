// Streams: named queues in shared memory, of which every subscription gets every element.
// Everything here throws YR::Exception when it fails; in local mode with code 4006.
#pragma once

#include <climits>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace YR {

/// How the consumers of a subscription share its elements. Only STREAM is supported.
enum SubscriptionType { STREAM, ROUND_ROBIN, KEY_PARTITIONS };

/// Bytes to send, or received ones: those are read-only, and valid until acknowledged or their consumer is closed.
struct Element {
    Element(uint8_t *ptr = nullptr, uint64_t size = 0, uint64_t id = ULONG_MAX) : ptr(ptr), size(size), id(id) {}

    uint8_t *ptr;
    uint64_t size;
    uint64_t id;  ///< the position in the stream, from 1; ignored by Send
};

/// The settings of a stream. All of its producers must use the same settings.
/// Names of streams and subscriptions are made of letters, digits and ~.-/_!@#%^&*()+=:; as keys are.
struct ProducerConf {
    int64_t delayFlushTime = 5;          ///< ignored: an element leaves within a millisecond
    int64_t pageSize = 1 << 20;          ///< a multiple of 4 KiB, up to 16 MiB
    uint64_t maxStreamSize = 100 << 20;  ///< unacknowledged bytes that the stream holds; 64 KiB and two pages at least
    bool autoCleanup = false;            ///< delete the stream when its last producer and consumer have closed
    bool encryptStream = false;
    uint64_t retainForNumConsumers = 0;  ///< keep all elements until so many consumers have subscribed
    uint64_t reserveSize = 0;            ///< a multiple of pageSize; 0 is one page
    /// "STREAM_MODE": "MPMC", "MPSC" or "SPSC". "durable": "true" keeps the elements on disk.
    /// "replicated": "true" keeps them on the disks of the masters, where they survive the loss of any node.
    std::unordered_map<std::string, std::string> extendConfig{};
    std::string traceId{};
};

struct SubscriptionConfig {
    SubscriptionConfig() = default;
    SubscriptionConfig(std::string subName, const SubscriptionType subType)
        : subscriptionName(std::move(subName)), subscriptionType(subType) {}

    bool operator==(const SubscriptionConfig &other) const {
        return subscriptionName == other.subscriptionName && subscriptionType == other.subscriptionType;
    }
    bool operator!=(const SubscriptionConfig &other) const { return !(*this == other); }

    std::string subscriptionName;  ///< has one consumer at a time
    SubscriptionType subscriptionType = STREAM;
    /// "persistent": "true" keeps the subscription and its elements after Close, until DeleteSubscription.
    /// From edition 0.5 on, that is the default for a durable stream, and "false" turns it off.
    std::unordered_map<std::string, std::string> extendConfig;
    std::string traceId;
};

/// Adds elements to a stream. One thread uses it at a time, but any may close it. The destructor closes.
class Producer {
public:
    virtual ~Producer() = default;

    /// Copies the element. If the stream is full: code 4202, at once, or from 64 KiB on after a minute.
    virtual void Send(const Element &element) = 0;
    /// Waits up to timeoutMs for free space.
    virtual void Send(const Element &element, int64_t timeoutMs) = 0;
    /// Returns when all that was sent is part of the stream, and on disk if the stream is durable.
    virtual void Flush() {}
    virtual void Close() = 0;
};

/// Receives the elements of a subscription. One thread uses it at a time, but any may close it.
class Consumer {
public:
    virtual ~Consumer() = default;

    /// Appends expectNum elements, or those that are there after timeoutMs.
    virtual void Receive(uint32_t expectNum, uint32_t timeoutMs, std::vector<Element> &outElements) = 0;
    /// Waits up to timeoutMs for one element, and appends all that are there.
    virtual void Receive(uint32_t timeoutMs, std::vector<Element> &outElements) = 0;
    /// Acknowledges this element and all earlier elements.
    virtual void Ack(uint64_t elementId) = 0;
    virtual void Close() = 0;
};

/// Opens a producer, and makes the stream if it is new. A name has up to 255 of the characters of a key.
std::shared_ptr<Producer> CreateProducer(const std::string &streamName, ProducerConf producerConf = {});

/// Opens a consumer. With autoAck each Receive acknowledges the elements of the previous Receive.
std::shared_ptr<Consumer> Subscribe(const std::string &streamName, const SubscriptionConfig &config,
                                    bool autoAck = false);

/// Deletes a stream that nobody has open.
void DeleteStream(const std::string &streamName);

/// Deletes a subscription that has no consumer.
void DeleteSubscription(const std::string &streamName, const std::string &subscriptionName);

}  // namespace YR
