// Large vectors of numbers. Each is an ordinary MessagePack array whose elements have one size, so every SDK reads it.
#include "core/numbers.h"

#include <sys/mman.h>

#include <future>

#include "api/values.h"

namespace YR::internal {
namespace {

constexpr uint8_t kArray16 = 0xdc, kArray32 = 0xdd;
constexpr size_t kHugePage = 2 << 20, kMinPrepared = 16 << 20;

// Page faults would cost more than the copy. Asks for huge pages, and maps them on another thread meanwhile.
std::future<void> PreparePages(void *memory, size_t size) try {
    constexpr int kPopulateWrite = 23;  // MADV_POPULATE_WRITE, from Linux 5.14 on
    if (size < kMinPrepared || !std::align(kHugePage, kHugePage, memory, size)) return {};
    size -= size % kHugePage;
    madvise(memory, size, MADV_HUGEPAGE);
    return std::async(std::launch::async, [=] { madvise(memory, size, kPopulateWrite); });
} catch (const std::system_error &) {
    return {};  // the process may have no more threads
}

}  // namespace

void BorrowNumbers(Output &output, uint8_t tag, const void *numbers, size_t count) {
    output.packed.write(reinterpret_cast<const char *>(&tag), 1);
    output.borrowed = Buffer(numbers, count * yr::core::NumberWidth(tag), nullptr);
    output.raw = true;
}

bool ReadNumbers(Input &input, const NumberSink &sink) {
    const auto *whole = dynamic_cast<ViewInput *>(&input);
    if (!whole || whole->view().kind != YR_KIND_MSGPACK || whole->Size() < MIN_BLOCK_BYTES) return false;
    const auto *bytes = static_cast<const uint8_t *>(whole->view().data);
    if (bytes[0] != kArray16 && bytes[0] != kArray32) return false;
    const size_t head = bytes[0] == kArray16 ? 3 : 5, width = yr::core::NumberWidth(sink.tag);
    size_t count = 0;
    for (size_t i = 1; i < head; ++i) count = count << 8 | bytes[i];
    if (whole->Size() != head + count * (1 + width)) return false;

    const auto preparing = PreparePages(sink.reserve(sink.vector, count), count * width);
    alignas(64) char numbers[8 << 10];  // a vector cannot grow without writing, so they pass through the cache
    for (const char *packed = reinterpret_cast<const char *>(bytes + head); count > 0;) {
        const size_t some = std::min(count, sizeof numbers / width);
        if (!yr::core::UnpackNumbers(sink.tag, packed, some, numbers)) return false;
        sink.append(sink.vector, numbers, some);
        packed += some * (1 + width);
        count -= some;
    }
    return true;
}

}  // namespace YR::internal
