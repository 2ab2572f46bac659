/* The C interface of yr: what an SDK needs, in any language that can call C. This file has its conventions.
 *
 *   session.h   finding a node, opening and closing     calls.h    functions, instances, groups
 *   objects.h   values, references, waiting             worker.h   running calls
 *   items.h     calling generators                      output.h   what workers print
 *   watches.h   many waits on one thread                local.h    values without a node
 *
 * Errors      A function that can fail returns a yr_code: 0, or a code of docs/errors.md. yr_error() has the text.
 *             Output parameters are written on success only. Nothing throws, and no signal handler is installed.
 * Threads     Every function may be called from any thread, also at the same time.
 * Ownership   Arguments are borrowed until the function returns. Each function documents the lifetime of its results.
 * Text        UTF-8, terminated by NUL. NULL means the same as "".
 * Time        Timeouts are milliseconds. 0 does not block; YR_FOREVER, like any negative number, has no limit.
 * Structures  Zero them first: zero is every field's default.
 */
#ifndef YR_CORE_TYPES_H
#define YR_CORE_TYPES_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
#define YR_C_API extern "C" __attribute__((visibility("default")))
#else
#define YR_C_API extern
#endif

#define YR_FOREVER (-1)
#define YR_ID_SIZE 20

typedef int32_t yr_code;

/* The codes that the core gives itself. Those of the node and of workers pass through. */
enum {
    YR_OK = 0,
    YR_INVALID = 1001,      /* a bad argument or setting */
    YR_NO_INSTANCE = 1003,  /* no instance has this name */
    YR_EXITED = 1007,       /* the instance has ended */
    YR_UNAUTHORIZED = 1014, /* the token is not the cluster's */
    YR_CODE_LOAD = 2001,    /* for yr_task_fail: user code cannot be loaded */
    YR_USER_ERROR = 2002,   /* for yr_task_fail: user code failed */
    YR_LOST = 3002,         /* the node is gone and did not come back */
    YR_INTERNAL = 3003,     /* also the result of a cancelled call */
    YR_UNREACHABLE = 4002,  /* no session could be opened */
    YR_MALFORMED = 4003,    /* data cannot be decoded */
    YR_TIMEOUT = 4005,
    YR_MISUSE = 4006,      /* not in this role */
    YR_NO_MEMORY = 4202,   /* shared memory is full, or the process's own */
    YR_STORE_ERROR = 4299, /* such as an object that does not exist */
    YR_CLOSED = 9000,      /* the session is closed or belongs to the parent process; the worker is to stop */
    YR_INTERRUPTED = 9008  /* see yr_obey_interrupts */
};

/* A connection to a node, and all that the process holds through it. */
typedef struct yr_session yr_session;

/* Names an object, a call or an instance in the whole cluster: a prefix of 9 ASCII characters, then 11 lower-case
 * hexadecimal digits. No NUL follows. */
typedef struct yr_id {
    char text[YR_ID_SIZE];
} yr_id;

typedef struct yr_bytes {
    const void *data;
    size_t size;
} yr_bytes;

/* Sessions, functions and groups are configured by lists of these, so that a new setting changes no structure.
 * Numbers are decimal, switches "true" or "false". A name marked * may repeat; of the others the last one wins. An
 * unknown name is YR_INVALID. */
typedef struct yr_setting {
    const char *name;
    const char *value;
} yr_setting;

/* How the body of a value is encoded. The core does not look into bodies. */
enum {
    YR_KIND_NONE = 0,    /* plain bytes that were stored without an envelope */
    YR_KIND_MSGPACK = 1, /* "Values between languages" in pkg/wire/PROTOCOL.md */
    YR_KIND_PICKLE = 2,  /* only Python reads it */
    YR_KIND_BYTES = 3,   /* Python's memoryview and bytearray are read as this too */
    YR_KIND_VIEW = 4     /* for writing: bytes that Python reads in place, as a memoryview */
};

/* For writing, with two parts: MessagePack's tag for numbers of 2, 4 or 8 bytes, and an array of such numbers in the
 * machine's order. Readers get YR_KIND_MSGPACK: an array whose elements all have that tag. */
enum { YR_KIND_NUMBERS = 0x100 };

/* A value to be written. The core adds the envelope and copies each byte once, into a frame or shared memory. */
typedef struct yr_value {
    uint32_t kind;
    const yr_bytes *parts; /* the body is these, one after the other */
    size_t nparts;
    const yr_bytes *buffers; /* arrays beside the body, which readers find aligned to 64 bytes in shared memory */
    size_t nbuffers;
    const yr_id *contains; /* references in the body: their objects live as long as the value. At most 65535 */
    size_t ncontains;
} yr_value;

/* A value to be read in place. Until yr_view_release the memory stays mapped, also after yr_free, and while the
 * session is open the value is neither freed nor moved to disk. */
typedef struct yr_view {
    const void *data; /* the body */
    size_t size;
    uint32_t kind;
    uint32_t nbuffers;
    yr_bytes whole; /* with its envelope and buffers */
    void *hold;     /* the core's */
} yr_view;

/* The text of the last failure in this thread; valid until the next one. */
YR_C_API const char *yr_error(void);

/* Distinguishes failures that share a code. Older nodes send no detail, and newer nodes may send other numbers. */
typedef uint8_t yr_detail;
enum {
    YR_DETAIL_NONE = 0,
    YR_DETAIL_KILLED = 1,       /* a signal that the node did not send ended the worker */
    YR_DETAIL_EXITED = 2,       /* the worker exited by itself */
    YR_DETAIL_GROUP_ENDED = 3,  /* the instance ended with its group */
    YR_DETAIL_CANCELED = 4,     /* the call was canceled */
    YR_DETAIL_CREATE_FAILED = 5 /* the instance could not be scheduled, started or constructed */
};

/* The detail of the last failure in this thread. */
YR_C_API yr_detail yr_error_detail(void);

/* The version of this library, such as "0.1.0". */
YR_C_API const char *yr_version(void);

/* One of the buffers of a value; empty if there is no such buffer. */
YR_C_API yr_bytes yr_view_buffer(const yr_view *view, uint32_t index);

/* Ends a view and zeroes it. Only `hold` is read, so a binding need keep no more; NULL there does nothing. */
YR_C_API void yr_view_release(yr_view *view);

#endif
