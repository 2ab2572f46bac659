// Objects in the memory of accelerators: the Dev calls of datasystem::HeteroClient, for functions and drivers.
// They throw HeteroException: 1001 for bad arguments, else 4299.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "yr/api/future.h"
#include "yr/api/hetero_exception.h"

namespace YR {

class HeteroManager {
public:
    static void DevDelete(const std::vector<std::string> &ids, std::vector<std::string> &failed);
    static void DevLocalDelete(const std::vector<std::string> &ids, std::vector<std::string> &failed);
    static void DevSubscribe(const std::vector<std::string> &keys, const std::vector<DeviceBlobList> &blobs,
                             std::vector<std::shared_ptr<Future>> &futures);
    static void DevPublish(const std::vector<std::string> &keys, const std::vector<DeviceBlobList> &blobs,
                           std::vector<std::shared_ptr<Future>> &futures);
    static void DevMSet(const std::vector<std::string> &keys, const std::vector<DeviceBlobList> &blobs,
                        std::vector<std::string> &failedKeys);
    static void DevMGet(const std::vector<std::string> &keys, const std::vector<DeviceBlobList> &blobs,
                        std::vector<std::string> &failedKeys, int32_t timeoutSec);
};

}  // namespace YR
