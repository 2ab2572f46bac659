/* Waiting for many objects and generators with one thread, for languages with futures or lightweight threads.
 *
 * Unlike with yr_when_ready, the SDK owns that thread, a watch can be removed, and a worker counts as waiting while it
 * has watches. The SDK chooses a different token for each watch. */
#ifndef YR_CORE_WATCHES_H
#define YR_CORE_WATCHES_H

#include "yr/core/objects.h"

enum { YR_WATCH_ITEMS = 4 }; /* `id` is a generator, which is ready when yr_items_next would not wait */

/* Gives the present state, as yr_wait does, and begins a watch if that is YR_PENDING. Does not wait. `flags` may have
 * YR_WAIT_FETCH or YR_WATCH_ITEMS. */
YR_C_API yr_code yr_watch(yr_session *session, const yr_id *id, uint32_t flags, uint64_t token, uint8_t *state);

/* Removes a watch, unless it has ended. */
YR_C_API void yr_unwatch(yr_session *session, uint64_t token);

/* Waits until a watch ends, with YR_READY or YR_FAILED. It fails when the session ends. */
YR_C_API yr_code yr_watch_next(yr_session *session, uint64_t *token, uint8_t *state);

#endif
