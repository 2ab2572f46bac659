// Immutable, reference-counted bytes in one allocation. The object table and views share small values this way.
#pragma once

#include <atomic>
#include <memory>

#include "core/base.h"

namespace yr::core {

class Blob final : public Hold {
public:
    struct Releaser {
        void operator()(Blob *blob) const { blob->Release(); }
    };
    using Ptr = std::unique_ptr<Blob, Releaser>;

    static Ptr Make(size_t size) { return Ptr(new (::operator new(sizeof(Blob) + size)) Blob(size)); }
    static Ptr Copy(Bytes bytes) {
        Ptr blob = Make(bytes.size());
        bytes.copy(blob->data(), bytes.size());
        return blob;
    }

    Hold *Share() {
        owners_.fetch_add(1, std::memory_order_relaxed);
        return this;
    }
    void Release() noexcept override {
        if (owners_.load(std::memory_order_acquire) > 1 && owners_.fetch_sub(1, std::memory_order_acq_rel) > 1) return;
        this->~Blob();
        ::operator delete(this);
    }

    char *data() { return reinterpret_cast<char *>(this + 1); }
    Bytes bytes() { return {data(), size_}; }

private:
    explicit Blob(size_t size) : size_(size) {}

    std::atomic<size_t> owners_{1};
    size_t size_;
};

}  // namespace yr::core
