// The memory of one value: made by Create to be filled, or given by Get.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_set>

#include "datasystem/object/object_enum.h"
#include "datasystem/utils/status.h"

namespace datasystem {

namespace detail {
class Value;
}

/// Its pointers are valid as long as it lives. Others see what is written only after the next Publish or Seal.
class Buffer {
public:
    Buffer() = default;
    explicit Buffer(std::shared_ptr<detail::Value> value) : value_(std::move(value)) {}
    Buffer(Buffer &&) noexcept = default;
    Buffer &operator=(Buffer &&) noexcept = default;
    virtual ~Buffer() = default;

    int64_t GetSize() const;
    /// The bytes, without a copy.
    const void *ImmutableData();
    /// The bytes, to be written. A value from Get is copied first; null if there is no memory for that.
    void *MutableData();
    /// Writes 1 to GetSize() bytes at the beginning.
    Status MemoryCopy(const void *data, uint64_t length);

    /// Binds the key to the bytes as they are now. The nested keys live at least as long as this one.
    Status Publish(const std::unordered_set<std::string> &nestedKeys = {});
    /// Publishes for the last time: later writes of the key give K_OC_ALREADY_SEALED.
    Status Seal(const std::unordered_set<std::string> &nestedKeys = {});
    /// Withdraws the published value.
    Status InvalidateBuffer();

    /// An advisory readers-writer lock that belongs to the thread that took it. For a value of 500 KiB or more it
    /// applies to all clients, and otherwise only to this buffer. K_RUNTIME_ERROR on timeout.
    Status WLatch(uint64_t timeoutSec = 60);
    Status RLatch(uint64_t timeoutSec = 60);
    Status UnWLatch();
    Status UnRLatch();
    /// Runs copy between RLatch and UnRLatch.
    Status CopyDataWithRLatch(const std::function<Status()> &copy);

private:
    friend class KVClient;
    friend class detail::Value;

    std::shared_ptr<detail::Value> value_;
};

}  // namespace datasystem
