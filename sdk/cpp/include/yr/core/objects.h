/* Objects: immutable values that live while anybody refers to them.
 *
 * The session counts its references to each. yr_put, yr_publish and yr_call hand out one; yr_retain adds one. An SDK
 * that decodes a reference from a value retains it before it releases the object, or ends the task, that had it. */
#ifndef YR_CORE_OBJECTS_H
#define YR_CORE_OBJECTS_H

#include "yr/core/types.h"

/* Makes an object. Waits only if more shared memory has to be leased. */
YR_C_API yr_code yr_put(yr_session *session, const yr_value *value, yr_id *id);

/* Count references. Neither waits for the node, and both do nothing once the session is closed. */
YR_C_API void yr_retain(yr_session *session, const yr_id *ids, size_t count);
YR_C_API void yr_release(yr_session *session, const yr_id *ids, size_t count);

/* Waits for an object and gives a view of it. The result of a call that failed gives that call's code and text, each
 * time. YR_TIMEOUT if it is not ready in time, YR_STORE_ERROR if it does not exist. */
YR_C_API yr_code yr_get(yr_session *session, const yr_id *id, int64_t timeout_ms, yr_view *view);

enum { YR_PENDING = 0, YR_READY = 1, YR_FAILED = 2 };

enum {
    YR_WAIT_FETCH = 1,        /* ready means in this node's memory, so that yr_get will not wait */
    YR_WAIT_UNTIL_FAILURE = 2 /* return as soon as one has failed */
};

/* Waits until `least` of the objects are ready or have failed, or the time is over, which is no error. `states` gets
 * YR_PENDING, YR_READY or YR_FAILED for each. To get many objects, wait with YR_WAIT_FETCH and then get each. */
YR_C_API yr_code yr_wait(yr_session *session, const yr_id *ids, size_t count, size_t least, uint32_t flags,
                         int64_t timeout_ms, uint8_t *states);

/* For futures: has `ready` called exactly once, when yr_get would not wait or the session has ended. Callbacks run one
 * after the other on a thread of the session. They may use it, but not close it. */
YR_C_API yr_code yr_when_ready(yr_session *session, const yr_id *id, void (*ready)(void *context), void *context);

/* Shared memory that the program fills itself, to make an object without a copy. */
typedef struct yr_buffer {
    void *data;
    size_t size;
    void *hold; /* private to the core, which reads no other field */
} yr_buffer;

/* Allocates a body of this kind and size. */
YR_C_API yr_code yr_buffer_create(yr_session *session, uint32_t kind, size_t size, yr_buffer *buffer);

/* Makes an object of a buffer, once. From then on it may be read but not written. */
YR_C_API yr_code yr_publish(const yr_buffer *buffer, const yr_id *contains, size_t ncontains, yr_id *id);

/* Ends a buffer, published or not, and zeroes it. */
YR_C_API void yr_buffer_release(yr_buffer *buffer);

#endif
