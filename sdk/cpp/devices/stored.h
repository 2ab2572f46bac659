// Transfers through the node's memory: the blobs of a key as one ordinary value.
//
// The value begins with numbers of 64 bits: how many blobs there are, where each begins, and where the last ends. The
// first blob begins at the next multiple of 64, and the others follow without gaps.
#pragma once

#include "devices/batch.h"
#include "devices/holdings.h"

namespace yr::devices {

// As yr_devices_store and yr_devices_load.
void Store(yr_session *session, const Batch &batch, yr_key_options options, int64_t timeout_ms, Outcomes &outcomes);
void Load(yr_session *session, const Batch &batch, bool plain, int64_t wait_ms, Outcomes &outcomes);

// The sizes of each key's blobs; none for a key that failed.
std::vector<std::vector<uint64_t>> StoredSizes(yr_session *session, const std::vector<std::string> &keys,
                                               Outcomes &outcomes);

}  // namespace yr::devices
