// The lock that KVClient::Lock takes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "datasystem/utils/status.h"

namespace datasystem {

namespace detail {
class Claim;
}

struct LockParam {
    uint32_t ttlSecond = 30;    ///< how long the lock outlasts a holder that has died; at least 1
    int64_t timeoutMs = 60000;  ///< how long to wait for another holder; 0 tries once
    /// Called once, on another thread, if the lock is lost before its release, which waits for it. It must not throw.
    std::function<void()> onLost{};
};

/// A lock that renews itself until it is released or destroyed. Any thread may use it. It expires if its client is shut
/// down, and the child of a fork does not hold it.
class KeyLock {
public:
    KeyLock() = default;
    KeyLock(KeyLock &&) = default;
    KeyLock &operator=(KeyLock &&other);
    /// Releases the lock. Call Release to learn whether it was held until the end.
    ~KeyLock();

    /// A number that is greater than that of every earlier holder of the key.
    uint64_t Fence() const;
    /// Whether the lock is taken, and neither lost nor released. This sends no request, and a loss is final.
    bool Held() const;
    /// Waits until the lock is lost or released, and returns whether it was lost.
    bool AwaitLoss() const;
    /// K_LOCK_LOST if the lock was lost before. After another error it expires by itself. A second call does nothing.
    Status Release();

private:
    friend class KVClient;

    std::shared_ptr<detail::Claim> claim_;
};

}  // namespace datasystem
