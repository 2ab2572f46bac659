// The arguments of a call, checked.
#pragma once

#include "devices/driver.h"

namespace yr::devices {

constexpr size_t kMaxKeys = 10'000, kMaxBlobs = 1'000'000;

std::vector<std::string> ReadKeys(const char *const *keys, size_t count);
// Checks that they are memory of the device, and replaces -1 by the calling thread's.
std::vector<Range> ReadRanges(int32_t &device, const uint64_t *addresses, const uint64_t *sizes, size_t count);

struct Batch {
    enum Devices { kAny, kCurrent };

    Batch(const yr_device_batch *given, Devices allowed);

    std::vector<std::string> keys;
    int32_t device;
    std::vector<std::vector<Range>> blobs;
    std::vector<uint64_t> offsets;
};

// How errors name a key.
inline std::string About(const std::string &key) { return "device object \"" + key + "\": "; }

}  // namespace yr::devices
