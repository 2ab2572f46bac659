// The types of HeteroManager.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "yr/api/err_type.h"

namespace YR {

/// Memory on a device.
struct Blob {
    void *pointer = nullptr;
    uint64_t size = 0;
};

struct DeviceBlobList {
    std::vector<Blob> blobs;
    int32_t deviceIdx = -1;
};

struct AsyncResult {
    ErrorInfo error;
    std::vector<std::string> failedList;
};

/// A transfer between devices.
class Future {
public:
    virtual ~Future() = default;
    virtual void Get() = 0;
};

}  // namespace YR
