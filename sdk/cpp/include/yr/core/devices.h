/* Device objects: keys whose bytes lie in the memory of accelerators. In libyr-devices.so; docs/llm-cache.md has the
 * rules.
 *
 * The environment variable YR_DEVICE chooses the driver, which is loaded at the first call: "cuda", "ascend" or "host".
 * Without it, that is the one which the process has loaded, or else can load.
 *
 * A call takes 1 to 10 000 keys, each of which succeeds or fails by itself. It returns YR_OK if all succeed, else the
 * code of the first that failed. `codes` has `count` entries; they are all 0 if the call failed as a whole. */
#ifndef YR_CORE_DEVICES_H
#define YR_CORE_DEVICES_H

#include "yr/core/keys.h"

enum {
    YR_NO_DEVICE = 420005, /* no driver, or not the device that was named */
    YR_BUSY = 420019,      /* others still read the memory */
    YR_ACL_ERROR = 425000,
    YR_UNDER_WAY = 425002, /* the transfer has not ended yet */
    YR_CUDA_ERROR = 425003
};

/* One holder of device objects. Closing it withdraws its objects. */
typedef struct yr_devices yr_devices;

/* The transfers of one yr_devices_publish or yr_devices_subscribe. */
typedef struct yr_transfers yr_transfers;

/* Keys, and for each one or more blobs of at least one byte; a million blobs at most. */
typedef struct yr_device_batch {
    size_t count;
    const char *const *keys;
    const uint64_t *nblobs;    /* of each key */
    const uint64_t *addresses; /* of all blobs, key after key */
    const uint64_t *sizes;
    const uint64_t *offsets; /* of each key: where reading begins in every stored blob; may be NULL */
    int32_t device;          /* -1: the calling thread's */
} yr_device_batch;

/* "cuda", "ascend" or "host". */
YR_C_API yr_code yr_device_driver(const char **name);
YR_C_API yr_code yr_device_current(int32_t *device);
/* Checks that these ranges are memory of the device. */
YR_C_API yr_code yr_device_check(int32_t device, const uint64_t *addresses, const uint64_t *sizes, size_t count);

/* timeout_ms bounds each request to the cluster, and the time for which a transfer may stall. */
YR_C_API yr_code yr_devices_open(yr_session *session, int64_t timeout_ms, yr_devices **devices);
/* Ends all transfers. No thread may use it any more; when it returns, nothing touches the program's memory. */
YR_C_API void yr_devices_free(yr_devices *devices);

/* Through the node's memory. */

/* Copies blobs into the value of each key. An existing key keeps its value: YR_KEY_EXISTS. */
YR_C_API yr_code yr_devices_store(yr_devices *devices, const yr_device_batch *batch, const yr_key_options *options,
                                  yr_code *codes);
/* Copies such values into blobs of the same sizes, waiting up to wait_ms for missing keys. With `plain` the values
 * are those of yr_keys_set, each of which fills one blob. */
YR_C_API yr_code yr_devices_load(yr_devices *devices, const yr_device_batch *batch, int plain, int64_t wait_ms,
                                 yr_code *codes);

/* From device to device. Memory that was offered or received must stay as it is until its key is deleted. */

YR_C_API yr_code yr_devices_offer(yr_devices *devices, const yr_device_batch *batch, yr_code *codes);
/* Waits for missing keys up to wait_ms, but at least $YR_DEVICE_WAIT_MS (60 000). */
YR_C_API yr_code yr_devices_get(yr_devices *devices, const yr_device_batch *batch, int64_t wait_ms, yr_code *codes);
/* Removes all locations of keys, or with `own` those of this holder. A key that has none succeeds. */
YR_C_API yr_code yr_devices_delete(yr_devices *devices, const char *const *keys, size_t count, int own, yr_code *codes);

/* One subscriber takes each key, which is then gone. A subscriber waits for $YR_DEVICE_WAIT_MS. */
YR_C_API yr_code yr_devices_publish(yr_devices *devices, const yr_device_batch *batch, yr_transfers **transfers);
YR_C_API yr_code yr_devices_subscribe(yr_devices *devices, const yr_device_batch *batch, yr_transfers **transfers);
/* The outcome for the key at `index`, or YR_UNDER_WAY. May follow yr_devices_free. */
YR_C_API yr_code yr_transfers_wait(yr_transfers *transfers, size_t index, int64_t timeout_ms);
/* The transfers go on. */
YR_C_API void yr_transfers_free(yr_transfers *transfers);

/* For each key, as uint64_t: how many blobs it has, 0 if it failed, and their sizes. `stored` selects the values of
 * yr_devices_store. Release the view whatever is returned. */
YR_C_API yr_code yr_devices_describe(yr_devices *devices, const char *const *keys, size_t count, int stored,
                                     yr_view *sizes, yr_code *codes);

/* By address: a holder takes a name and registers memory, which other holders of its tenant may then read. */

YR_C_API yr_code yr_devices_name(yr_devices *devices, const char *name);
YR_C_API yr_code yr_devices_register(yr_devices *devices, int32_t device, const uint64_t *addresses,
                                     const uint64_t *sizes, size_t count);
YR_C_API yr_code yr_devices_unregister(yr_devices *devices, const uint64_t *addresses, size_t count);
/* YR_UNAUTHORIZED for a range that does not lie in one registered range. */
YR_C_API yr_code yr_devices_read(yr_devices *devices, const char *name, int32_t device, const uint64_t *to,
                                 const uint64_t *from, const uint64_t *sizes, size_t count);

#endif
