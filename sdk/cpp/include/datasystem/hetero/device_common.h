// The argument and result types of HeteroClient.
#pragma once

#include <string>
#include <vector>

#include "datasystem/utils/device_blob.h"
#include "datasystem/utils/status.h"

namespace datasystem {

enum class LifetimeType : int { REFERENCE = 0, MOVE = 1 };
enum ServerState { NORMAL = 0, REBOOT = 1 };

struct Tensor {
    uint64_t ptr;
    uint32_t elemSize;
    std::vector<uint64_t> shape;
};

struct AsyncResult {
    Status status;
    std::vector<std::string> failedList;
};

struct MetaInfo {
    std::vector<uint64_t> blobSizeList;
};

}  // namespace datasystem
