#include "core/base.h"

#include <sys/syscall.h>

#include <random>
#include <system_error>

#include "core/blob.h"

namespace yr::core {
namespace {

// A pthread key rather than thread_local: static destructors call the core after the main thread's thread_local
// objects are gone.
pthread_key_t ErrorKey() {
    static const pthread_key_t key = [] {
        pthread_key_t made{};
        pthread_key_create(&made, std::free);
        return made;
    }();
    return key;
}

thread_local yr_detail last_detail;  // has no destructor, so it stays usable

}  // namespace

Time Backoff::Next() {
    const Time now = Clock::now();
    const Clock::duration delay = std::exchange(delay_, std::min(2 * delay_, limit_));
    std::minstd_rand random(now.time_since_epoch().count());
    return now + delay - delay * static_cast<int>(random() % 256) / 1024;
}

Error SystemError(yr_code code, const std::string &what) {
    return {code, what + ": " + std::generic_category().message(errno)};
}

yr_code Fail(yr_code code, Bytes text, yr_detail detail) noexcept {
    last_detail = detail;
    auto *copy = static_cast<char *>(std::malloc(text.size() + 1));
    if (copy) copy[text.copy(copy, text.size())] = '\0';
    std::free(pthread_getspecific(ErrorKey()));
    pthread_setspecific(ErrorKey(), copy);
    return code;
}

yr_code Fail(const std::exception &e) noexcept {
    if (auto *error = dynamic_cast<const Error *>(&e)) return Fail(error->code, e.what(), error->detail);
    if (dynamic_cast<const std::bad_alloc *>(&e)) return Fail(YR_NO_MEMORY, "the process is out of memory");
    return Fail(YR_INTERNAL, e.what());
}

Fd MemoryFile(const char *name) {
    constexpr unsigned kCloseOnExec = 1;
    return Fd(syscall(__NR_memfd_create, name, kCloseOnExec));
}

yr_view CopiedView(Bytes bytes) {
    Blob *blob = Blob::Copy(bytes).release();
    return PlainView(blob->bytes(), blob);
}

std::string Env(const char *name) { return std::string(Of(std::getenv(name))); }

std::string RandomBytes(size_t count) {
    std::string bytes(count, '\0');
    if (syscall(__NR_getrandom, bytes.data(), count, 0) != static_cast<long>(count)) {
        throw SystemError(YR_INTERNAL, "the kernel gives no random bytes");
    }
    return bytes;
}

std::string Hex(Bytes bytes) {
    constexpr char kDigits[] = "0123456789abcdef";
    std::string text;
    for (unsigned char c : bytes) text += {kDigits[c >> 4], kDigits[c & 15]};
    return text;
}

}  // namespace yr::core

yr_detail yr_error_detail(void) { return yr::core::last_detail; }

const char *yr_error(void) {
    const void *text = pthread_getspecific(yr::core::ErrorKey());
    return text ? static_cast<const char *>(text) : "";
}

const char *yr_version(void) { return YR_VERSION; }

void yr_view_release(yr_view *view) {
    if (!view) return;
    if (view->hold) static_cast<yr::core::Hold *>(view->hold)->Release();
    *view = {};
}
