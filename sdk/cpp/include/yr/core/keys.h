/* Keys: names that all sessions of a tenant bind to bytes. They outlive sessions and a crash of the daemon.
 *
 * A key has 1 to 1024 letters, digits and .-_!@#%^*()+=:;~/& and a value at least one byte.
 *
 * A call takes any number of keys, each of which succeeds or fails by itself. It returns YR_OK if all succeed, else
 * the code of the first that failed. Unlike elsewhere its output arrays, of `count` entries, are always written;
 * `codes` may be NULL. A timeout is the time that the cluster may take; a restart of the daemon may add 7 s to it.
 * YR_FOREVER, here and in streams.h, is 49 days. */
#ifndef YR_CORE_KEYS_H
#define YR_CORE_KEYS_H

#include "yr/core/types.h"

enum { YR_KEY_EXISTS = 4206, YR_NO_KEY = 4299, YR_OUT_OF_RANGE = 420012, YR_SEALED = 422000 };

/* Only unreachable nodes have a key or its value; try again. A batch returns it in preference to YR_NO_KEY. */
enum { YR_UNAVAILABLE = 421002 };

/* A replicated key may be lost with its nodes. A batch returns it in preference to other codes. */
enum { YR_KEY_LOST = 422900 };

/* Write modes: whether a value also goes to the second level, and whether it may be evicted. */
enum { YR_MEMORY_ONLY, YR_WRITE_THROUGH, YR_WRITE_BACK, YR_MEMORY_EVICT, YR_WRITE_BACK_EVICT };

/* The write modes that are promises (docs/datasystem.md). They fail with 9012 on a node before 0.5. */
enum { YR_REPLICATED = 5, YR_DURABLE, YR_CACHE };

/* A flag of write_mode, for one write: values above 4 KiB are stored on a second node too, or the write fails. */
enum { YR_SECOND_HOLDER = 0x80 };

/* A flag of write_mode, for an increment or a compare-and-set: the mode is only for a new key. */
enum { YR_MODE_IS_DEFAULT = 0x40 };

/* A key keeps its write_mode, pram and disk until it is deleted: a write with other values is YR_INVALID.
 * YR_MEMORY_ONLY is the default, and a write with it takes the mode of an existing key. */
typedef struct yr_key_options {
    uint32_t ttl_s; /* 0: it never expires */
    uint8_t write_mode;
    uint8_t pram;     /* other nodes may see the old value for a moment after the write has returned */
    uint8_t disk;     /* cache type DISK */
    uint8_t only_new; /* a key that exists keeps its value: YR_KEY_EXISTS */
    uint8_t seal;     /* later writes are YR_SEALED */
} yr_key_options;

/* Memory that the program fills itself. One thread uses it at a time. */
typedef struct yr_draft yr_draft;

typedef struct yr_key_write {
    yr_bytes key;
    yr_bytes value;
    yr_draft *draft;        /* instead of value */
    const yr_bytes *nested; /* keys that live at least as long as this one */
    size_t nnested;
} yr_key_write;

/* A part of a value; size 0 reads to the end. */
typedef struct yr_range {
    uint64_t offset, size;
} yr_range;

YR_C_API yr_code yr_keys_set(yr_session *session, const yr_key_write *writes, size_t count,
                             const yr_key_options *options, int64_t timeout_ms, yr_code *codes);

/* Sets new keys; if one fails, the others are deleted again. Readers may see them meanwhile. */
YR_C_API yr_code yr_keys_set_all(yr_session *session, const yr_key_write *writes, size_t count,
                                 const yr_key_options *options, int64_t timeout_ms);

/* Gives views of values, or of a part of each if `ranges` is not NULL. Waits up to wait_ms for keys that do not exist,
 * which then are YR_NO_KEY. The view of a key that failed is zero. Release the views whatever is returned. */
YR_C_API yr_code yr_keys_get(yr_session *session, const yr_bytes *keys, const yr_range *ranges, size_t count,
                             int64_t wait_ms, yr_view *views, yr_code *codes);

/* Deleting a key that does not exist succeeds. */
YR_C_API yr_code yr_keys_delete(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                                yr_code *codes);

/* Lets keys expire ttl_s seconds from now; 0 changes nothing. */
YR_C_API yr_code yr_keys_expire(yr_session *session, const yr_bytes *keys, size_t count, uint32_t ttl_s,
                                int64_t timeout_ms, yr_code *codes);

/* The bytes of each value; 0, and no failure, for a key that does not exist. */
YR_C_API yr_code yr_keys_sizes(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                               uint64_t *sizes);

/* A session refers to a key, which need not exist yet, once or not at all, and until it ends at the latest. A key that
 * loses its last reference is deleted. */
