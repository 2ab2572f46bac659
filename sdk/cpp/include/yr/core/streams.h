/* Streams (docs/streams.md): named queues, of which every subscription gets every element.
 *
 * One thread uses a producer or consumer at a time, and another gets YR_STREAM_IN_USE; but any may close it, which
 * ends a wait. Both end with the daemon, and are YR_STREAM_CLOSED from then on. They may be freed after yr_free. */
#ifndef YR_CORE_STREAMS_H
#define YR_CORE_STREAMS_H

#include "yr/core/types.h"

enum { YR_STREAM_NODE_LOST = 423005, YR_STREAM_IN_USE = 423006, YR_STREAM_CLOSED = 423009 };

/* Whether a stream admits multiple or single producers and consumers. */
enum { YR_MPMC, YR_MPSC, YR_SPSC };

/* Where the elements are kept: in memory, on the disk of the stream's node, or on the disks of the masters. */
enum { YR_STREAM_MEMORY, YR_STREAM_DURABLE, YR_STREAM_REPLICATED };

/* A larger element is written to shared memory by its producer. */
#define YR_LARGE_ELEMENT (64 << 10)

typedef struct yr_producer yr_producer;
typedef struct yr_consumer yr_consumer;

/* All producers of a stream must use the same options, except for `reserve`. */
typedef struct yr_stream_options {
    uint64_t page_size; /* required: a multiple of 4 KiB, up to 16 MiB */
    uint64_t max_size;  /* required: unacknowledged bytes that it holds; 64 KiB and two pages at least */
    uint64_t reserve;   /* a multiple of page_size */
    uint64_t retain;    /* keep all elements until so many consumers have subscribed, up to 16 */
    uint8_t mode;
    uint8_t clean_up; /* it ends with its last producer and consumer */
    uint8_t encrypt;
    uint8_t durable; /* YR_STREAM_MEMORY, YR_STREAM_DURABLE or YR_STREAM_REPLICATED */
} yr_stream_options;

/* Its bytes are valid until it is acknowledged or its consumer is closed. Ids count from 1. */
typedef struct yr_element {
    const void *data;
    size_t size;
    uint64_t id;
} yr_element;

YR_C_API yr_code yr_producer_open(yr_session *session, yr_bytes stream, const yr_stream_options *options,
                                  yr_producer **producer);

/* Copies an element of at least one byte. It leaves within a millisecond, or when the process calls exit.
 * YR_NO_MEMORY if the stream stays full for timeout_ms. */
YR_C_API yr_code yr_producer_send(yr_producer *producer, yr_bytes element, int64_t timeout_ms);

/* Waits until all that was sent is part of the stream, and on disk if the stream is durable. */
YR_C_API yr_code yr_producer_flush(yr_producer *producer, int64_t timeout_ms);

/* Both send what is left. Close waits for the node, and may be called again. */
YR_C_API yr_code yr_producer_close(yr_producer *producer);
YR_C_API void yr_producer_free(yr_producer *producer);

/* With auto_ack each receive acknowledges the elements of the previous receive. From edition 0.5 on, a subscription
 * of a durable stream is persistent. */
YR_C_API yr_code yr_consumer_open(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                                  yr_consumer **consumer);

/* The same for a subscription that outlives yr_consumer_close, until yr_subscription_delete. */
YR_C_API yr_code yr_consumer_open_persistent(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                                             yr_consumer **consumer);

/* The same for a subscription that ends with yr_consumer_close, unless it is persistent already. */
YR_C_API yr_code yr_consumer_open_transient(yr_session *session, yr_bytes stream, yr_bytes subscription, int auto_ack,
                                            yr_consumer **consumer);

/* Calls `take` once, in this thread, with `count` elements or those that are there after timeout_ms, maybe none.
 * With count 0 it waits for one, and gives all that are there, up to about 32768. */
YR_C_API yr_code yr_consumer_receive(yr_consumer *consumer, uint32_t count, int64_t timeout_ms,
                                     void (*take)(void *context, const yr_element *elements, size_t count),
                                     void *context);

/* Acknowledges this element and all earlier elements. YR_INVALID if it was not received yet. */
YR_C_API yr_code yr_consumer_ack(yr_consumer *consumer, uint64_t id);

/* Keeps the address of an unacknowledged element mapped until `pin` is released, for languages in which a stale read
 * must not crash. The bytes may still change after its acknowledgement. May be called from `take`. */
YR_C_API yr_code yr_consumer_pin(yr_consumer *consumer, uint64_t id, yr_view *pin);

/* The ids of the stream's newest element, and of the last one that this consumer does not need. */
YR_C_API yr_code yr_consumer_progress(yr_consumer *consumer, uint64_t *newest, uint64_t *acked);

/* Close ends a subscription that is not persistent, and warns on standard error if that discards durable elements.
 * It may be called again. Without it, a durable stream keeps the subscription. */
YR_C_API yr_code yr_consumer_close(yr_consumer *consumer);
YR_C_API void yr_consumer_free(yr_consumer *consumer);

/* Deletes a stream that nobody has open. */
YR_C_API yr_code yr_stream_delete(yr_session *session, yr_bytes stream);

/* Deletes a subscription that has no consumer. */
YR_C_API yr_code yr_subscription_delete(yr_session *session, yr_bytes stream, yr_bytes subscription);

/* On how many nodes a stream has producers, and how many consumers it has; 0 if it does not exist. */
YR_C_API yr_code yr_stream_producers(yr_session *session, yr_bytes stream, uint64_t *nodes);
YR_C_API yr_code yr_stream_consumers(yr_session *session, yr_bytes stream, uint64_t *consumers);

#endif
