// Locks: a durable key with a time to live, whose value is its holder's random name.
//
// Whether a lock is held follows from the clock, so a renewal that hangs cannot delay the notice of a loss.
#include <time.h>
#include <unistd.h>

#include "core/steady.h"
#include "datasystem/attempts.h"
#include "datasystem/kv_client.h"

namespace datasystem {
namespace detail {

// A clock that goes on while the machine is suspended, as the clock by which the key expires does.
struct BootClock {
    using duration = std::chrono::nanoseconds;
    using time_point = std::chrono::time_point<BootClock, duration>;

    static time_point now() {
        timespec time{};
        clock_gettime(CLOCK_BOOTTIME, &time);
        return time_point(std::chrono::seconds(time.tv_sec) + duration(time.tv_nsec));
    }
};

// One use of a lock. Its threads share it, and end after the release or the loss. Release does not wait for a renewal.
class Claim : public std::enable_shared_from_this<Claim> {
public:
    Claim(Connector connect, std::string key, uint32_t ttlSecond)
        : connect_(std::move(connect)), key_(std::move(key)), ttl_(std::chrono::seconds(ttlSecond)) {
        GenerateKey("", name_);
    }

    Status Acquire(Millis timeout) {
        for (Pauses pauses(Steady::now() + timeout);;) {
            Status status = Take("");
            if (status.IsError() && mayOwn_) {
                status = Take(name_);
                if (status.GetCode() == K_TRY_AGAIN) status = Take("");
            }
            if (status.IsOk()) return status;
            const bool mayChange = status.GetCode() == K_TRY_AGAIN || MayPass(status);
            if (mayChange && pauses.Sleep()) continue;
            if (mayOwn_) std::thread([self = shared_from_this()] { self->Delete(); }).detach();
            return status;
        }
    }

    void Start(const std::function<void()> &onLost) {
        std::thread([self = shared_from_this()] { self->Renew(); }).detach();
        if (!onLost) return;
        std::lock_guard lock(mutex_);
        std::thread notifier([self = shared_from_this(), onLost] {
            if (self->AwaitLoss()) onLost();
            std::lock_guard done(self->mutex_);
            self->notifier_ = {};
            self->changed_.notify_all();
        });
        notifier_ = notifier.get_id();
        notifier.detach();
    }

    bool IsOfThisProcess() const { return process_ == getpid(); }
    uint64_t Fence() const { return fence_; }

    bool Held() {
        std::lock_guard lock(mutex_);
        return StillHeld();
    }

    bool AwaitLoss() {
        std::unique_lock lock(mutex_);
        while (StillHeld()) SleepUntil(lock, ValidUntil());
        return loss_ != nullptr;
    }

    Status Release() {
        std::unique_lock lock(mutex_);
        const bool wasHeld = StillHeld(), wasReleased = released_;
        released_ = true;
        changed_.notify_all();
        changed_.wait(lock, [&] { return notifier_ == std::thread::id() || notifier_ == std::this_thread::get_id(); });
        if (wasReleased) return Status::OK();
        if (!wasHeld) return Lost(loss_);  // the key is another's, or expires by itself
        lock.unlock();
        return Delete();
    }

private:
    static constexpr const char *kLate = "it was not renewed in time (see `yr health`, or raise ttlSecond)";
    static constexpr const char *kReplaced = "its key has expired, or was deleted or overwritten";

    struct Swapped {
        Status status;
        bool unanswered = false;  // it may have been applied or not
        int applied = false;
        uint64_t version = 0;
    };

    // The last tenth is a margin for clocks that run at different rates.
    BootClock::time_point ValidUntil() const { return sent_ + (ttl_ - ttl_ / 10); }

    // The caller holds the mutex.
    bool StillHeld() {
        if (released_ || loss_) return false;
        if (BootClock::now() >= ValidUntil()) loss_ = kLate;
        return !loss_;
    }

    // A timed wait stops during a suspension, so the clock is read every second.
    void SleepUntil(std::unique_lock<std::mutex> &lock, BootClock::time_point end) {
        for (auto now = BootClock::now(); now < end; now = BootClock::now()) {
            const auto step = std::min<BootClock::duration>(end - now, std::chrono::seconds(1));
            if (changed_.wait_for(lock, step, [&] { return released_ || loss_; })) return;
        }
    }

