// Device objects by key. yr has no device runtime: calls about names work, the others give K_RUNTIME_ERROR.
#pragma once

#include <future>

#include "datasystem/hetero/device_common.h"
#include "datasystem/hetero/future.h"
#include "datasystem/kv_client.h"

namespace datasystem {

class HeteroClient {
    using Keys = std::vector<std::string>;
    using Blobs = std::vector<DeviceBlobList>;

public:
    explicit HeteroClient(const ConnectOptions &connectOptions = {}) : host_(connectOptions) {}

    Status Init() { return host_.Init(); }
    Status ShutDown() { return host_.ShutDown(); }
    Status HealthCheck(ServerState &state) {
        state = NORMAL;  // a restart of the daemon loses no keys
        return host_.HealthCheck();
    }
    Status Delete(const Keys &keys, Keys &failedKeys) { return host_.Del(keys, failedKeys); }
    Status Exist(const Keys &keys, std::vector<bool> &exists) { return host_.Exist(keys, exists); }
    Status GenerateKey(const std::string &prefix, std::string &key) { return host_.GenerateKey(prefix, key); }

    Status MSetD2H(const Keys &, const Blobs &, const SetParam & = {}) { return detail::NoDevice(); }
    Status MSetD2H(const Keys &, const Blobs &, const SetParam &, Keys *) { return detail::NoDevice(); }
    Status MGetH2D(const Keys &keys, const Blobs &, Keys &failed, int32_t) { return Refuse(keys, failed); }
    Status PreRegisterDeviceMemory(const std::vector<void *> &, const std::vector<uint64_t> &) {
        return detail::NoDevice();
    }
    Status DevPublish(const Keys &, const Blobs &, std::vector<Future> &) { return detail::NoDevice(); }
    Status DevSubscribe(const Keys &, const Blobs &, std::vector<Future> &) { return detail::NoDevice(); }
    Status DevMSet(const Keys &keys, const Blobs &, Keys &failed) { return Refuse(keys, failed); }
    Status DevMGet(const Keys &keys, Blobs &, Keys &failed, int32_t = 0) { return Refuse(keys, failed); }
    Status DevDelete(const Keys &keys, Keys &failed) { return Refuse(keys, failed); }
    Status DevLocalDelete(const Keys &keys, Keys &failed) { return Refuse(keys, failed); }
    Status GetMetaInfo(const Keys &keys, bool, std::vector<MetaInfo> &, Keys &failed) { return Refuse(keys, failed); }
    std::shared_future<AsyncResult> AsyncMSetD2H(const Keys &keys, const Blobs &, const SetParam & = {}) {
        return Refuse(keys);
    }
    std::shared_future<AsyncResult> AsyncMGetH2D(const Keys &keys, const Blobs &, uint64_t) { return Refuse(keys); }
    std::shared_future<AsyncResult> AsyncDevDelete(const Keys &keys) { return Refuse(keys); }

private:
    static Status Refuse(const Keys &keys, Keys &failed) {
        failed = keys;
        return detail::NoDevice();
    }

    static std::shared_future<AsyncResult> Refuse(const Keys &keys) {
        std::promise<AsyncResult> result;
        result.set_value({detail::NoDevice(), keys});
        return result.get_future();
    }

    KVClient host_;
};

}  // namespace datasystem
