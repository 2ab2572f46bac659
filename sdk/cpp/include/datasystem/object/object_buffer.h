// A Buffer that can be filled and latched, but not published.
#pragma once

#include "datasystem/object/buffer.h"

namespace datasystem {

class ObjectBuffer {
public:
    /// `buffer` must point to a Buffer.
    static Status Create(std::shared_ptr<void> buffer, std::shared_ptr<ObjectBuffer> &out) {
        if (!buffer) {
            return {K_INVALID, "an ObjectBuffer is made of a Buffer, not of a null pointer"};
        }
        out.reset(new ObjectBuffer(std::static_pointer_cast<Buffer>(buffer)));
        return Status::OK();
    }

    Status MemoryCopy(const void *data, uint64_t length) { return buffer_->MemoryCopy(data, length); }
    void *MutableData() { return buffer_->MutableData(); }
    const void *ImmutableData() const { return buffer_->ImmutableData(); }
    int64_t GetSize() const { return buffer_->GetSize(); }
    Status WLatch(uint64_t timeoutSec = 60) { return buffer_->WLatch(timeoutSec); }
    Status RLatch(uint64_t timeoutSec = 60) { return buffer_->RLatch(timeoutSec); }
    Status UnWLatch() { return buffer_->UnWLatch(); }
    Status UnRLatch() { return buffer_->UnRLatch(); }

private:
    explicit ObjectBuffer(std::shared_ptr<Buffer> buffer) : buffer_(std::move(buffer)) {}

    std::shared_ptr<Buffer> buffer_;
};

}  // namespace datasystem