    Status Take(std::string_view expected) {
        sent_ = BootClock::now();
        const Swapped result = Swap(expected, name_);
        mayOwn_ = mayOwn_ || result.unanswered || result.applied;
        DS_TRY(result.status);
        if (!result.applied) {
            return {K_TRY_AGAIN, "the lock " + key_ + " still has another holder; try again, or raise the timeout"};
        }
        if (BootClock::now() >= ValidUntil()) {
            return {K_RPC_DEADLINE_EXCEEDED, "the lock " + key_ + " came too late to use; raise ttlSecond"};
        }
        fence_ = result.version;
        return Status::OK();
    }

    void Renew() {
        std::unique_lock lock(mutex_);
        while (true) {
            SleepUntil(lock, std::max(sent_ + ttl_ / 3, BootClock::now() + kLongestPause));
            if (!StillHeld()) return;
            lock.unlock();
            const auto sent = BootClock::now();
            const Swapped result = Swap(name_, name_);
            lock.lock();
            if (!StillHeld()) return;
            if (result.applied) {
                sent_ = sent;
            } else if (result.status.IsOk()) {
                loss_ = kReplaced;
                changed_.notify_all();
            }
        }
    }

    Status Delete() {
        LinkPtr link;
        DS_TRY(connect_(link));
        bool mayBeDeleted = false;
        for (Pauses pauses(Steady::now() + Millis(link->timeoutMs));;) {
            const Swapped result = Swap(name_, "");
            mayBeDeleted = mayBeDeleted || result.applied || result.unanswered;
            const bool mayHaveExpiredSince = BootClock::now() >= ValidUntil();
            if (result.status.IsOk()) return mayBeDeleted || mayHaveExpiredSince ? Status() : Lost(kReplaced);
            if (!MayPass(result.status) || !pauses.Sleep()) return result.status;
        }
    }

    Swapped Swap(std::string_view expected, std::string_view value) const {
        LinkPtr link;
        Swapped result{connect_(link)};
        if (result.status.IsError()) return result;
        yr_key_options options{};
        options.write_mode = YR_DURABLE;
        options.ttl_s = ttl_ / std::chrono::seconds(1);
        const yr_code code = yr_key_swap(link->session, Borrow(key_), Borrow(expected), Borrow(value), &options,
                                         link->timeoutMs, &result.applied, &result.version);
        result.status = StatusOf(code);
        result.unanswered = IsUnanswered(code);
        return result;
    }

    Status Lost(const char *reason) const {
        return {K_LOCK_LOST, "the lock " + key_ + " was lost: " + reason + "; check the work that it protected"};
    }

    const pid_t process_ = getpid();
    const Connector connect_;
    const std::string key_;
    const Millis ttl_;
    std::string name_;
    uint64_t fence_ = 0;
    bool mayOwn_ = false;  // during Acquire: the key may have this claim's name, now or later

    std::mutex mutex_;  // guards all below from Start to Release; never held during a request
    yr::core::SteadyCondition changed_;
    BootClock::time_point sent_;  // before the last successful request
    const char *loss_ = nullptr;  // the reason
    bool released_ = false;
    std::thread::id notifier_;  // the thread for onLost, until it has ended
};

}  // namespace detail

Status KVClient::Lock(const std::string &key, KeyLock &lock, const LockParam &param) {
    constexpr int64_t kCenturyMs = 100 * 365 * 86'400'000LL;  // a longer wait could overflow the clock
    DS_TRY(detail::CheckKey(key));
    if (param.ttlSecond == 0 || param.timeoutMs < 0)
        return {K_INVALID, "a lock needs ttlSecond >= 1 and timeoutMs >= 0"};
    if (lock.Held()) return {K_INVALID, "this KeyLock holds a lock; release it, or use another KeyLock"};
    lock = KeyLock();
    auto claim = std::make_shared<detail::Claim>(client_->ConnectorOfThread(), key, param.ttlSecond);
    DS_TRY(claim->Acquire(detail::Millis(std::min(param.timeoutMs, kCenturyMs))));
    lock.claim_ = claim;
    claim->Start(param.onLost);
    return Status::OK();
}

KeyLock &KeyLock::operator=(KeyLock &&other) {
    KeyLock former(std::move(other));
    claim_.swap(former.claim_);
    return *this;
}

KeyLock::~KeyLock() { Release(); }

uint64_t KeyLock::Fence() const { return claim_ ? claim_->Fence() : 0; }

bool KeyLock::Held() const { return claim_ && claim_->IsOfThisProcess() && claim_->Held(); }

bool KeyLock::AwaitLoss() const { return claim_ && claim_->IsOfThisProcess() && claim_->AwaitLoss(); }

Status KeyLock::Release() { return claim_ && claim_->IsOfThisProcess() ? claim_->Release() : Status(); }

}  // namespace datasystem
