#include "devices/batch.h"

#include <cstring>

namespace yr::devices {

std::vector<std::string> ReadKeys(const char *const *keys, size_t count) {
    static constexpr char kLetters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_!@#%^*()+=:;";
    if (count == 0 || !keys) throw Error(YR_INVALID, "The objectKeys should not be empty.");
    if (count > kMaxKeys) throw Error(YR_INVALID, "The objectKeys size exceed 10000.");
    std::vector<std::string> read;
    for (size_t i = 0; i < count; i++) {
        const std::string &key = read.emplace_back(Of(keys[i]));
        if (key.empty()) throw Error(YR_INVALID, "The objectKey should not be empty.");
        if (key.size() > 1024 || std::strspn(key.c_str(), kLetters) != key.size()) {
            throw Error(YR_INVALID, "key " + std::to_string(i) +
                                        " is invalid: a key has up to 1024 letters, digits and .-_!@#%^*()+=:;");
        }
    }
    return read;
}

std::vector<Range> ReadRanges(int32_t &device, const uint64_t *addresses, const uint64_t *sizes, size_t count) {
    if (count == 0 || count > kMaxBlobs || !addresses || !sizes) {
        throw Error(YR_INVALID, std::to_string(count) + " blobs in one call; give 1 to 1000000");
    }
    std::vector<Range> ranges(count);
    for (size_t i = 0; i < count; i++) {
        if (!addresses[i] || !sizes[i] || (addresses[i] | sizes[i]) >> 62) {
            throw Error(YR_INVALID, "blob " + std::to_string(i) + " needs an address and a size above 0");
        }
        ranges[i] = {addresses[i], sizes[i]};
    }
    if (device < -1) throw Error(YR_INVALID, "a device index is 0 or more, or -1 for the current device");
    if (device == -1 && yr_device_current(&device)) throw Error(YR_NO_DEVICE, yr_error());
    TheDriver().Check(device, ranges);
    return ranges;
}

Batch::Batch(const yr_device_batch *given, Devices allowed)
    : keys(ReadKeys(Required(given, "batch").keys, Required(given, "batch").count)),
      device(given->device),
      offsets(keys.size()) {
    size_t total = 0;
    for (size_t i = 0; i < keys.size(); i++) {
        const uint64_t count = (&Required(given->nblobs, "nblobs"))[i];
        if (count == 0) throw Error(YR_INVALID, About(keys[i]) + "it needs at least one blob");
        total += std::min<uint64_t>(count, kMaxBlobs + 1);
        if (given->offsets) offsets[i] = given->offsets[i];
    }
    if (const int current = allowed == kCurrent ? TheDriver().Current() : -1;
        current >= 0 && device >= 0 && device != current) {
        throw Error(YR_NO_DEVICE, "the blobs are said to lie on device " + std::to_string(device) +
                                      ", and this thread's is " + std::to_string(current) + "; set the device first");
    }
    const std::vector<Range> all = ReadRanges(device, given->addresses, given->sizes, total);
    auto next = all.begin();
    for (size_t i = 0; i < keys.size(); next += given->nblobs[i++]) blobs.emplace_back(next, next + given->nblobs[i]);
}

}  // namespace yr::devices
