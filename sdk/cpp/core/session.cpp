// Reading, writing and waiting. One waiting thread reads for all threads. The others sleep until their condition holds
// or they become the reader.
#include "core/session.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>

#include "core/connection.h"
#include "core/objects.h"

namespace yr::core {
namespace {

constexpr size_t kBatch = 32 << 10;   // queued bytes that are written at once
constexpr auto kQuiet = 200us;        // after this idle time, a frame is written immediately
constexpr size_t kBacklog = 4 << 20;  // queued bytes at which senders wait
constexpr size_t kReadSize = 64 << 10;

}  // namespace

Request::Request(Session &session) : session_(session), corr_(session.NewCorr()) {}

Request::~Request() { session_.requests_.erase(corr_); }

void Request::Send() {
    WriteFrame(session_.out_, corr_);
    session_.requests_.emplace(corr_, this);
}

bool Request::Wait(Lock &lock, Time deadline) {
    const auto done = [this] { return completed_; };
    return interruptible ? session_.WaitInterruptibly(lock, deadline, done) : session_.Wait(lock, deadline, done);
}

void Request::GiveUp(Lock &lock) {
    session_.out_.Begin(kPong, kFlagGiveUp, corr_).End();
    session_.Flush(lock);
}

bool Request::OnResponse(const Frame &frame) {
    response_type = frame.type;
    response = frame.body;
    return true;
}

Lock Session::Enter() {
    Lock lock(mutex_);
    Check();
    return lock;
}

void Session::Check() const {
    if (!ended()) return;
    throw Error(end_code_,
                forked_ ? "the session belongs to the parent process; initialise yr in this one" : end_text_);
}

std::string Session::RoundTrip(Lock &lock, uint8_t type, Bytes body, Time deadline, uint8_t flags) {
    Request request(*this);
    request.Begin(type, flags).Append(body);
    request.Send();
    if (!request.Wait(lock, deadline)) throw Error(YR_TIMEOUT, "the yr daemon gave no answer in time; see `yr status`");
    return std::move(request.response);
}

bool Session::HandleResponse(const Frame &frame) {
    auto found = requests_.find(frame.corr);
    if (found == requests_.end()) return false;
    if (found->second->OnResponse(frame)) {
        found->second->completed_ = true;
        requests_.erase(found);
    }
    return true;
}

// hot: once per call.
void Session::Send(Lock &lock) {
    if (out_.size() >= kBacklog) {
        Guard([&] { Drain(lock, kNever); });
    } else if (stalled_) {
        return;
    } else if (out_.size() >= kBatch) {
        Flush(lock);
        Poll(lock);
    } else if (waited_ || Clock::now() - last_write_ > kQuiet) {
        Flush(lock);
    } else {
        FlushSoon();
    }
}

void Session::Flush(Lock &lock) {
    if (writing_) return;
    writing_ = true;
    Defer done([this] {
        writing_ = false;
        if (draining_) Notify();
    });
    while (!broken_ && !ended() && (sent_ < sending_.size() || NextBatch())) {
        ssize_t n;
        {
            Unlocked unlocked(lock);
            n = connection_->Send(sending_.bytes().substr(sent_));
        }
        if (n == Connection::kBroken) return Break();
        sent_ += n;
        waited_ = false;
        last_write_ = Clock::now();
        if (n == 0 && (sent_ < sending_.size() || connection_->HasPendingOutput())) {
            if (!std::exchange(stalled_, true)) Signal(wake_background_);
            return;
        }
        stalled_ = false;
    }
}

bool Session::NextBatch() {
    for (auto &part : parts_) part.second->Gather(out_);
    objects_->WriteGathered(out_);
    if (out_.empty()) return connection_->HasPendingOutput();
    if (sending_.size() > 2 * kBacklog) sending_ = Writer();
    sending_.Clear();
    sent_ = 0;
    std::swap(out_, sending_);
    return true;
}

bool Session::Unsent() const {
    return !out_.empty() || objects_->gathered() || sent_ < sending_.size() ||
           (connection_ && connection_->HasPendingOutput());
}

bool Session::Drain(Lock &lock, Time deadline) {
    draining_++;
    Defer done([this] { draining_--; });
    Flush(lock);
    return Wait(lock, deadline, [this] { return !Unsent(); });
}

bool Session::Await(Lock &lock, Time deadline, Condition done) {
    Defer leave([this] { PassReading(); });
    for (bool looked = false; !done(); looked = true) {
        Flush(lock);
        if (done()) break;
        Check();
        if (looked && Clock::now() >= deadline) return false;
        if (reading_ || broken_) {
            Sleep(lock, deadline, done);
        } else {
            Read(lock, deadline, &done);
        }
        waited_ = true;
    }
    return true;
}

void Session::CheckInterrupt(Lock &lock) {
    const auto interrupted = thread_interrupted_;
    Unlocked unlocked(lock);
    if (interrupted()) throw Error(YR_INTERRUPTED, "the thread was interrupted while it waited");
}

void Session::Sleep(Lock &lock, Time deadline, Condition done) {
    Sleeper sleeper{done, {}};
    sleepers_.push_back(&sleeper);
    sleeper.wake.wait_until(lock, deadline, [&] { return sleeper.woken; });
    sleepers_.erase(std::find(sleepers_.begin(), sleepers_.end(), &sleeper));
}

void Session::Poll(Lock &lock) {
    if (reading_ || broken_ || ended()) return;
    Read(lock, {}, nullptr);
    PassReading();
}

// Reads once and handles the frames; false if nothing arrived. It blocks only if it has a condition.
bool Session::Read(Lock &lock, Time deadline, const Condition *done) {
    if (in_.empty()) in_.resize(kReadSize);
    reading_ = true;
    reader_done_ = done;
    const short events = stalled_ ? POLLIN | POLLOUT : POLLIN;
    ssize_t n = 0;
    {
        Unlocked unlocked(lock);
        auto receive = [&] { return (n = connection_->Receive(in_.data() + received_, in_.size() - received_)) != 0; };
        const bool waits = done && deadline > Clock::now();
        if (!waits || (!spinner_.Spin(receive) && AwaitEvent(events, wake_reader_, deadline))) receive();
    }
    reading_ = false;
    reader_done_ = nullptr;
    reads_++;
    if (std::exchange(parked_, false)) Signal(wake_background_);
    if (n == Connection::kBroken) Break();
    if (n <= 0 || ended()) return false;
    received_ += n;
    try {
        Dispatch();
    } catch (const std::exception &e) {
        End(YR_LOST,
            std::string("cannot take what the yr daemon sent (") + e.what() + "); it may be of another version");
    }
    WakeSatisfied();
    if (!ended() && Unsent()) FlushSoon();
    return true;
}

// hot: once per frame.
void Session::Dispatch() {
    Bytes rest(in_.data(), received_);
    for (Frame frame; !ended() && NextFrame(rest, frame);) {
        if (const Handler &handler = handlers_[frame.type]) {
            handler(frame);
        } else {
            HandleResponse(frame);
        }
    }
    size_t needed = FrameSize(rest);
    if (rest.size() < received_) std::memmove(in_.data(), rest.data(), rest.size());
    received_ = rest.size();
    if (needed > in_.size()) in_.resize(needed + kReadSize);
}

// Without the lock: waits for the connection, a signal of `event` or the deadline. True if there is something to read.
bool Session::AwaitEvent(short events, const Fd &event, Time deadline) {
    if ((events & POLLIN) && connection_->Buffered()) return true;
    pollfd watched[] = {{events ? connection_->fd() : -1, events, 0}, {event.get(), POLLIN, 0}};
    timespec limit{};
    if (deadline != kNever) {
        auto left = std::max(deadline - Clock::now(), Clock::duration::zero());
        limit = {left / 1s, (left % 1s) / 1ns};
    }
    if (ppoll(watched, 2, deadline == kNever ? nullptr : &limit, nullptr) <= 0) return false;
    if (eventfd_t count; watched[1].revents) eventfd_read(event.get(), &count);
    return watched[0].revents & ~POLLOUT;
}

void Session::Signal(const Fd &event) noexcept { eventfd_write(event.get(), 1); }

void Session::WakeSatisfied() {
    for (Sleeper *sleeper : sleepers_) {
        if (!sleeper->woken && (ended() || sleeper->done())) sleeper->Wake();
    }
}

// A thread that is woken either reads or comes here again, so one is enough.
void Session::PassReading() {
    if (reading_ || broken_ || sleepers_.empty()) return;
    if (std::none_of(sleepers_.begin(), sleepers_.end(), [](Sleeper *s) { return s->woken; }))
        sleepers_.front()->Wake();
}

void Session::Notify() {
    WakeSatisfied();
    if (reader_done_ && (ended() || (*reader_done_)())) Signal(wake_reader_);
}

void Session::Break() {
    if (std::exchange(broken_, true)) return;
    Signal(wake_reader_);
    Signal(wake_background_);
}

void Session::End(yr_code code, const std::string &text) {
    if (ended()) return;
    end_code_ = code;
    end_text_ = text;
    for (auto &part : parts_) part.second->End();
    Notify();
    Signal(wake_background_);
}

}  // namespace yr::core
