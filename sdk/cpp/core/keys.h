// Key operations, as specified in yr/core/keys.h. Call them without the session's lock.
#pragma once

#include "core/key_frames.h"
#include "core/session.h"

namespace yr::core {

class Keys {
public:
    // With kFlagHidden: the keys that the SDK keeps for the tenant, which no program can name.
    explicit Keys(yr_session *session, uint8_t flags = 0) : session_(session), flags_(flags) {}

    yr_code Set(const yr_key_write *writes, size_t count, const yr_key_options &options, int64_t timeout_ms,
                yr_code *codes) const noexcept;
    yr_code Get(const yr_bytes *keys, const yr_range *ranges, size_t count, int64_t wait_ms, yr_view *views,
                yr_code *codes) const noexcept;
    yr_code Names(KeyVerb verb, uint32_t argument, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                  yr_code *codes, uint64_t *numbers = nullptr) const noexcept;

private:
    yr_session *session_;
    uint8_t flags_;
};

inline yr_bytes Borrow(Bytes bytes) { return {bytes.data(), bytes.size()}; }

}  // namespace yr::core
