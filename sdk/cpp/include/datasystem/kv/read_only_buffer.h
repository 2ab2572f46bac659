// A value that is read in place.
#pragma once

#include "datasystem/object/buffer.h"

namespace datasystem {

/// Shows the same bytes as long as it or a copy of it lives, also when the key is written again or deleted.
class ReadOnlyBuffer {
public:
    ReadOnlyBuffer() = default;
    explicit ReadOnlyBuffer(std::shared_ptr<detail::Value> value) : value_(std::move(value)) {}

    int64_t GetSize() const { return Buffer(value_).GetSize(); }
    const void *ImmutableData() const { return Buffer(value_).ImmutableData(); }
    Status RLatch(uint64_t timeoutSec = 60) { return Buffer(value_).RLatch(timeoutSec); }
    Status UnRLatch() { return Buffer(value_).UnRLatch(); }

private:
    std::shared_ptr<detail::Value> value_;
};

}  // namespace datasystem
