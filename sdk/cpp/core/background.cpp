// The session's background thread. It flushes queued frames, reads when no other thread does, runs timers and
// reconnects.
#include <poll.h>

#include <csignal>

#include "core/node.h"
#include "core/session.h"

namespace yr::core {
namespace {

constexpr auto kLinger = 1ms;       // the longest that a frame stays queued
constexpr auto kUnattended = 10ms;  // this thread reads after so long without a reader
constexpr auto kResumeFor = 30s;
constexpr auto kFailOverAfter = 3s;  // if the caller can use another node
constexpr auto kAbsentFor = 5s;      // no listener for so long means that the daemon's parent is dead too

}  // namespace

std::thread StartThread(const char *name, std::function<void()> run) {
    sigset_t blocked, before;
    sigfillset(&blocked);
    for (int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) sigdelset(&blocked, fault);
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    Defer restore([&] { pthread_sigmask(SIG_SETMASK, &before, nullptr); });
    return std::thread([name, run = std::move(run)] {
        pthread_setname_np(pthread_self(), name);
        run();
    });
}

void Session::TickAt(Time time) {
    if (time >= next_tick_) return;
    next_tick_ = time;
    Signal(wake_background_);
}

void Session::Listen(int change) {
    if (std::exchange(listeners_, listeners_ + change) == 0) Signal(wake_background_);
}

void Session::Interrupt() noexcept {
    interrupted_ = true;
    Signal(wake_background_);
}

void Session::Background() try {
    Lock lock(mutex_);
    uint64_t reads = reads_;
    Time last_read = Clock::now();  // by another thread
    while (!ended()) {
        Time now = Clock::now();
        if (interrupted_.exchange(false) || now >= next_tick_) Tick(now);
        Flush(lock);
        if (broken_ || ended()) {
            Reconnect(lock);
            continue;
        }
        if (std::exchange(reads, reads_) != reads_) last_read = now;
        // Staying armed for a while saves a busy program the system call that arms.
        if (now - last_write_ > kUnattended) armed_ = false;

        bool quiet = now - last_read >= kUnattended;
        bool listen = !reading_ && (quiet || listeners_ || stalled_);
        parked_ = reading_ && quiet;
        Time until = next_tick_;
        if (!listen && !parked_) until = std::min(until, now + (listeners_ ? kLinger : kUnattended));
        if (armed_) until = std::min(until, now + kLinger);
        short events = (listen ? POLLIN : 0) | (stalled_ ? POLLOUT : 0);

        lock.unlock();
        bool readable = AwaitEvent(events, wake_background_, until);
        lock.lock();
        if (readable && !reading_) {
            Poll(lock);
            reads++;
        }
    }
} catch (const std::exception &e) {
    Lock lock(mutex_);
    End(YR_LOST, "lost the yr daemon at " + node_->Name() + ": " + e.what());
}

void Session::Tick(Time now) {
    next_tick_ = kNever;
    for (size_t i = 0; i < parts_.size(); i++) {
        Time next = parts_[i].second->Tick(now);
        next_tick_ = std::min(next_tick_, next);
    }
}

// Once the session is broken or has ended, nobody begins to read or write.
void Session::AwaitIdle(Lock &lock) {
    while (reading_ || writing_) {
        Unlocked unlocked(lock);
        std::this_thread::sleep_for(100us);
    }
}

void Session::Reconnect(Lock &lock) {
    AwaitIdle(lock);
    while (!ended() && Read(lock, {}, nullptr)) continue;  // the last frames may give the reason
    for (auto &part : parts_) part.second->Broken();
    const Time began = Clock::now();
    bool mendable = true;
    for (Backoff backoff(10ms, 250ms); !ended();) {
        try {
            if (mendable) {
                Unlocked unlocked(lock);
                mendable = connection_->Reconnect();
            }
            if (!mendable) Resume(lock);
            broken_ = stalled_ = false;
            Notify();
            return PassReading();
        } catch (const Disconnected &e) {
            // Nobody listens on a container's socket while the daemon restarts.
            const bool gone = e.absent && !node_->remote() && Env("YR_CONTAINER_RUNTIME").empty();
            if (Clock::now() - began > (gone ? kAbsentFor : kResumeFor)) throw;
            if (!Fact("standby").empty() && Clock::now() - began > kFailOverAfter) throw;
        }
        Unlocked unlocked(lock);
        AwaitEvent(0, wake_background_, backoff.Next());
    }
}

// Sends the session's references and open requests to a daemon that may have lost them.
void Session::Resume(Lock &lock) {
    epoch_++;
    Greet(lock);
    Check();
    out_.Clear();
    sending_.Clear();
    sent_ = received_ = 0;
    for (auto &request : requests_) request.second->OnResume();
    for (size_t i = 0; i < parts_.size(); i++) parts_[i].second->Resume(out_);
    for (auto &[corr, request] : requests_) request->WriteFrame(out_, corr);
    out_.Begin(kAnnounced).End();
}

}  // namespace yr::core
