// Reading the objects of LocalModeRuntime.
#pragma once

#include "yr/api/local_mode_runtime.h"

namespace YR::internal {

/// As yr_wait, for local references.
std::vector<uint8_t> AwaitLocal(const std::vector<Ref> &refs, size_t least, uint32_t flags, int64_t timeoutMs);

/// Waits for a local object; throws what its call threw.
std::shared_ptr<void> LocalValue(const Ref &ref);

/// Eight digits.
std::string RandomHex();

}  // namespace YR::internal
