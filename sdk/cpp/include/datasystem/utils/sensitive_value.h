// A secret, whose memory is overwritten before it is freed.
#pragma once

#include <memory>
#include <string>

namespace datasystem {

class SensitiveValue {
public:
    SensitiveValue() = default;
    SensitiveValue(const char *text);
    SensitiveValue(const std::string &text);
    SensitiveValue(const char *data, size_t size);
    SensitiveValue(std::unique_ptr<char[]> data, size_t size);
    SensitiveValue(const SensitiveValue &other);
    SensitiveValue(SensitiveValue &&other) noexcept;
    SensitiveValue &operator=(SensitiveValue other) noexcept;
    ~SensitiveValue();

    bool Empty() const { return size_ == 0; }
    /// Never null, and followed by a NUL.
    const char *GetData() const { return data_ ? data_.get() : ""; }
    size_t GetSize() const { return size_; }
    /// Hands the bytes over; false if there are none.
    bool MoveTo(std::unique_ptr<char[]> &outData, size_t &outSize);
    void Clear();
    bool operator==(const SensitiveValue &other) const;

private:
    std::unique_ptr<char[]> data_;
    size_t size_ = 0;
};

}  // namespace datasystem
