#include "api/cluster.h"
#include "devices/lists.h"
#include "yr/api/hetero_manager.h"
#include "yr/api/runtime_manager.h"

namespace YR {
namespace {

using DeviceKeys = std::vector<std::string>;
using DeviceBlobs = std::vector<DeviceBlobList>;
using Transfers = std::vector<std::shared_ptr<Future>>;

HeteroException DeviceFailure(yr_code code, DeviceKeys failed = {}) {
    if (code == YR_INVALID) return {YR_INVALID, RUNTIME_, yr_error(), std::move(failed)};
    return {ERR_DATASYSTEM_FAILED, DATASYSTEM_, yr_error(), std::move(failed)};
}

class Transfer final : public Future {
public:
    Transfer(std::shared_ptr<yr_transfers> transfers, size_t index, std::string key)
        : transfers_(std::move(transfers)), index_(index), key_(std::move(key)) {}

    void Get() override {
        constexpr int64_t kTimeoutMs = 60'000;
        if (yr_code code = yr_transfers_wait(transfers_.get(), index_, kTimeoutMs)) throw DeviceFailure(code, {key_});
    }

private:
    const std::shared_ptr<yr_transfers> transfers_;
    const size_t index_;
    const std::string key_;
};

class DeviceCall {
public:
    DeviceCall(const std::string &operation, const DeviceKeys &keys, const DeviceBlobs *blobs)
        : keys_(keys), lists_(keys) {
        CheckInitialized();
        if (internal::IsLocalMode())
            throw HeteroException::IncorrectFunctionUsageException(operation + " is not supported in local mode");
        if (blobs) {
            for (const DeviceBlobList &list : *blobs) lists_.Add(list.blobs, list.deviceIdx);
            if (!lists_.Fault().empty())
                throw HeteroException::InvalidParamException(operation + ": " + lists_.Fault());
        }
        devices_ = internal::GetRuntime()->Devices();
    }

    void Delete(bool own, DeviceKeys &failed) {
        Conclude(yr_devices_delete(devices_.get(), lists_.keys(), keys_.size(), own, lists_.codes.data()), failed);
    }

    void Offer(DeviceKeys &failed) {
        Conclude(yr_devices_offer(devices_.get(), lists_.batch(), lists_.codes.data()), failed, true);
    }

    void Get(int32_t timeoutSec, DeviceKeys &failed) {
        if (timeoutSec <= 0) throw HeteroException::InvalidParamException("DevMGet needs a timeout above 0");
        Conclude(yr_devices_get(devices_.get(), lists_.batch(), timeoutSec * int64_t{1000}, lists_.codes.data()),
                 failed);
    }

    void Begin(decltype(yr_devices_publish) begin, Transfers &futures) {
        yr_transfers *begun;
        if (yr_code code = begin(devices_.get(), lists_.batch(), &begun)) throw DeviceFailure(code, keys_);
        const std::shared_ptr<yr_transfers> transfers(begun, yr_transfers_free);
        futures.clear();
        for (size_t i = 0; i < keys_.size(); i++) futures.push_back(std::make_shared<Transfer>(transfers, i, keys_[i]));
    }

private:
    // Throws if the call failed as a whole or, unless that is allowed, for every key.
    void Conclude(yr_code code, DeviceKeys &failed, bool allMayFail = false) {
        DeviceKeys listed;
        for (size_t i = 0; i < keys_.size(); i++) {
            if (lists_.codes[i] != YR_OK) listed.push_back(keys_[i]);
        }
        const bool thrown = code != YR_OK && (listed.empty() || (listed.size() == keys_.size() && !allMayFail));
        failed = thrown ? keys_ : listed;
        if (thrown) throw DeviceFailure(code, failed);
    }

    const DeviceKeys &keys_;
    yr::devices::Lists lists_;
    std::shared_ptr<yr_devices> devices_;
};

}  // namespace

HeteroException HeteroException::InvalidParamException(const std::string &msg) { return {YR_INVALID, RUNTIME_, msg}; }

HeteroException HeteroException::IncorrectFunctionUsageException(const std::string &msg) {
    return {YR_MISUSE, RUNTIME_, msg};
}

void HeteroManager::DevDelete(const DeviceKeys &ids, DeviceKeys &failed) {
    DeviceCall("DevDelete", ids, nullptr).Delete(false, failed);
}

void HeteroManager::DevLocalDelete(const DeviceKeys &ids, DeviceKeys &failed) {
    DeviceCall("DevLocalDelete", ids, nullptr).Delete(true, failed);
}

void HeteroManager::DevSubscribe(const DeviceKeys &keys, const DeviceBlobs &blobs, Transfers &futures) {
    DeviceCall("DevSubscribe", keys, &blobs).Begin(yr_devices_subscribe, futures);
}

void HeteroManager::DevPublish(const DeviceKeys &keys, const DeviceBlobs &blobs, Transfers &futures) {
    DeviceCall("DevPublish", keys, &blobs).Begin(yr_devices_publish, futures);
}

void HeteroManager::DevMSet(const DeviceKeys &keys, const DeviceBlobs &blobs, DeviceKeys &failedKeys) {
    DeviceCall("DevMSet", keys, &blobs).Offer(failedKeys);
}

void HeteroManager::DevMGet(const DeviceKeys &keys, const DeviceBlobs &blobs, DeviceKeys &failedKeys,
                            int32_t timeoutSec) {
    DeviceCall("DevMGet", keys, &blobs).Get(timeoutSec, failedKeys);
}

}  // namespace YR
