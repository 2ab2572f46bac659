#include "yr/api/hetero_manager.h"
#include "yr/api/runtime_manager.h"
#include "yr/core/types.h"

namespace YR {
namespace {

using DeviceKeys = std::vector<std::string>;
using DeviceBlobs = std::vector<DeviceBlobList>;
using Transfers = std::vector<std::shared_ptr<Future>>;

[[noreturn]] void NoDevice(const std::string &operation, const DeviceKeys &keys, size_t blobLists, int timeoutSec = 1) {
    CheckInitialized();
    if (internal::IsLocalMode())
        throw HeteroException::IncorrectFunctionUsageException(operation + " is not supported in local mode");
    if (keys.size() != blobLists)
        throw HeteroException::InvalidParamException(operation + " needs one list of blobs for each key");
    if (timeoutSec <= 0) throw HeteroException::InvalidParamException(operation + " needs a timeout above 0");
    throw HeteroException(
        ERR_DATASYSTEM_FAILED, DATASYSTEM_,
        operation + ": yr keeps nothing in the memory of NPUs; copy it to the host, and use Put or KV", keys);
}

}  // namespace

HeteroException HeteroException::InvalidParamException(const std::string &msg) { return {YR_INVALID, RUNTIME_, msg}; }

HeteroException HeteroException::IncorrectFunctionUsageException(const std::string &msg) {
    return {YR_MISUSE, RUNTIME_, msg};
}

void HeteroManager::DevDelete(const DeviceKeys &ids, DeviceKeys &) { NoDevice("DevDelete", ids, ids.size()); }

void HeteroManager::DevLocalDelete(const DeviceKeys &ids, DeviceKeys &) { NoDevice("DevLocalDelete", ids, ids.size()); }

void HeteroManager::DevSubscribe(const DeviceKeys &keys, const DeviceBlobs &blobs, Transfers &) {
    NoDevice("DevSubscribe", keys, blobs.size());
}

void HeteroManager::DevPublish(const DeviceKeys &keys, const DeviceBlobs &blobs, Transfers &) {
    NoDevice("DevPublish", keys, blobs.size());
}

void HeteroManager::DevMSet(const DeviceKeys &keys, const DeviceBlobs &blobs, DeviceKeys &) {
    NoDevice("DevMSet", keys, blobs.size());
}

void HeteroManager::DevMGet(const DeviceKeys &keys, const DeviceBlobs &blobs, DeviceKeys &, int32_t timeoutSec) {
    NoDevice("DevMGet", keys, blobs.size(), timeoutSec);
}

}  // namespace YR
