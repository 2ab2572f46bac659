// Converts the lists of the two C++ APIs to a yr_device_batch.
#pragma once

#include <string>
#include <vector>

#include "yr/core/devices.h"

namespace yr::devices {

// Borrows the keys.
class Lists {
public:
    explicit Lists(const std::vector<std::string> &keys) : codes(keys.size()) {
        // A key with a NUL in it must be refused, not cut short.
        for (const std::string &key : keys) keys_.push_back(key.find('\0') == key.npos ? key.c_str() : " ");
    }

    // Adds the blobs of the next key.
    template <typename Blobs>
    void Add(const Blobs &blobs, int32_t device, int64_t offset = 0) {
        for (const auto &blob : blobs) {
            addresses_.push_back(reinterpret_cast<uintptr_t>(blob.pointer));
            sizes_.push_back(blob.size);
        }
        nblobs_.push_back(blobs.size());
        offsets_.push_back(offset);
        if (offset < 0) fault_ = "an offset is below 0";
        if (device != -1 && device_ != -1 && device != device_) fault_ = "the blobs of one call lie on one device";
        if (device != -1) device_ = device;
    }

    // What is wrong with the lists; empty if nothing is.
    std::string Fault() const {
        if (nblobs_.size() == keys_.size()) return fault_;
        return std::to_string(keys_.size()) + " keys with " + std::to_string(nblobs_.size()) +
               " lists of blobs; give as many";
    }

    // For another thread, which has another current device.
    yr_code FixDevice() { return device_ == -1 ? yr_device_current(&device_) : YR_OK; }

    const char *const *keys() const { return keys_.data(); }
    const yr_device_batch *batch() {
        batch_ = {keys_.size(),  keys_.data(),    nblobs_.data(), addresses_.data(),
                  sizes_.data(), offsets_.data(), device_};
        return &batch_;
    }

    std::vector<yr_code> codes;

private:
    std::vector<const char *> keys_;
    std::vector<uint64_t> nblobs_, addresses_, sizes_, offsets_;
    int32_t device_ = -1;
    std::string fault_;
    yr_device_batch batch_{};
};

}  // namespace yr::devices
