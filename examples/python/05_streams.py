"""Streams: one program sends, others receive, whenever they like.

    python 05_streams.py

A stream is there from its first producer or consumer on. Every subscription gets every
element, in the order in which they were sent; what a consumer acknowledges makes room.
"""

from __future__ import annotations

import yr


@yr.invoke
def add_up(stream: str, expected: int) -> int:
    """Runs in another process, and reads what this one sends."""
    consumer = yr.create_stream_consumer(stream, yr.SubscriptionConfig("totals"))
    total = received = 0
    while received < expected:
        for element in consumer.receive(1000):
            total += int(element.data)
            received += 1
            consumer.ack(element.id)
    consumer.close()
    return total


def main() -> None:
    yr.init(edition="0.6")
    config = yr.ProducerConfig(
        delay_flush_time=5, page_size=1024 * 1024, max_stream_size=1024 * 1024 * 1024, auto_clean_up=True
    )
    producer = yr.create_stream_producer("numbers", config)
    consumer = yr.create_stream_consumer("numbers", yr.SubscriptionConfig("here"))

    producer.send(b"7")
    elements = consumer.receive(1000, 1)  # wait up to 1000 ms for one element
    print("received", elements[0].data, "as element", elements[0].id)
    consumer.ack(elements[0].id)

    total = add_up.invoke("numbers", 10_000)
    while yr.query_global_consumers_num("numbers") < 2:
        consumer.receive(10, 1)  # a subscription gets what is sent from its beginning on
    for n in range(10_000):
        producer.send(b"%d" % n)
    print("sum in another process:", yr.get(total))

    producer.close()
    consumer.close()
    yr.finalize()


if __name__ == "__main__":
    main()