YR_C_API yr_code yr_keys_refer(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                               yr_code *codes);
YR_C_API yr_code yr_keys_unrefer(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                                 yr_code *codes);
YR_C_API yr_code yr_keys_references(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                                    uint64_t *sessions);

typedef struct yr_key_facts {
    uint64_t size;
    yr_key_options options; /* write_mode, pram and seal */
    char node[256];         /* the id of the node that has the bytes */
} yr_key_facts;

YR_C_API yr_code yr_key_stat(yr_session *session, yr_bytes key, int64_t timeout_ms, yr_key_facts *facts);

/* Atomic updates. Of the options, which may be NULL, only write_mode and ttl_s apply. An update is never sent twice:
 * after YR_LOST, YR_CLOSED, YR_TIMEOUT or 9010 it was applied once or not at all.
 *
 * A counter is a decimal int64_t, and a missing key counts as 0. ttl_s applies only if the call creates the counter. */
YR_C_API yr_code yr_key_increment(yr_session *session, yr_bytes key, int64_t amount, const yr_key_options *options,
                                  int64_t timeout_ms, int64_t *sum);
/* Writes `value` only if the key has the value `expected`. Each has up to 4096 bytes. An empty one stands for a key
 * that does not exist, so an empty `value` deletes the key. */
YR_C_API yr_code yr_key_compare_and_set(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                                        const yr_key_options *options, int64_t timeout_ms, int *applied);

/* The same, with the version of the new value, which grows also over a deletion of the key. `version` may be NULL. */
YR_C_API yr_code yr_key_swap(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                             const yr_key_options *options, int64_t timeout_ms, int *applied, uint64_t *version);

/* An attempt at an update. All attempts with one caller and sequence count once together (pkg/wire/PROTOCOL.md). */
typedef struct yr_attempt {
    uint64_t caller;   /* random; 0: the update is never repeated */
    uint64_t sequence; /* grows with each new update of the caller */
    uint64_t age_ms;   /* since the first attempt began: 0 for that one, and at least 1 for a repetition */
} yr_attempt;

YR_C_API yr_code yr_key_increment_once(yr_session *session, yr_bytes key, int64_t amount, const yr_key_options *options,
                                       yr_attempt attempt, int64_t timeout_ms, int64_t *sum);
/* An attempt with a caller fails with 9012 unless yr_keys_repeat_writes is true. */
YR_C_API yr_code yr_key_compare_and_set_once(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                                             const yr_key_options *options, yr_attempt attempt, int64_t timeout_ms,
                                             int *applied);

/* Lets the tenant's replicated keys that were lost until now count as missing. */
YR_C_API yr_code yr_keys_accept_loss(yr_session *session, int64_t timeout_ms);

/* Whether the node knows the promises, versions, callers and accepted losses. */
YR_C_API int yr_keys_have_promises(yr_session *session);
/* Whether the node knows the callers of conditional writes. */
YR_C_API int yr_keys_repeat_writes(yr_session *session);

/* The time until a key expires, or 0 if it never does. */
YR_C_API yr_code yr_key_time_to_live(yr_session *session, yr_bytes key, int64_t timeout_ms, int64_t *milliseconds);

/* The keys that begin with a prefix, sorted, each followed by a zero byte. The timeout applies to each page. */
YR_C_API yr_code yr_keys_list(yr_session *session, yr_bytes prefix, int64_t timeout_ms, yr_view *names);

/* Withdraws the value that this node wrote. */
YR_C_API yr_code yr_key_invalidate(yr_session *session, yr_bytes key, int64_t timeout_ms);

/* An advisory readers-writer lock on a key, granted in request order; YR_INTERNAL on timeout. `owner` tells the
 * holders in one session apart. The lock ends with the session or the daemon. */
YR_C_API yr_code yr_key_latch(yr_session *session, yr_bytes key, uint64_t owner, int write, int64_t timeout_ms);
YR_C_API yr_code yr_key_unlatch(yr_session *session, yr_bytes key, uint64_t owner, int write, int64_t timeout_ms);

/* A draft of 1 MiB and more lies in shared memory, and its first yr_keys_set copies nothing. A key gets the bytes as
 * they are then: later writes change the draft alone. What was never written is unspecified. */
YR_C_API yr_code yr_draft_new(yr_session *session, size_t size, yr_draft **draft);
YR_C_API yr_code yr_draft_write(yr_draft *draft, size_t offset, yr_bytes bytes);
/* Returns the memory in which the caller writes the first `size` bytes itself, before anything else is done with the
 * draft. */
YR_C_API yr_code yr_draft_room(yr_draft *draft, size_t size, void **target);
/* The address is valid until yr_draft_free, which may follow yr_free. */
YR_C_API yr_code yr_draft_data(yr_draft *draft, void **data);
YR_C_API void yr_draft_free(yr_draft *draft);

#endif
