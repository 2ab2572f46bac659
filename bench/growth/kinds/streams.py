"""Closed streams that keep an unread element. Every other one is replicated, and the rest are durable."""

from __future__ import annotations

import random
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

from yr.datasystem.stream_client import StreamClient, SubconfigType

from growth.node import Node

SIZE = 10_000


def connect(node: Node) -> StreamClient:
    """Return a client of the node."""
    client = StreamClient(node.host, 31501)
    client.init()
    return client


def send(client: StreamClient, name: str, replicated: bool) -> None:
    """Open a stream, store an element, and close the stream."""
    producer = client.create_producer(name, retain_for_num_consumers=1, durable=not replicated, replicated=replicated)
    producer.send(name.encode())
    producer.flush()
    producer.close()


def fill(node: Node, count: int) -> None:
    """Create streams."""
    client = connect(node)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda i: send(client, f"chat-{i}", i % 2 == 1), range(count)))


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start creates a stream of each kind, and a call reads an old one of each kind."""
    client = connect(node)

    def start() -> None:
        for replicated in False, True:
            send(client, uuid.uuid4().hex, replicated)

    def call() -> None:
        first = random.randrange(count - 1)
        for name in f"chat-{first}", f"chat-{first + 1}":
            consumer = client.subscribe(name, "reader", SubconfigType.STREAM.value, persistent=True)
            assert bytes(consumer.receive(1, 10_000)[0]) == name.encode()
            consumer.close()

    def page() -> None:
        assert len(node.ask("/yr/v1/streams?limit=50")["items"]) == 50

    return {"start": start, "call": call, "page": page}
