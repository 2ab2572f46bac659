// Converts between arrays of numbers in memory and MessagePack elements that all have the same tag, and so one size.
#pragma once

#include <cstdint>
#include <cstring>

namespace yr::core {

// The bytes of a number with this tag, from float 32 (0xca) to int 64 (0xd3); 0 for other tags and for single bytes.
constexpr size_t NumberWidth(uint8_t tag) { return tag < 0xca || tag > 0xd3 || tag % 4 == 0 ? 0 : 1 << tag % 4; }

inline uint16_t SwapBytes(uint16_t n) { return __builtin_bswap16(n); }
inline uint32_t SwapBytes(uint32_t n) { return __builtin_bswap32(n); }
inline uint64_t SwapBytes(uint64_t n) { return __builtin_bswap64(n); }

// Calls `f` with an unsigned integer of the tag's width.
template <typename F>
auto WithWidth(uint8_t tag, const F &f) {
    return NumberWidth(tag) == 8 ? f(uint64_t{}) : NumberWidth(tag) == 4 ? f(uint32_t{}) : f(uint16_t{});
}

// hot, like UnpackNumbers.
inline void PackNumbers(uint8_t tag, const char *numbers, size_t count, char *packed) {
    WithWidth(tag, [=](auto n) {
        const char head = static_cast<char>(tag), *from = numbers;
        char *to = packed;
#pragma GCC unroll 8
        for (size_t left = count; left > 0; left--, from += sizeof n, to += 1 + sizeof n) {
            std::memcpy(&n, from, sizeof n);
            n = SwapBytes(n);
            *to = head;
            std::memcpy(to + 1, &n, sizeof n);
        }
    });
}

// Returns false if an element has another tag.
inline bool UnpackNumbers(uint8_t tag, const char *packed, size_t count, char *numbers) {
    return WithWidth(tag, [=](auto n) {
        const char head = static_cast<char>(tag), *from = packed;
        char *to = numbers;
#pragma GCC unroll 8
        for (size_t left = count; left > 0; left--, from += 1 + sizeof n, to += sizeof n) {
            if (*from != head) return false;
            std::memcpy(&n, from + 1, sizeof n);
            n = SwapBytes(n);
            std::memcpy(to, &n, sizeof n);
        }
        return true;
    });
}

}  // namespace yr::core
