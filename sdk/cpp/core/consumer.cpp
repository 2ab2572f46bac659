// A consumer receives the locations of elements, thousands in one response, and returns pointers to them.
#include <deque>

#include "core/edition.h"
#include "core/memory.h"
#include "core/streams.h"
#include "core/timeout.h"
#include "yr/core/session.h"

struct yr_consumer {};

namespace yr::core {
namespace {

class Consumer final : public yr_consumer, public Endpoint {
public:
    Consumer(Session &session, Bytes stream, bool auto_ack)
        : Endpoint(session, "consumer", stream), auto_ack_(auto_ack) {}

    void Open(Bytes subscription, Persistence persistence) {
        acked_ = given_ = fetched_ = newest_ = Endpoint::Open(nullptr, subscription, persistence);
    }

    template <typename Take>
    void Receive(uint32_t count, int64_t timeout_ms, Take take) {
        Use use(*this);
        if (auto_ack_) Ack(use.lock, given_);
        uint64_t have = fetched_ - given_;
        if (count == 0 || have < count) {
            if (count == 0 || timeout_ms == 0) streams_->SettleOthers(use.lock);
            uint32_t least = count ? count - have : have == 0;
            FetchInterruptibly(use.lock, least, count ? std::max(least, kReadAhead) : kEverything,
                               least ? timeout_ms : 0);
        }
        if (gap_ && given_ == fetched_) SkipGap();
        Split(use.lock, count ? std::min(fetched_, given_ + count) : fetched_);
        {
            Unlocked unlocked(use.lock);
            take(elements_);
        }
        Check();  // if another thread has closed it meanwhile, what was taken may have been overwritten
    }

    void Ack(uint64_t id) {
        Use use(*this);
        if (id > given_) throw Error(YR_INVALID, Name() + " has not received element " + std::to_string(id) + " yet");
        Ack(use.lock, id);
    }

    yr_view Pin(uint64_t id) {
        struct Pinned : Hold {
            explicit Pinned(std::shared_ptr<const void> keep) : keep(std::move(keep)) {}
            std::shared_ptr<const void> keep;
        };
        Lock lock = session_->EnterAnyway();
        if (id <= acked_ || id > given_)
            throw Error(YR_INVALID, Name() + " does not hold element " + std::to_string(id));
        for (auto *runs : {&given_runs_, &runs_}) {
            auto run = std::partition_point(runs->begin(), runs->end(), [&](const Run &r) { return r.end() <= id; });
            if (run != runs->end()) return PlainView(run->mapped.bytes, new Pinned(run->mapped.keep));
        }
        throw Error(YR_INVALID, "element " + std::to_string(id) + " was lost");
    }

    void Progress(uint64_t &newest, uint64_t &acked) {
        Use use(*this);
        streams_->SettleOthers(use.lock);
        Fetch(use.lock, 0, 1, 0);
        newest = newest_;
        acked = acked_;
    }

private:
    static constexpr uint32_t kReadAhead = 4096, kEverything = 1 << 15;

    struct Run : ElementRun {
        uint64_t first;
        Mapped mapped{};
        BlockReader blocks{};
        uint32_t split = 0;  // elements that `blocks` has passed

        uint64_t end() const { return first + count; }
    };
    // Elements of a durable stream that the disk has lost; reported when the earlier elements have been received.
    struct Gap {
        uint64_t last;
        Error why;
    };

    // A request cannot be given up without losing its elements, so a long wait consists of several requests.
    void FetchInterruptibly(Lock &lock, uint32_t least, uint32_t most, int64_t timeout_ms) {
        constexpr int64_t kStepMs = 500;
        const uint64_t wanted = fetched_ + least;
        while (session_->obeys_interrupts() && (timeout_ms < 0 || timeout_ms > kStepMs)) {
            Fetch(lock, wanted - fetched_, most, kStepMs);
            if (gap_ || fetched_ >= wanted) return;
            session_->CheckInterrupt(lock);
            if (timeout_ms > 0) timeout_ms -= kStepMs;
        }
        Fetch(lock, wanted - fetched_, most, timeout_ms);
    }

    void Fetch(Lock &lock, uint32_t least, uint32_t most, int64_t timeout_ms) {
        Check();
        if (gap_) return;
        Request request(*session_);
        request.Begin(kStreamReceive).U32(number_).U32(least).U32(most).U32(WireMs(timeout_ms));
        streams_->RoundTrip(lock, request);
        Check();
        if (request.response_type == kStreamDone) {
            StreamDone done = ReadStreamDone(request.response);
            Error why(done.code, std::string(done.text));
            if (done.number <= fetched_) throw why;
            gap_ = Gap{done.number, why};
            return;
        }
        Reader in(request.response);
        uint64_t next = in.U64();
        newest_ = in.U64();
        for (uint32_t left = in.U32(); left > 0; left--) {
            next = runs_.emplace_back(Run{in.Read<ElementRun>(), next}).end();
            fetched_ = std::max(fetched_, next - 1);
        }
    }

