// Bytes that belong to the caller.
#pragma once

#include <cstring>
#include <string>

namespace datasystem {

class StringView {
public:
    constexpr StringView() = default;
    constexpr StringView(const char *data, size_t size) : data_(data), size_(size) {}
    StringView(const char *text) : data_(text), size_(text ? std::strlen(text) : 0) {}
    StringView(const std::string &text) : data_(text.data()), size_(text.size()) {}

    constexpr const char *data() const { return data_; }
    constexpr size_t size() const { return size_; }
    constexpr bool empty() const { return size_ == 0; }

private:
    const char *data_ = nullptr;
    size_t size_ = 0;
};

}  // namespace datasystem
