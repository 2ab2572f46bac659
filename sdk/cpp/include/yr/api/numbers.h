// Large vectors of numbers, which pass between their own memory and shared memory in one step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <vector>

namespace YR {
namespace internal {

class Input;
struct Output;

/// Smaller vectors are packed like any container.
const size_t MIN_BLOCK_BYTES = 64 << 10;

/// MessagePack's tag for numbers of exactly this type; 0 if it is no number of 2, 4 or 8 bytes.
template <typename N>
constexpr uint8_t NumberTag() {
    if (!std::is_arithmetic<N>::value || sizeof(N) < 2 || sizeof(N) > 8) return 0;
    const int family = std::is_floating_point<N>::value ? 0xc8 : std::is_unsigned<N>::value ? 0xcc : 0xd0;
    return static_cast<uint8_t>(family + 1 + sizeof(N) / 4);
}

template <typename T>
struct IsNumbers : std::false_type {};
template <typename N, typename Allocator>
struct IsNumbers<std::vector<N, Allocator>> : std::integral_constant<bool, NumberTag<N>() != 0> {};

/// An empty vector, without its type.
struct NumberSink {
    template <typename N, typename Allocator, typename Vector = std::vector<N, Allocator>>
    explicit NumberSink(std::vector<N, Allocator> &into)
        : tag(NumberTag<N>()),
          vector(&into),
          reserve([](void *to, size_t count) -> void * {
              static_cast<Vector *>(to)->reserve(count);
              return static_cast<Vector *>(to)->data();
          }),
          append([](void *to, const void *numbers, size_t count) {
              const N *first = static_cast<const N *>(numbers);
              static_cast<Vector *>(to)->insert(static_cast<Vector *>(to)->end(), first, first + count);
          }) {}

    uint8_t tag;
    void *vector;
    void *(*reserve)(void *vector, size_t count);  // returns the memory
    void (*append)(void *vector, const void *numbers, size_t count);
};

// These are weak: with an older libyr-api, vectors go element by element.

/// Makes an empty Output stand for these numbers, which must outlive it.
__attribute__((weak)) void BorrowNumbers(Output &output, uint8_t tag, const void *numbers, size_t count);
/// False unless the value is a large array of exactly the sink's type. The vector may be partly filled then.
__attribute__((weak)) bool ReadNumbers(Input &input, const NumberSink &sink);

template <typename N, typename Allocator>
bool GoesAsBlock(const std::vector<N, Allocator> &numbers) {
    return numbers.size() * sizeof(N) >= MIN_BLOCK_BYTES && &BorrowNumbers;
}

}  // namespace internal
}  // namespace YR