    [[noreturn]] void SkipGap() {
        given_ = fetched_ = gap_->last;
        Error why = gap_->why;
        gap_.reset();
        throw why;
    }

    // hot: fills elements_ with those up to `last`.
    void Split(Lock &lock, uint64_t last) {
        for (auto run = runs_.begin(); run != runs_.end() && run->first <= last; ++run) {  // first, since it can fail
            if (run->mapped.keep) continue;
            run->mapped = session_->memory().MapReadOnly(lock, run->place);
            run->blocks = BlockReader(run->mapped.bytes);
            Check();
        }
        elements_.clear();
        while (!runs_.empty() && runs_.front().first <= last) {
            Run &run = runs_.front();
            for (uint64_t id; (id = run.first + run.split) < run.end(); run.split++) {
                if (id > last) return;
                Bytes bytes = run.single() ? run.mapped.bytes : run.blocks.Next();
                if (id <= given_) continue;  // a run may begin before the subscription does
                elements_.push_back({bytes.data(), bytes.size(), id});
                given_ = id;
            }
            given_runs_.push_back(std::move(run));
            runs_.pop_front();
        }
    }

    void Ack(Lock &lock, uint64_t id) {
        if (id <= acked_) return;
        acked_ = id;
        while (!given_runs_.empty() && given_runs_.front().end() <= id + 1) given_runs_.pop_front();
        HoldBack(lock);
    }

    void DetachElements() override {
        for (const auto *runs : {&given_runs_, &runs_}) {
            for (const Run &run : *runs) {
                if (run.mapped.keep) session_->memory().Detach(run.mapped.bytes);
            }
        }
    }

    void Pack(Writer &out) override { out.Begin(kStreamAck).U32(number_).U64(acked_).End(); }

    const bool auto_ack_;
    // In ascending order, the IDs of the last element that was acknowledged, returned, fetched, and appended.
    uint64_t acked_ = 0, given_ = 0, fetched_ = 0, newest_ = 0;
    std::deque<Run> given_runs_;  // stay mapped until they are acknowledged
    std::deque<Run> runs_;        // not wholly handed out
    std::optional<Gap> gap_;
    std::vector<yr_element> elements_;
};

yr_code OpenConsumer(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack, Persistence persistence,
                     yr_consumer **consumer) {
    return Guard([&] {
        *consumer = Opened(new Consumer(From(session), Of(stream), auto_ack),
                           [&](Consumer &c) { c.Open(Of(subscription), persistence); });
    });
}

}  // namespace
}  // namespace yr::core

using namespace yr::core;

yr_code yr_consumer_open(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                         yr_consumer **consumer) {
    const bool persists = yr_edition_has(session, edition::kPersistentSubscriptions.name);
    return OpenConsumer(session, stream, subscription, auto_ack,
                        persists ? Persistence::kIfDurable : Persistence::kOldDefault, consumer);
}

yr_code yr_consumer_open_persistent(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                                    yr_consumer **consumer) {
    return OpenConsumer(session, stream, subscription, auto_ack, Persistence::kAlways, consumer);
}

yr_code yr_consumer_open_transient(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                                   yr_consumer **consumer) {
    return OpenConsumer(session, stream, subscription, auto_ack, Persistence::kNever, consumer);
}

yr_code yr_consumer_receive(yr_consumer *consumer, uint32_t count, int64_t timeout_ms,
                            void (*take)(void *, const yr_element *, size_t), void *context) {
    return Guard([&] {
        static_cast<Consumer *>(consumer)->Receive(count, timeout_ms,
                                                   [&](auto &all) { take(context, all.data(), all.size()); });
    });
}

yr_code yr_consumer_ack(yr_consumer *consumer, uint64_t id) {
    return Guard([&] { static_cast<Consumer *>(consumer)->Ack(id); });
}

yr_code yr_consumer_pin(yr_consumer *consumer, uint64_t id, yr_view *pin) {
    return Guard([&] { *pin = static_cast<Consumer *>(consumer)->Pin(id); });
}

yr_code yr_consumer_progress(yr_consumer *consumer, uint64_t *newest, uint64_t *acked) {
    return Guard([&] { static_cast<Consumer *>(consumer)->Progress(*newest, *acked); });
}

yr_code yr_consumer_close(yr_consumer *consumer) {
    return Guard([&] { static_cast<Consumer *>(consumer)->Close(); });
}

void yr_consumer_free(yr_consumer *consumer) {
    if (consumer) static_cast<Consumer *>(consumer)->Free();
}
