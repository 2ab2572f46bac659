// Where YR::KV keeps its keys: in the cluster, or in local mode in this process.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "yr/api/buffer.h"
#include "yr/api/exception.h"
#include "yr/core/keys.h"

namespace YR::internal {

using Keys = std::vector<std::string>;
using Buffers = std::vector<std::shared_ptr<Buffer>>;

class KeyStore {
public:
    // A batch of several writes creates new keys, and succeeds or fails as a whole.
    virtual void Set(const yr_key_write *writes, size_t count, const yr_key_options &options) = 0;
    // Null for a key that is still missing after waitMs, or ends before its range begins.
    virtual Buffers Get(const Keys &keys, const yr_range *ranges, int64_t waitMs) = 0;
    // Returns the keys that failed; throws if all did.
    virtual Keys Delete(const Keys &keys) = 0;
    virtual std::vector<bool> Exist(const Keys &keys) = 0;

protected:
    ~KeyStore() = default;
};

KeyStore &ClusterKeys();
KeyStore &LocalKeys();

// Throws if a key or stream operation of the core has failed.
void CheckStore(yr_code code, const char *prefix = "");
// Throws unless it is made of the characters of a key.
void CheckTraceId(const std::string &traceId);

inline yr_bytes AsBytes(const std::string &text) { return {text.data(), text.size()}; }

}  // namespace YR::internal
