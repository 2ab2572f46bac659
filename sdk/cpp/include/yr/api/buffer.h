// Bytes that are sent without serialization and read in place.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

namespace YR {

/// A read-only view of bytes. One that comes from Get or as a parameter keeps them alive.
class Buffer {
public:
    Buffer() = default;
    /// The caller keeps ownership of the bytes.
    Buffer(void *data, uint64_t size) : data_(data), size_(size) {}
    /// The buffer and its copies share `owner`, which keeps the bytes valid.
    Buffer(const void *data, uint64_t size, std::shared_ptr<const void> owner)
        : data_(data), size_(size), owner_(std::move(owner)) {}
    Buffer(const Buffer &) = default;
    Buffer &operator=(const Buffer &) = default;
    virtual ~Buffer() = default;

    virtual uint64_t GetSize() const { return size_; }
    virtual const void *ImmutableData() const { return data_; }

private:
    const void *data_ = nullptr;
    uint64_t size_ = 0;
    std::shared_ptr<const void> owner_;
};

}  // namespace YR
