// The core's basic utilities: errors and their conversion for the C interface, time, descriptors.
#pragma once

#include <unistd.h>

#include <chrono>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "yr/core/types.h"

namespace yr::core {

using namespace std::chrono_literals;

using Bytes = std::string_view;
using Lock = std::unique_lock<std::mutex>;
using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;

constexpr Time kNever = Time::max();

// Converts a timeout of the C interface to a deadline.
inline Time After(int64_t ms) {
    constexpr int64_t kLongest = int64_t{1} << 41;  // 70 years; much more would overflow
    return ms < 0 || ms > kLongest ? kNever : Clock::now() + std::chrono::milliseconds(ms);
}

// The delays between attempts. They double from `first` up to `limit`, and jitter shortens each by up to a quarter.
class Backoff {
public:
    Backoff(Clock::duration first, Clock::duration limit) : delay_(first), limit_(limit) {}

    // Counts a failure and returns the time of the next attempt.
    Time Next();

private:
    Clock::duration delay_, limit_;
};

inline Bytes Of(yr_bytes bytes) { return {static_cast<const char *>(bytes.data), bytes.size}; }
inline Bytes Of(const char *text) { return text ? text : ""; }

struct Error : std::runtime_error {
    Error(yr_code code, const std::string &text, yr_detail detail = YR_DETAIL_NONE)
        : std::runtime_error(text), code(code), detail(detail) {}
    yr_code code;
    yr_detail detail;
};

// "what: the text of errno".
Error SystemError(yr_code code, const std::string &what);

// Checks that an argument of the C interface is not NULL.
template <typename T>
T &Required(T *pointer, const char *name) {
    if (!pointer) throw Error(YR_INVALID, std::string(name) + " is NULL");
    return *pointer;
}

// Sets yr_error() and yr_error_detail(), and returns the code.
yr_code Fail(yr_code code, Bytes text, yr_detail detail = YR_DETAIL_NONE) noexcept;
yr_code Fail(const std::exception &e) noexcept;

// Runs the body of a C function, which returns nothing or a code.
template <typename Body>
yr_code Guard(Body &&body) noexcept {
    try {
        if constexpr (std::is_void_v<decltype(body())>) {
            body();
            return YR_OK;
        } else {
            return body();
        }
    } catch (const std::exception &e) {
        return Fail(e);
    }
}

// Runs a function at the end of the scope.
template <typename F>
class Defer {
public:
    explicit Defer(F f) : f_(std::move(f)) {}
    Defer(const Defer &) = delete;
    ~Defer() { f_(); }

private:
    F f_;
};

// Releases a lock until the end of the scope.
class Unlocked {
public:
    explicit Unlocked(Lock &lock) : lock_(lock) { lock_.unlock(); }
    Unlocked(const Unlocked &) = delete;
    ~Unlocked() { lock_.lock(); }

private:
    Lock &lock_;
};

// Owns a file descriptor.
class Fd {
public:
    explicit Fd(int fd = -1) : fd_(fd) {}
    Fd(Fd &&other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    Fd &operator=(Fd other) noexcept {
        std::swap(fd_, other.fd_);
        return *this;
    }
    ~Fd() {
        if (fd_ >= 0) close(fd_);
    }
    int get() const { return fd_; }
    explicit operator bool() const { return fd_ >= 0; }

private:
    int fd_;
};

// memfd_create, which glibc has only from 2.27 on. The descriptor is closed on exec.
Fd MemoryFile(const char *name);

// Zeroes a secret, even if it is never read again: explicit_bzero, which glibc has only from 2.25 on.
inline void Wipe(volatile char *secret, size_t size) {
    while (size > 0) secret[--size] = 0;
}

// What yr_view::hold points to. Release is called without the session's lock.
struct Hold {
    virtual void Release() noexcept { delete this; }
    virtual ~Hold() = default;
};

// A view of bytes without an envelope, and one of a copy of them.
inline yr_view PlainView(Bytes bytes, Hold *hold) {
    return {bytes.data(), bytes.size(), YR_KIND_NONE, 0, {bytes.data(), bytes.size()}, hold};
}
yr_view CopiedView(Bytes bytes);

std::string Env(const char *name);
std::string RandomBytes(size_t count);
std::string Hex(Bytes bytes);

}  // namespace yr::core
