#include "core/streams.h"

#include <pthread.h>

#include <cstdio>
#include <cstdlib>

#include "core/timeout.h"

#include "core/edition.h"

namespace yr::core {
namespace {

constexpr auto kPause = 20us;  // between two elements, after which batching would only delay the second
constexpr int64_t kSettleMs = 5000;

// The sessions of this process that use streams. Its mutex is never held together with a session's.
struct StreamSessions {
    std::mutex mutex;
    std::vector<std::weak_ptr<Session>> sessions;
};

// Never destroyed, since static destructors may use streams. The child of a fork begins with a new one.
StreamSessions *stream_sessions;

void CheckStreamName(const std::string &what, Bytes name) {
    constexpr Bytes kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789~.-/_!@#%^&*()+=:;";
    if (name.size() > kMaxStreamName) throw Error(YR_INVALID, "the name of the " + what + " is too long");
    if (name.find_first_not_of(kAllowed) != name.npos) {
        throw Error(YR_INVALID,
                    "invalid " + what + " name " + std::string(name) + ": use letters, digits and ~.-/_!@#%^&*()+=:;");
    }
}

yr_code QueryStream(yr_session *handle, StreamVerb verb, yr_bytes stream, uint64_t *number, Bytes subscription = {}) {
    return Guard([&] {
        CheckStreamName("stream", Of(stream));
        CheckStreamName("subscription", subscription);
        Session &session = From(handle);
        Lock lock = session.Enter();
        Streams &streams = Streams::Of(session, lock);
        streams.SettleOthers(lock);
        Request request(session);
        Writer &out = request.Begin(kStreamAsk).U16(static_cast<uint8_t>(verb)).U16(stream.size).Append(Of(stream));
        if (verb == StreamVerb::kUnsubscribe) out.U32(subscription.size()).Append(subscription);
        *number = streams.QueryNumber(lock, request);
    });
}

}  // namespace

Streams::Streams(Session &session) : session_(session) {
    session.On(kStreamGrant, [this](const Frame &frame) {
        Reader in(frame.body);
        Endpoint *endpoint = Find(in.U32());
        in.U64();  // the acknowledged position; unused, since nothing is resent
        if (endpoint) endpoint->Granted(in.U64());
    });
    session.On(kStreamLost, [this](const Frame &frame) {
        Reader in(frame.body);
        Endpoint *endpoint = Find(in.U32());
        auto code = in.Read<yr_code>();
        if (endpoint) endpoint->lost_.emplace(code, std::string(in.rest()));
    });
}

Streams &Streams::Of(Session &session, Lock &lock) {
    Streams &streams = session.Get<Streams>();
    bool listed = std::exchange(streams.listed_, true);
    Unlocked unlocked(lock);
    static std::once_flag once;
    std::call_once(once, [] {
        stream_sessions = new StreamSessions;
        pthread_atfork(nullptr, nullptr, [] { stream_sessions = new StreamSessions; });
        std::atexit([] { SettleAllBut(nullptr); });
    });
    if (!listed) {
        std::lock_guard guard(stream_sessions->mutex);
        auto &all = stream_sessions->sessions;
        all.erase(std::remove_if(all.begin(), all.end(), [](auto &known) { return known.expired(); }), all.end());
        all.push_back(session.weak_from_this());
    }
    return streams;
}

void Streams::RoundTrip(Lock &lock, Request &request) {
    Gather(session_.out());
    request.Send();
    WaitYielding(session_, lock, request, kNever);
}

uint64_t Streams::QueryNumber(Lock &lock, Request &request) {
    RoundTrip(lock, request);
    StreamDone done = ReadStreamDone(request.response);
    if (done.code) throw Error(done.code, std::string(done.text));
    return done.number;
}

void Streams::SettleOthers(Lock &lock) {
    Unlocked unlocked(lock);
    SettleAllBut(&session_);
}

void Streams::SettleAllBut(const Session *own) noexcept {
    Lock list(stream_sessions->mutex);
    auto all = stream_sessions->sessions;
    list.unlock();
    for (auto &known : all) {
        std::shared_ptr<Session> session = known.lock();
        if (!session || session.get() == own) continue;
        Guard([&] {  // a failure shows in that session's own calls
            Lock lock = session->EnterAnyway();
            Streams &streams = session->Get<Streams>();
            if (session->ended() || streams.settled_ == streams.written_) return;
            streams.Gather(session->out());
            Defer settled([&, written = streams.written_] { streams.settled_ = std::max(streams.settled_, written); });
            session->RoundTrip(lock, kPing, {}, After(kSettleMs));
        });
    }
}

void Streams::Gather(Writer &out) {
    for (Endpoint *endpoint : holding_) {
        endpoint->holding_ = false;
        if (!endpoint->lost_) endpoint->Pack(out);
    }
    holding_.clear();
}

void Streams::Broken() {
    for (auto &[number, endpoint] : endpoints_) endpoint->DetachElements();
}

void Streams::Resume(Writer &) {
    for (auto &[number, endpoint] : endpoints_) {
        endpoint->lost_.emplace(YR_STREAM_CLOSED,
                                endpoint->Name() + " ended when the yr daemon was restarted; make a new one");
    }
}

Endpoint *Streams::Find(uint32_t number) {
    auto found = endpoints_.find(number);
    return found == endpoints_.end() ? nullptr : found->second;
}

Endpoint::Use::Use(Endpoint &endpoint) : lock(endpoint.session_->EnterAnyway()), endpoint_(endpoint) {
    endpoint.Check();
    if (endpoint.in_use_) throw Error(YR_STREAM_IN_USE, "another thread is using " + endpoint.Name());
    endpoint.in_use_ = true;
}

Endpoint::Endpoint(Session &session, const char *kind, Bytes stream)
    : session_(session.shared_from_this()), kind_(kind), stream_(stream) {}

uint64_t Endpoint::Open(const yr_stream_options *options, Bytes subscription, Persistence persistence) {
    // A restart before the response loses nothing, because the request is resent.
    struct OpenRequest : Request {
        explicit OpenRequest(Endpoint &endpoint) : Request(*endpoint.session_), endpoint(endpoint) {}
        bool OnResponse(const Frame &frame) override {
            endpoint.lost_.reset();
            return Request::OnResponse(frame);
        }
        Endpoint &endpoint;
    };
    CheckStreamName("stream", stream_);
    CheckStreamName("subscription", subscription);
    Lock lock = session_->Enter();
    streams_ = &Streams::Of(*session_, lock);
    streams_->SettleOthers(lock);
    do {  // the numbers wrap around
        number_ = ++streams_->last_number_;
    } while (number_ == 0 || streams_->endpoints_.count(number_));
    streams_->endpoints_[number_] = this;
    OpenRequest request(*this);
    WriteStreamOpen(request.Begin(kStreamOpen), number_, options, stream_, subscription, persistence);
    persistence_ = persistence;
    uint64_t position = streams_->QueryNumber(lock, request);
    open_ = true;
    replicated_ = options && options->durable == YR_STREAM_REPLICATED;
    return position;
}

void Endpoint::Check() const {
    if (!open_) throw Error(YR_STREAM_CLOSED, Name() + " is closed");
    if (lost_) throw *lost_;
    if (session_->forked()) {
        throw Error(YR_STREAM_CLOSED, Name() + " belongs to the process that this one was forked from; make a new one");
    }
    session_->Check();
}

// hot: every element and acknowledgement.
void Endpoint::HoldBack(Lock &lock, bool now) {
    if (!holding_) {
        holding_ = true;
        streams_->holding_.push_back(this);
        streams_->written_++;
        now = now || Clock::now() - last_write_ > kPause;
        if (!now) session_->FlushSoon();
    }
    if (!now) return;
    streams_->Gather(session_->out());
    session_->Flush(lock);
    last_write_ = Clock::now();
}

void Endpoint::Close() {
    Lock lock = session_->EnterAnyway();
    if (!std::exchange(open_, false) || session_->ended()) return;
    Request request(*session_);
    request.Begin(kStreamClose).U32(number_);
    streams_->RoundTrip(lock, request);  // also if it is lost: the node may still keep elements for it
    StreamDone done = ReadStreamDone(request.response);
    if (done.code && !lost_) throw Error(done.code, std::string(done.text));
    if (lost_ && replicated_) throw *lost_;
    if (done.number > 0) {
        lock.unlock();
        const edition::Rule &rule = edition::kPersistentSubscriptions;
        const bool advises = persistence_ == Persistence::kOldDefault && edition::Report(session_.get(), rule);
        const std::string advice = advises ? ". " + edition::Advice(rule) : "";
        std::fprintf(
            stderr,
            "yr: closing %s has discarded %s unacknowledged durable elements; a persistent subscription keeps them%s\n",
            Name().c_str(), std::to_string(done.number).c_str(), advice.c_str());
    }
}

void Endpoint::Free() noexcept {
    if (streams_) {
        Lock lock = session_->EnterAnyway();
        streams_->Gather(session_->out());
        streams_->endpoints_.erase(number_);
        if (open_ && !session_->ended()) {
            session_->out().Begin(kStreamClose, kFlagForgotten).U32(number_).End();
            streams_->written_++;
            Guard([&] { session_->Flush(lock); });
        }
    }
    delete this;
}

}  // namespace yr::core

using namespace yr::core;

yr_code yr_stream_delete(yr_session *session, yr_bytes stream) {
    uint64_t nothing;
    return QueryStream(session, StreamVerb::kDelete, stream, &nothing);
}

yr_code yr_subscription_delete(yr_session *session, yr_bytes stream, yr_bytes subscription) {
    uint64_t nothing;
    return QueryStream(session, StreamVerb::kUnsubscribe, stream, &nothing, Of(subscription));
}

yr_code yr_stream_producers(yr_session *session, yr_bytes stream, uint64_t *nodes) {
    return QueryStream(session, StreamVerb::kProducers, stream, nodes);
}

yr_code yr_stream_consumers(yr_session *session, yr_bytes stream, uint64_t *consumers) {
    return QueryStream(session, StreamVerb::kConsumers, stream, consumers);
}
