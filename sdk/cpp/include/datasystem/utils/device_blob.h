// Pieces of an accelerator's memory.
#pragma once

#include <cstdint>
#include <vector>

namespace datasystem {

struct Blob {
    void *pointer = nullptr;
    uint64_t size = 0;
};

struct DeviceBlobList {
    std::vector<Blob> blobs{};
    int32_t deviceIdx = -1;
    int32_t srcOffset = 0;
};

}  // namespace datasystem
