/* Values of every kind ("Serialised values" of pkg/wire/PROTOCOL.md), for SDKs that read MessagePack and bytes only.
 *
 * Python pickles what it puts and returns, since it cannot know who will read it. Plain data is read from such a
 * pickle here; nothing in it is ever run. These functions need no session, and any thread may call them.
 * `value` and `size` are a whole serialised value, with its header.
 */
#ifndef YR_CORE_PLAIN_H
#define YR_CORE_PLAIN_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* Finds the bytes of a value that is nothing else: raw bytes, a MessagePack bin, or a NumPy array in C order.
 * Returns 1 and where they lie inside `value`, or 0 for any other value. */
int yr_plain_bytes(const void *value, size_t size, const void **bytes, size_t *count);

/* Writes a value as MessagePack: raw bytes as a bin, tuples, sets and NumPy arrays as arrays.
 * Returns 0, or 4003 if it has no such form; `*out` is then a text that says why.
 * Either way `*out` is the caller's to free(). It is NULL only if memory has run out. */
int32_t yr_plain_msgpack(const void *value, size_t size, char **out, size_t *out_size);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif

#endif
