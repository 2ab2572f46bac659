// Keys and their values, in the shared memory of a cluster.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "datasystem/context/context.h"
#include "datasystem/kv/key_lock.h"
#include "datasystem/kv/read_only_buffer.h"
#include "datasystem/object/buffer.h"
#include "datasystem/utils/connection.h"
#include "datasystem/utils/device_blob.h"
#include "datasystem/utils/embedded_config.h"
#include "datasystem/utils/kv_client_config.h"
#include "datasystem/utils/optional.h"
#include "datasystem/utils/status.h"
#include "datasystem/utils/string_view.h"

namespace datasystem {

class KVClient;

namespace detail {
class HealthMonitor;
Client &ClientOf(KVClient &client);
/// For programs that were compiled with the headers of a release without device objects.
Status NoDevice();
}  // namespace detail

/// With NX a key that exists keeps its value, and the write counts as done.
enum class ExistenceOpt : int { NONE = 0, NX = 1 };

struct SetParam {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    uint32_t ttlSecond = 0;  ///< 0: the key never expires
    ExistenceOpt existence = ExistenceOpt::NONE;
    CacheType cacheType = CacheType::MEMORY;
};

struct MSetParam {
    WriteMode writeMode = WriteMode::NONE_L2_CACHE;
    uint32_t ttlSecond = 0;
    ExistenceOpt existence = ExistenceOpt::NONE;
    CacheType cacheType = CacheType::MEMORY;
};

/// A part of a value, in bytes. Size 0 reads to the end.
struct ReadParam {
    std::string key;
    uint64_t offset = 0;
    uint64_t size = 0;
};

/// Repeats an increment so that it counts once in all. After an error the outcome is still unknown; call it again.
using IncrementRetry = std::function<Status(int64_t &sum)>;
/// The same for a conditional write.
using WriteRetry = std::function<Status(bool &applied)>;

/// Any number of threads may share a client. It outlives a restart of the daemon, and a fork.
///
/// A key has 1 to 1024 letters, digits and .-_!@#%^*()+=:; and a value at least one byte. A call takes up to 10 000
/// keys (Exist 100 000, MSet of values any number), and is OK if it succeeds for one of them.
class KVClient {
public:
    explicit KVClient(const ConnectOptions &connectOptions = {});
    KVClient(const KVClient &) = delete;
    KVClient &operator=(const KVClient &) = delete;
    ~KVClient();

    /// Connects. Before it, and after ShutDown, calls give K_NOT_READY.
    Status Init();
    Status Init(const KVClientConfig &config);
    Status ShutDown();

    /// Starts a worker that ends with this process, and connects EmbeddedInstance() to it.
    static Status InitEmbedded(const EmbeddedConfig &config);
    static KVClient &EmbeddedInstance();

    Status Set(const std::string &key, const StringView &val, const SetParam &param = {});
    /// Sets a new key and returns it; "" if that failed.
    std::string Set(const StringView &val, const SetParam &param = {});
    /// Sets each key by itself. A key that is named again keeps its first value, and is listed as failed.
    Status MSet(const std::vector<std::string> &keys, const std::vector<StringView> &vals,
                std::vector<std::string> &outFailedKeys, const MSetParam &param = {});
    /// Withdrawn from the interface: always K_RUNTIME_ERROR.
    Status MSetTx(const std::vector<std::string> &keys, const std::vector<StringView> &vals,
                  const MSetParam &param = {});

    /// Memory to fill and to give to Set or MSet, which publish it without a copy from 1 MiB on.
    Status Create(const std::string &key, uint64_t size, const SetParam &param, std::shared_ptr<Buffer> &buffer);
    /// With NX a key that exists gets a buffer of size 0, which MSet skips.
    Status MCreate(const std::vector<std::string> &keys, const std::vector<uint64_t> &sizes, const SetParam &param,
                   std::vector<std::shared_ptr<Buffer>> &buffers);
    Status Set(const std::shared_ptr<Buffer> &buffer);
    /// OK only if all were set.
    Status MSet(const std::vector<std::shared_ptr<Buffer>> &buffers);

    /// Waits up to subTimeoutMs for missing keys, which then give an empty entry; K_NOT_FOUND if all are missing.
    /// Strings are copies, buffers are not.
    Status Get(const std::string &key, std::string &val, int32_t subTimeoutMs = 0);
    Status Get(const std::string &key, Optional<ReadOnlyBuffer> &buffer, int32_t subTimeoutMs = 0);
    Status Get(const std::string &key, Optional<Buffer> &buffer, int32_t subTimeoutMs = 0);
    Status Get(const std::vector<std::string> &keys, std::vector<std::string> &vals, int32_t subTimeoutMs = 0);
    Status Get(const std::vector<std::string> &keys, std::vector<Optional<Buffer>> &buffers, int32_t subTimeoutMs = 0);
    Status Get(const std::vector<std::string> &keys, std::vector<Optional<ReadOnlyBuffer>> &buffers,
               int32_t subTimeoutMs = 0);
    /// Parts of the values of distinct keys. A part that begins past the end gives an empty entry.
    Status Read(const std::vector<ReadParam> &readParams, std::vector<Optional<ReadOnlyBuffer>> &buffers);
    /// Copies each value into a blob of its size on the current device, and returns when that is done: so the stream
    /// is not used, and no buffer has to be kept.
    Status MGetH2D(const std::vector<std::string> &keys, const std::vector<Blob> &devBlob,
                   std::vector<std::string> &outFailedKeys, void *h2dStream = nullptr,
                   std::vector<Optional<ReadOnlyBuffer>> *readOnlyBuffers = nullptr);

