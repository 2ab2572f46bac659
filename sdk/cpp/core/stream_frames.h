// The bodies of the frames of streams, and the blocks that hold elements (pkg/wire/PROTOCOL.md). No I/O.
#pragma once

#include "core/wire.h"
#include "yr/core/streams.h"

namespace yr::core {

enum StreamFrameType : uint8_t {
    kStreamOpen = 80,
    kStreamDone,
    kStreamSend,
    kStreamGrant,
    kStreamWait,
    kStreamReceive,
    kStreamElements,
    kStreamAck,
    kStreamClose,
    kStreamAsk,
    kStreamLost,
};

constexpr uint8_t kFlagPlaced = 1;     // STREAM_SEND
constexpr uint8_t kFlagForgotten = 1;  // STREAM_CLOSE
constexpr uint8_t kKindOption = 128;   // STREAM_OPEN: a replicated stream, or a persistent subscription
constexpr size_t kMaxStreamName = 1024;

enum class StreamVerb : uint8_t { kDelete = 1, kProducers, kConsumers, kUnsubscribe };
enum class StreamGoal : uint8_t { kCapacity = 1, kTaken };

// Whether a subscription outlives its consumer. kOldDefault is like kNever, but the program has not asked for it.
enum class Persistence { kNever, kAlways, kIfDurable, kOldDefault };

struct StreamDone {
    yr_code code;
    uint64_t number;
    Bytes text;
};

// Consecutive elements at one place, laid out as in STREAM_ELEMENTS.
struct ElementRun {
    Place place;
    uint32_t count;
    uint32_t flags;

    bool single() const { return flags & 1; }
};

inline StreamDone ReadStreamDone(Bytes body) {
    Reader in(body);
    return {in.Read<yr_code>(), in.U64(), in.rest()};
}

// Without options it opens a consumer.
inline void WriteStreamOpen(Writer &out, uint32_t endpoint, const yr_stream_options *options, Bytes stream,
                            Bytes subscription, Persistence persistence = Persistence::kNever) {
    const yr_stream_options o = options ? *options : yr_stream_options{};
    const bool persistent = persistence == Persistence::kAlways;
    const bool durable = o.durable || persistence == Persistence::kIfDurable;
    out.U32(endpoint).U8(!options).U8((o.clean_up ? 1 : 0) | (o.encrypt ? 2 : 0) | (durable ? 4 : 0));
    out.U16(o.mode | (persistent || o.durable == YR_STREAM_REPLICATED ? kKindOption : 0));
    out.U64(std::min<uint64_t>(o.retain, UINT32_MAX)).U64(o.page_size).U64(o.max_size).U64(o.reserve).U64(0);
    out.U16(stream.size()).U16(subscription.size()).Append(stream).Append(subscription);
}

// `sizes` has a u32 for each element in `data`.
inline void WriteBlock(Writer &out, Bytes sizes, Bytes data) {
    out.U32(sizes.size() / 4).U32(data.size()).Append(sizes).Append(data);
}

// Iterates over the elements of consecutive blocks.
class BlockReader {
public:
    explicit BlockReader(Bytes blocks = {}) : blocks_(blocks) {}

    // hot: every element that is received.
    Bytes Next() {
        while (sizes_.rest().empty()) {
            size_t count = blocks_.U32(), size = blocks_.U32();
            sizes_ = Reader(blocks_.Take(4 * count));
            data_ = Reader(blocks_.Take(size));
        }
        return data_.Take(sizes_.U32());
    }

private:
    Reader blocks_, sizes_{Bytes()}, data_{Bytes()};
};

}  // namespace yr::core
