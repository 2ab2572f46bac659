"""Streams: named, ordered, in shared memory; every subscription receives every element.

client = StreamClient("127.0.0.1", 31501)
client.init()
producer = client.create_producer("clicks")
consumer = client.subscribe("clicks", "counter", SubconfigType.STREAM.value)
producer.send(b"one click")
for element in consumer.receive(1, 1000):
    print(element.get_id(), bytes(element))
    consumer.ack(element.get_id())
"""

from __future__ import annotations

from enum import Enum
from typing import Any

from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.util import Validator, check

MAX_INT32 = Validator.MAX_INT32
MAX_INT64 = (1 << 63) - 1


class SubconfigType(Enum):
    """How elements are shared among subscriptions. Only ``STREAM`` is supported: each gets them all."""

    STREAM = 0
    ROUND_ROBIN = 1
    KEY_PARTITIONS = 2


class Producer:
    """Adds elements to a stream, in the order of the calls. Use it from one thread at a time."""

    def __init__(self, producer: Any) -> None:
        self._producer = producer

    def send(self, element_bytes: Any, timeout_ms: int | None = None) -> None:
        """Add an element.

        Args:
            element_bytes: anything with a buffer, at least one byte.
            timeout_ms: how long to wait for room when the stream is full. ``None``: not at all, or up
                to a minute for an element of 64 KiB and more.

        Raises:
            RuntimeError: there was no room, the element is empty or too large, or the producer is closed.
        """
        if timeout_ms is None:
            check(self._producer.Send(element_bytes))
            return
        Validator.check_args_types([["timeout_ms", timeout_ms, int]])
        Validator.check_param_range("timeout_ms", timeout_ms, 0, MAX_INT64)
        check(self._producer.Send(element_bytes, timeout_ms))

    def flush(self) -> None:
        """Wait up to a minute until everything sent so far is part of the stream: on disk, if that is durable."""
        check(self._producer.Flush())

    def close(self) -> None:
        """Send what is left and close. A second time does nothing."""
        check(self._producer.Close())


class Consumer:
    """Receives the elements of a stream for one subscription. Use it from one thread at a time."""

    def __init__(self, consumer: Any) -> None:
        self._consumer = consumer

    def receive(self, expect_num: int, timeout_ms: int) -> list[Any]:
        """Return ``expect_num`` elements, or fewer if no more are there after ``timeout_ms``.

        An element is its bytes, and has a ``get_id()``.

        Raises:
            RuntimeError: an argument is out of range, or the consumer is closed.
        """
        Validator.check_args_types([["expect_num", expect_num, int], ["timeout_ms", timeout_ms, int]])
        Validator.check_param_range("expect_num", expect_num, 0, MAX_INT32)
        Validator.check_param_range("timeout_ms", timeout_ms, 0, MAX_INT32)
        status, elements = self._consumer.Receive(expect_num, timeout_ms)
        check(status)
        return elements

    def receive_any(self, timeout_ms: int) -> list[Any]:
        """Wait for an element, at most ``timeout_ms``, then return all that are there."""
        Validator.check_args_types([["timeout_ms", timeout_ms, int]])
        Validator.check_param_range("timeout_ms", timeout_ms, 0, MAX_INT32)
        status, elements = self._consumer.ReceiveAny(timeout_ms)
        check(status)
        return elements

    def ack(self, element_id: int) -> None:
        """Say that no element up to this id is needed any more, so that its room can be used again."""
        Validator.check_args_types([["element_id", element_id, int]])
        check(self._consumer.Ack(element_id))

    def close(self) -> None:
        """Close, and end the subscription unless it is persistent. A second time does nothing."""
        check(self._consumer.Close())


