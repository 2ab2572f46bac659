// Access to the cluster's keys: YR::KV().Set("greeting", "hello").
#pragma once

#include <cstddef>

#include "yr/api/check_initialized.h"
#include "yr/api/kv_manager.h"

namespace YR {

/// Throws code 4001 before Init.
inline KVManager &KV() {
    CheckInitialized();
    return KVManager::Singleton();
}

/// Sets the key "tag-index-src-dst".
void WriteBytes(void *data, size_t size, int tag, int index, int src, int dst);

/// Waits up to 300 s for the key of WriteBytes, and copies at most size bytes of it.
void ReadBytes(void *data, size_t size, int tag, int index, int src, int dst);

}  // namespace YR
