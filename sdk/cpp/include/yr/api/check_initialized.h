// Whether the library is between Init and Finalize.
#pragma once

namespace YR {

bool IsInitialized();

/// Throws 4001 unless IsInitialized().
void CheckInitialized();

}  // namespace YR