class StreamClient:
    """Opens producers and consumers at a node of the cluster.

    Args:
        host: address of the node; empty, with ``port`` 0: what DATASYSTEM_HOST and DATASYSTEM_PORT say.
        port: where it listens, 31501 unless it was told otherwise.
        client_public_key, client_private_key, server_public_key, access_key, secret_key: as for ``KVClient``.
        token: the cluster's token, if it has one.
        tenant_id: whose streams these are; tenants do not see each other's.
    """

    def __init__(
        self,
        host: str = "",
        port: int = 0,
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        access_key: str = "",
        secret_key: str = "",
        token: str = "",
        tenant_id: str = "",
        enable_exclusive_connection: bool = False,  # every client has a connection of its own
    ) -> None:
        keys = (client_public_key, client_private_key, server_public_key, access_key, secret_key)
        self._client = ds.StreamClient(host, port, *keys, token, tenant_id)

    def init(self) -> None:
        """Connect. Raises ``RuntimeError`` if there is nobody, or he refuses."""
        check(self._client.init())

    def create_producer(
        self,
        stream_name: str,
        delay_flush_time_ms: int = 5,
        page_size_byte: int = 1024 * 1024,
        max_stream_size_byte: int = 1024 * 1024 * 1024,
        auto_cleanup: bool = False,
        retain_for_num_consumers: int = 0,
        encrypt_stream: bool = False,
        reserve_size: int = 0,
        *,
        durable: bool = False,
        replicated: bool = False,
    ) -> Producer:
        """Open a producer of a stream, and the stream itself if it is the first one.

        Args:
            stream_name: up to 1024 letters, digits and punctuation marks.
            delay_flush_time_ms: how long an element may wait for others; it is at most one in practice.
            page_size_byte: memory that the stream takes at a time: a multiple of 4096, up to 16 MiB.
            max_stream_size_byte: elements that it holds until they are acknowledged: from 64 KiB and two pages on.
            auto_cleanup: delete it when its last producer and consumer have closed.
            retain_for_num_consumers: keep everything until so many consumers have come, up to 16.
            encrypt_stream: encrypt between nodes, as is always done if the cluster has certificates.
            reserve_size: bytes that must be free now: a multiple of the page.
            durable: keep the elements on the disk of the stream's node.
            replicated: keep them on the disks of the masters, where they survive the loss of any node.

        Raises:
            RuntimeError: a setting is out of its range, or differs from that of the other producers.
        """
        numbers = {
            "delay_flush_time_ms": (delay_flush_time_ms, -MAX_INT64 - 1),
            "page_size_byte": (page_size_byte, 0),
            "max_stream_size_byte": (max_stream_size_byte, 0),
            "retain_for_num_consumers": (retain_for_num_consumers, 0),
            "reserve_size": (reserve_size, 0),
        }
        Validator.check_args_types([["stream_name", stream_name, str], *([k, v, int] for k, (v, _) in numbers.items())])
        Validator.check_args_types([["durable", durable, bool], ["replicated", replicated, bool]])
        for name, (value, least) in numbers.items():
            Validator.check_param_range(name, value, least, MAX_INT64)
        status, producer = self._client.CreateProducer(
            stream_name,
            delay_flush_time_ms,
            page_size_byte,
            max_stream_size_byte,
            auto_cleanup,
            retain_for_num_consumers,
            encrypt_stream,
            reserve_size,
            durable,
            replicated,
        )
        check(status)
        return Producer(producer)

    def subscribe(
        self, stream_name: str, sub_name: str, subscription_type: int, *, persistent: bool | None = None
    ) -> Consumer:
        """Open the consumer of a subscription; ``subscription_type`` is ``SubconfigType.STREAM.value``.

        It receives what is sent from now on, and what other consumers have not acknowledged.
        A ``persistent`` subscription outlives ``close``, and keeps its elements until ``delete_subscription``.
        From edition 0.5 on, that is the default for a durable stream.

        Raises:
            RuntimeError: the subscription has a consumer already, or another type.
        """
        Validator.check_args_types(
            [
                ["stream_name", stream_name, str],
                ["sub_name", sub_name, str],
                ["subscription_type", subscription_type, int],
                ["persistent", False if persistent is None else persistent, bool],
            ]
        )
        options = () if persistent is None else (persistent,)  # a replacement of libds_client_py may not take it
        status, consumer = self._client.Subscribe(stream_name, sub_name, subscription_type, *options)
        check(status)
        return Consumer(consumer)

    def delete_stream(self, stream_name: str) -> None:
        """Delete a stream. Raises ``RuntimeError`` if somebody has it open, or there is none."""
        Validator.check_args_types([["stream_name", stream_name, str]])
        check(self._client.DeleteStream(stream_name))

    def delete_subscription(self, stream_name: str, sub_name: str) -> None:
        """Delete a subscription. Raises ``RuntimeError`` if it has a consumer, or does not exist."""
        Validator.check_args_types([["stream_name", stream_name, str], ["sub_name", sub_name, str]])
        check(self._client.DeleteSubscription(stream_name, sub_name))

    def query_global_producer_num(self, stream_name: str) -> int:
        """Return on how many nodes the stream has producers; 0 if there is no such stream."""
        Validator.check_args_types([["stream_name", stream_name, str]])
        status, number = self._client.QueryGlobalProducersNum(stream_name)
        check(status)
        return number

    def query_global_consumer_num(self, stream_name: str) -> int:
        """Return how many consumers the stream has; 0 if there is no such stream."""
        Validator.check_args_types([["stream_name", stream_name, str]])
        status, number = self._client.QueryGlobalConsumersNum(stream_name)
        check(status)
        return number
