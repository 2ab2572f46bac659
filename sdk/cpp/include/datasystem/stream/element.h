// One element of a stream.
#pragma once

#include <climits>
#include <cstdint>

namespace datasystem {

/// Bytes to send, or received ones: those are read-only, and valid until acknowledged or their consumer is closed.
struct Element {
    Element(uint8_t *ptr = nullptr, uint64_t size = 0, uint64_t id = ULONG_MAX) : ptr(ptr), size(size), id(id) {}

    uint8_t *ptr;
    uint64_t size;
    uint64_t id;  ///< the position in the stream, from 1; ignored by Send
};

}  // namespace datasystem
