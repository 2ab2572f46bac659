#include "datasystem/utils/sensitive_value.h"

#include <cstring>
#include <utility>
#include "core/base.h"

namespace datasystem {

SensitiveValue::SensitiveValue(const char *data, size_t size) {
    if (!data || size == 0) return;
    data_ = std::make_unique<char[]>(size + 1);
    size_ = size;
    std::memcpy(data_.get(), data, size);
}

SensitiveValue::SensitiveValue(const char *text) : SensitiveValue(text, text ? std::strlen(text) : 0) {}

SensitiveValue::SensitiveValue(const std::string &text) : SensitiveValue(text.data(), text.size()) {}

SensitiveValue::SensitiveValue(std::unique_ptr<char[]> data, size_t size) : SensitiveValue(data.get(), size) {
    if (data) yr::core::Wipe(data.get(), size);
}

SensitiveValue::SensitiveValue(const SensitiveValue &other) : SensitiveValue(other.GetData(), other.size_) {}

SensitiveValue::SensitiveValue(SensitiveValue &&other) noexcept { other.MoveTo(data_, size_); }

SensitiveValue &SensitiveValue::operator=(SensitiveValue other) noexcept {
    std::swap(data_, other.data_);
    std::swap(size_, other.size_);
    return *this;
}

SensitiveValue::~SensitiveValue() { Clear(); }

bool SensitiveValue::MoveTo(std::unique_ptr<char[]> &outData, size_t &outSize) {
    if (Empty()) return false;
    outData = std::move(data_);
    outSize = std::exchange(size_, 0);
    return true;
}

void SensitiveValue::Clear() {
    if (data_) yr::core::Wipe(data_.get(), size_);
    data_.reset();
    size_ = 0;
}

bool SensitiveValue::operator==(const SensitiveValue &other) const {
    return size_ == other.size_ && std::memcmp(GetData(), other.GetData(), size_) == 0;
}

}  // namespace datasystem
