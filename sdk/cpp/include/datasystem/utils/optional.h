// A value that may be missing.
#pragma once

#include <type_traits>
#include <utility>

namespace datasystem {

/// Unlike std::optional it always holds a T: a default-constructed one while it is empty.
template <typename T>
class Optional {
public:
    Optional() = default;

    template <typename First, typename... Rest,
              typename = std::enable_if_t<!std::is_same<std::decay_t<First>, Optional>::value>>
    explicit Optional(First &&first, Rest &&...rest)
        : value_(std::forward<First>(first), std::forward<Rest>(rest)...), present_(true) {}

    explicit operator bool() const { return present_; }
    T &value() { return value_; }
    const T &value() const { return value_; }
    T &operator*() { return value_; }
    const T &operator*() const { return value_; }
    T *operator->() { return &value_; }
    const T *operator->() const { return &value_; }

private:
    T value_{};
    bool present_ = false;
};

}  // namespace datasystem
