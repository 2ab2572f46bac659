// Device objects by key. docs/llm-cache.md has the rules.
#pragma once

#include <future>

#include "datasystem/hetero/device_common.h"
#include "datasystem/hetero/future.h"
#include "datasystem/kv_client.h"

namespace datasystem {

/// Any number of threads may share a client. A call takes up to 10 000 keys, all on one device, and is OK if it
/// succeeds for one of them. ShutDown withdraws the client's objects.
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
    Status GenerateKey(const std::string &prefix, std::string &key) { return host_.GenerateKey(prefix, key); }

    // Through the node's memory.

    /// Copies blobs into values. A key that exists keeps its value; `written` gets the others. OK only if none failed.
    Status MSetD2H(const Keys &keys, const Blobs &blobs, const SetParam &param = {});
    Status MSetD2H(const Keys &keys, const Blobs &blobs, const SetParam &param, Keys *written);
    /// Copies such values into blobs of the same sizes. Waits up to subTimeoutMs for missing keys.
    Status MGetH2D(const Keys &keys, const Blobs &blobs, Keys &failedKeys, int32_t subTimeoutMs);
    /// The memory must stay valid until the result is ready. The last copy of the future waits for the result in its
    /// destructor.
    std::shared_future<AsyncResult> AsyncMSetD2H(const Keys &keys, const Blobs &blobs, const SetParam &param = {});
    std::shared_future<AsyncResult> AsyncMGetH2D(const Keys &keys, const Blobs &blobs, uint64_t subTimeoutMs);
    Status Delete(const Keys &keys, Keys &failedKeys) { return host_.Del(keys, failedKeys); }
    Status Exist(const Keys &keys, std::vector<bool> &exists) { return host_.Exist(keys, exists); }
    /// Checks that this is memory of the current device. No transfer needs more.
    Status PreRegisterDeviceMemory(const std::vector<void *> &pointers, const std::vector<uint64_t> &sizes);

    // From device to device.

    /// Offers blobs without copying them. They must stay as they are until the key is deleted. OK even if all keys
    /// fail.
    Status DevMSet(const Keys &keys, const Blobs &blobs, Keys &failedKeys);
    /// Waits at least 60 s for missing keys. Blobs that got a whole object serve later readers, so they too must stay
    /// as they are until DevLocalDelete or DevDelete.
    Status DevMGet(const Keys &keys, Blobs &blobs, Keys &failedKeys, int32_t subTimeoutMs = 0);
    /// When it is OK, no process reads the memory of these keys any more.
    Status DevDelete(const Keys &keys, Keys &failedKeys);
    std::shared_future<AsyncResult> AsyncDevDelete(const Keys &keys);
    /// The same for this client's memory alone. K_TRY_AGAIN if others still read it after the request timeout.
    Status DevLocalDelete(const Keys &keys, Keys &failedKeys);
    /// One subscriber receives each key, which is then gone. There is a future for each.
    Status DevPublish(const Keys &keys, const Blobs &blobs, std::vector<Future> &futures);
    Status DevSubscribe(const Keys &keys, const Blobs &blobs, std::vector<Future> &futures);

    /// The sizes of each key's blobs; none for a key that failed.
    Status GetMetaInfo(const Keys &keys, bool isDevKey, std::vector<MetaInfo> &infos, Keys &failedKeys);

private:
    KVClient host_;
};

}  // namespace datasystem
