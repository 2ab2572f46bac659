// A producer batches small elements into blocks, and sends without a round trip up to the node's granted limit.
#include "core/memory.h"
#include "core/streams.h"
#include "core/timeout.h"
#include "core/warn.h"

struct yr_producer {};

namespace yr::core {
namespace {

class Producer final : public yr_producer, public Endpoint {
public:
    Producer(Session &session, Bytes stream) : Endpoint(session, "producer", stream) {}

    void Open(const yr_stream_options &options) {
        if (options.mode > YR_SPSC) throw Error(YR_INVALID, "the mode of a stream is MPMC, MPSC or SPSC");
        max_size_ = options.max_size;
        Endpoint::Open(&options, {});
    }

    // hot: every element.
    void Send(Bytes element, int64_t timeout_ms) {
        Use use(*this);
        if (!element.data() || element.empty()) throw Error(YR_INVALID, "an element has at least one byte");
        if (element.size() >= max_size_) {
            throw Error(YR_INVALID, "an element of " + std::to_string(element.size()) +
                                        " bytes never fits into a stream of " + std::to_string(max_size_));
        }
        uint64_t end = position_ + 4 + element.size();
        if (end > limit_) AwaitCapacity(use.lock, end, timeout_ms);
        if (element.size() >= YR_LARGE_ELEMENT) {
            large_ = Store(use.lock, element);
        } else {
            sizes_.U32(element.size());
            data_.Append(element);
        }
        position_ = end;
        HoldBack(use.lock, position_ - packed_ >= kBlockBytes);
    }

    void Flush(int64_t timeout_ms) {
        Use use(*this);
        Await(use.lock, StreamGoal::kTaken, position_, timeout_ms);
    }

private:
    static constexpr size_t kBlockBytes = YR_LARGE_ELEMENT;  // so a large element leaves at once

    void AwaitCapacity(Lock &lock, uint64_t end, int64_t timeout_ms) {
        session_->Poll(lock);
        if (end > limit_) streams_->SettleOthers(lock);
        Check();
        if (end > limit_) Await(lock, StreamGoal::kCapacity, end, timeout_ms);
    }

    void Await(Lock &lock, StreamGoal goal, uint64_t position, int64_t timeout_ms) {
        Request request(*session_);
        request.Begin(kStreamWait).U32(number_).U32(static_cast<uint8_t>(goal)).U32(WireMs(timeout_ms)).U64(position);
        streams_->QueryNumber(lock, request);
        Check();
    }

    Place Store(Lock &lock, Bytes element) {
        Place place;
        {
            Unlocked unlocked(lock);
            Space space = session_->memory().Reserve(element.size());
            space.Write(0, element);
            {
                Lock again = session_->Enter();
                Check();  // published memory is only freed if it is sent
            }
            place = space.Publish();
        }
        Check();
        return place;
    }

    void Pack(Writer &out) override {
        if (!sizes_.empty()) {
            WriteBlock(out.Begin(kStreamSend, 0, packed_).U32(number_), sizes_.bytes(), data_.bytes());
            out.End();
            packed_ += sizes_.size() + data_.size();
            sizes_.Clear();
            data_.Clear();
        }
        if (large_) out.Begin(kStreamSend, kFlagPlaced, packed_).U32(number_).Write(*large_).End();
        large_.reset();
        packed_ = position_;
    }

    void Granted(uint64_t limit) override { limit_ = std::max(limit_, limit); }

    uint64_t max_size_ = 0;
    // The positions after the last frame, after the last element, and of the grant. Each element counts its size plus
    // 4.
    uint64_t packed_ = 0, position_ = 0, limit_ = 0;
    Writer sizes_, data_;         // the block that is held back
    std::optional<Place> large_;  // follows it
};

}  // namespace
}  // namespace yr::core

using namespace yr::core;

yr_code yr_producer_open(yr_session *session, yr_bytes stream, const yr_stream_options *options,
                         yr_producer **producer) {
    return Guard([&] {
        if (options->encrypt && !From(session).welcome().tls) NoEffect("encryptStream", kUseTls);
        *producer = Opened(new Producer(From(session), Of(stream)), [&](Producer &p) { p.Open(*options); });
    });
}

yr_code yr_producer_send(yr_producer *producer, yr_bytes element, int64_t timeout_ms) {
    return Guard([&] { static_cast<Producer *>(producer)->Send(Of(element), timeout_ms); });
}

yr_code yr_producer_flush(yr_producer *producer, int64_t timeout_ms) {
    return Guard([&] { static_cast<Producer *>(producer)->Flush(timeout_ms); });
}

yr_code yr_producer_close(yr_producer *producer) {
    return Guard([&] { static_cast<Producer *>(producer)->Close(); });
}

void yr_producer_free(yr_producer *producer) {
    if (producer) static_cast<Producer *>(producer)->Free();
}
