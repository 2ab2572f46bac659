/* Calling generators, of any language. Each item is an object, and arrives while the generator still runs. */
#ifndef YR_CORE_ITEMS_H
#define YR_CORE_ITEMS_H

#include "yr/core/calls.h"

/* Starts a call like yr_call, but without `retry`. The generator pauses while `window` items have not been taken; 0
 * means 64 items or 16 MiB. `generator` is no reference, and ends with yr_items_close. */
YR_C_API yr_code yr_items_call(yr_session *session, const yr_invocation *call, uint32_t window, yr_id *generator);

/* Waits for the next item, and hands out a reference to it. `found` is 0 after the last item and after yr_items_close.
 * If the call fails or items are lost, yr_get of the last item gives that error. */
YR_C_API yr_code yr_items_next(yr_session *session, const yr_id *generator, int64_t timeout_ms, yr_id *item,
                               uint8_t *found);

/* Drops the items that were not taken, and stops the generator at its next item. Does not wait; may be called again. */
YR_C_API void yr_items_close(yr_session *session, const yr_id *generator);

#endif
