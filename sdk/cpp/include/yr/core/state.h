/* The saved state of an instance: bytes on the disks of the masters, which outlive its process and its node, and end
 * with the instance. `instance` is its id, as yr_info(session, "instance", 0) gives it. */
#ifndef YR_CORE_STATE_H
#define YR_CORE_STATE_H

#include "yr/core/types.h"

#define YR_MAX_STATE (64ULL << 30)

/* Replaces the state as a whole; after a failure it is the old or the new one. YR_INVALID above YR_MAX_STATE bytes. */
YR_C_API yr_code yr_state_save(yr_session *session, const char *instance, const void *data, size_t size,
                               int64_t timeout_ms);

/* Gives the state that was saved last. If there is none, the view is zero: its `data` is NULL. */
YR_C_API yr_code yr_state_load(yr_session *session, const char *instance, int64_t timeout_ms, yr_view *state);

#endif
