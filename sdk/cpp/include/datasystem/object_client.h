// Objects: the same keys as KVClient's, with seals, references and nesting.
#pragma once

#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "datasystem/context/context.h"
#include "datasystem/object/buffer.h"
#include "datasystem/utils/connection.h"
#include "datasystem/utils/optional.h"
#include "datasystem/utils/status.h"

namespace datasystem {

struct CreateParam {
    ConsistencyType consistencyType = ConsistencyType::PRAM;
    CacheType cacheType = CacheType::MEMORY;
};

struct ObjMetaInfo {
    uint64_t objSize = 0;
    std::vector<std::string> locations{};  ///< ids of nodes
};

/// Threads, keys and batches are as with KVClient.
class ObjectClient {
public:
    explicit ObjectClient(const ConnectOptions &connectOptions = {});

    Status Init();
    /// Also releases this client's references.
    Status ShutDown();
    Status HealthCheck();

    /// Memory for an object, which nobody can get before it is published.
    Status Create(const std::string &objectKey, uint64_t size, const CreateParam &param,
                  std::shared_ptr<Buffer> &buffer);
    Status Put(const std::string &objectKey, const uint8_t *data, uint64_t size, const CreateParam &param,
               const std::unordered_set<std::string> &nestedObjectKeys = {});
    /// Waits up to subTimeoutMs for missing objects, which then give an empty entry; K_NOT_FOUND if all are missing.
    Status Get(const std::vector<std::string> &objectKeys, int32_t subTimeoutMs,
               std::vector<Optional<Buffer>> &buffers);
    /// Of up to 64 objects; a missing one has size 0.
    Status GetObjMetaInfo(const std::string &tenantId, const std::vector<std::string> &objectKeys,
                          std::vector<ObjMetaInfo> &objMetas);

    /// Keeps objects, which need not exist yet, until as many GDecreaseRef or the end of this client. An object that
    /// loses its last reference is deleted. A remoteClientId counts as a client of its own, and only once per object.
    Status GIncreaseRef(const std::vector<std::string> &objectKeys, std::vector<std::string> &failedObjectKeys,
                        const std::string &remoteClientId = "");
    Status GDecreaseRef(const std::vector<std::string> &objectKeys, std::vector<std::string> &failedObjectKeys,
                        const std::string &remoteClientId = "");
    /// Releases all references that this client took for remoteClientId.
    Status ReleaseGRefs(const std::string &remoteClientId);
    /// How many clients refer to an object; -1 if that is unknown.
    int QueryGlobalRefNum(const std::string &objectKey);

    /// The prefix itself, or without one a random UUID.
    Status GenerateKey(const std::string &prefix, std::string &key);
    Status GenerateObjectKey(const std::string &prefix, std::string &key);
    /// The inverse of GenerateKey.
    Status GetPrefix(const std::string &key, std::string &prefix);

    Status UpdateToken(SensitiveValue token);
    Status UpdateAkSk(const std::string accessKey, SensitiveValue secretKey);

private:
    std::shared_ptr<detail::Client> client_;
};

}  // namespace datasystem