    /// Deleting a key that does not exist succeeds.
    Status Del(const std::string &key);
    Status Del(const std::vector<std::string> &keys, std::vector<std::string> &failedKeys);
    Status Exist(const std::vector<std::string> &keys, std::vector<bool> &exists);
    /// Lets keys expire ttlSeconds from now; 0 changes nothing. Missing keys fail.
    Status Expire(const std::vector<std::string> &keys, uint32_t ttlSeconds, std::vector<std::string> &failedKeys);
    /// 0 for a missing key.
    Status QuerySize(const std::vector<std::string> &keys, std::vector<uint64_t> &outSizes);

    /// Adds to a counter atomically. Its value is a decimal int64_t, and a missing key counts as 0. ttlSecond applies
    /// only if this call creates the key.
    ///
    /// If writeMode is NONE_L2_CACHE, its default, an existing key keeps its mode. From edition 0.5 on, this call and
    /// the conditional writes then create DURABLE keys, and a call without a response is repeated until the request's
    /// timeout, and is applied once.
    ///
    /// After K_RPC_UNAVAILABLE or K_RPC_DEADLINE_EXCEEDED any of them was applied once or not at all. After any other
    /// error nothing was changed.
    Status Increment(const std::string &key, int64_t amount, int64_t &sum, const SetParam &param = {});
    /// The same. It sets `retry` if the outcome is unknown and the node has 0.5 or later, and clears it otherwise.
    Status Increment(const std::string &key, int64_t amount, int64_t &sum, const SetParam &param,
                     IncrementRetry &retry);
    /// Conditional writes of values of 1 to 4096 bytes. If the condition does not hold, the status is OK and `applied`
    /// is false.
    Status SetIfAbsent(const std::string &key, const StringView &val, bool &applied, const SetParam &param = {});
    Status CompareAndSet(const std::string &key, const StringView &expected, const StringView &val, bool &applied,
                         const SetParam &param = {});
    Status CompareAndDelete(const std::string &key, const StringView &expected, bool &applied);
    /// The same. They set `retry` if the outcome is unknown and the node has 0.6 or later, and clear it otherwise.
    Status SetIfAbsent(const std::string &key, const StringView &val, bool &applied, const SetParam &param,
                       WriteRetry &retry);
    Status CompareAndSet(const std::string &key, const StringView &expected, const StringView &val, bool &applied,
                         const SetParam &param, WriteRetry &retry);
    Status CompareAndDelete(const std::string &key, const StringView &expected, bool &applied, WriteRetry &retry);
    /// Waits for a durable lock, which is not reentrant. K_TRY_AGAIN if somebody else still has it at the timeout.
    Status Lock(const std::string &key, KeyLock &lock, const LockParam &param = {});
    /// Lets all of the tenant's replicated keys that were lost until now count as missing.
    Status AcceptLoss();
    /// The time until a key expires, or 0 if it never does. K_NOT_FOUND for a missing key.
    Status TimeToLive(const std::string &key, int64_t &milliseconds);
    /// The tenant's keys that begin with a prefix, sorted.
    Status ListKeys(const std::string &prefix, std::vector<std::string> &keys);

    /// The prefix itself, or without one a random UUID.
    std::string GenerateKey(const std::string &prefixKey = "");
    Status GenerateKey(const std::string &prefixKey, std::string &key);

    /// Credentials for the connections that are opened from now on.
    Status UpdateToken(SensitiveValue token);
    Status UpdateAkSk(const std::string accessKey, SensitiveValue secretKey);
    /// Checks that this is a flat JSON object of strings. Like KVClientConfig it has no effect.
    Status UpdateConfig(const std::string &configJson);

    /// OK if the node responds.
    Status HealthCheck();
    /// Gives the outcome of a HealthCheck to callback every intervalMs, on a thread of its own; nullptr stops that.
    /// The callback must not call this client.
    Status SetWorkerHealthCallback(std::function<void(const Status &)> callback, uint32_t intervalMs = 3000);

private:
    friend detail::Client &detail::ClientOf(KVClient &client);

    std::unique_ptr<detail::Client> client_;
    std::shared_ptr<detail::HealthMonitor> monitor_;
};

}  // namespace datasystem
