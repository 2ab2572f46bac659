"""Data streams: named, ordered, in shared memory; every subscription receives every element.

    producer = yr.create_stream_producer("clicks", yr.ProducerConfig())
    consumer = yr.create_stream_consumer("clicks", yr.SubscriptionConfig("counter"))
    producer.send(b"one click")
    for element in consumer.receive(1000, 1):    # wait up to a second for one element
        print(element.id, element.data)
        consumer.ack(element.id)

A stream is there from its first producer or consumer on, for every process of the cluster. docs/streams.md
tells what happens when it is full, when somebody comes late, and when somebody dies.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any

from yr._core.protocol import stream_frames as frames
from yr._core.services import streams
from yr._core.transport.session import SessionLost
from yr.exception import YRRuntimeError, remote_error
from yr.runtime_holder import global_runtime

__all__ = [
    "Consumer",
    "Element",
    "Producer",
    "ProducerConfig",
    "SubscriptionConfig",
    "SubscriptionType",
    "create_stream_consumer",
    "create_stream_producer",
    "delete_stream",
    "delete_subscription",
    "query_global_consumers_num",
    "query_global_producers_num",
]

MAX_NAME = 255
_NAME_CHARACTERS = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789~.-/_!@#%^&*()+=:;")


class SubscriptionType(IntEnum):
    """How elements are shared among subscriptions. Only ``STREAM`` is supported: each gets them all."""

    STREAM = 0
    ROUND_ROBIN = 1
    KEY_PARTITIONS = 2

    # Programs write SubscriptionConfig.subscriptionType.STREAM, through a member. Python 3.11 hid the
    # siblings of a member, and 3.12 showed them again.
    def __getattr__(self, name: str) -> SubscriptionType:
        try:
            return type(self)._member_map_[name]  # type: ignore[return-value]
        except KeyError:
            raise AttributeError(name) from None


@dataclass
class ProducerConfig:
    """How a stream is kept.

    All producers of a stream say the same, but for ``delay_flush_time`` and ``reserve_size``.
    """

    #: Milliseconds that an element may wait for others to travel with; it is at most one in practice.
    delay_flush_time: int = 5
    #: Bytes of shared memory that the stream takes at a time: a multiple of 4096.
    page_size: int = 1 << 20
    #: Bytes of elements that the stream holds until its consumers have acknowledged them.
    max_stream_size: int = 1 << 30
    #: Delete the stream when its last producer and consumer have closed.
    auto_clean_up: bool = False
    #: Elements between nodes are encrypted whenever the cluster has certificates.
    encrypt_stream: bool = False
    #: Keep everything until so many consumers have come; 0 lets go of what nobody subscribed to.
    retain_for_num_consumers: int = 0
    #: Bytes that must be free now: a multiple of the page size; 0 is one page.
    reserve_size: int = 0
    #: ``{"durable": "true"}`` keeps elements on disk: they survive a restart of the cluster.
    #: ``{"replicated": "true"}`` keeps them on the disks of the masters: they also survive the loss of any node.
    extend_config: dict[str, str] = field(default_factory=dict)


@dataclass
class SubscriptionConfig:
    """Which subscription to read for; a subscription has one consumer at a time.

    A persistent subscription stays persistent if a later consumer omits the option, and it postpones
    ``auto_clean_up``. Any subscription of a durable stream stays if a crash has closed its consumer.
    """

    subscription_name: str
    subscriptionType: SubscriptionType = SubscriptionType.STREAM
    extend_config: dict[str, str] = field(default_factory=dict)
    #: The subscription outlives ``close``, and keeps its unacknowledged elements until ``delete_subscription``.
    #: From edition 0.5 on, that is the default for a durable stream.
    persistent: bool | None = None


class Element:
    """One element: its bytes, and its position in the stream as the consumer sees it."""

    __slots__ = ("data", "id")

    def __init__(self, value: Any, ele_id: int = 0) -> None:
        self.data = value
        self.id = ele_id

    def __repr__(self) -> str:
        return f"Element({self.data!r}, {self.id})"


class Producer:
    """Adds elements to a stream, in the order of the calls. Use it from one thread at a time."""

    def __init__(self, producer: streams.Producer) -> None:
        self._producer = producer
        self._send = producer.send

    def send(self, element: Any, timeout_ms: int | None = None) -> None:
        """Add an element; it leaves at once or within a millisecond, together with others.

        Args:
            element: an ``Element``, or its bytes: anything with a buffer.
            timeout_ms: how long to wait for room when the stream is full. ``None``: not at all, or up
                to a minute for an element of 64 KiB and more.

        Raises:
            RuntimeError: there was no room (code 4202), the element is empty or too large, or the
                producer is closed.
        """
        try:
            self._send(element, timeout_ms)
        except (streams.StreamFailure, SessionLost) as e:
            raise _error(e, "failed to send") from None

    def flush(self, timeout_ms: int = streams.BIG_PATIENCE_MS) -> None:
        """Return when everything sent so far is part of the stream: on disk, if the stream is durable."""
        with _failing("failed to send"):
            self._producer.flush(timeout_ms)

    def close(self) -> None:
        """Send what is left and close; afterwards ``send`` fails."""
        with _failing("failed to close producer"):
            self._producer.close()


class Consumer:
    """Receives the elements of a stream for one subscription. Use it from one thread at a time."""

    def __init__(self, consumer: streams.Consumer) -> None:
        self._consumer = consumer

    def receive(self, timeout_ms: int, expect_num: int | None = None) -> list[Element]:
        """Wait for elements; return those that are there when the time is over, also if there are none.

        Args:
            timeout_ms: how long to wait at most.
            expect_num: return as soon as there are so many, and no more than those. ``None`` or 0: as
                soon as there is one, with everything that is there.
        """
        if timeout_ms < 0 or (expect_num or 0) < 0:
            text = "timeout_ms and expect_num are not negative"
            raise _error(streams.StreamFailure(streams.INVALID, text), "failed to receive")
        try:
            first, elements = self._consumer.receive(expect_num or 0, timeout_ms)
        except (streams.StreamFailure, SessionLost) as e:
            raise _error(e, "failed to receive") from None
        return list(map(Element, elements, range(first, first + len(elements))))

    def ack(self, element_id: int) -> None:
        """Say that no element up to this id is needed any more, so that its room can be used again."""
        with _failing("failed to ack"):
            self._consumer.ack(element_id)

    def close(self) -> None:
        """Close the consumer, and end its subscription unless that is persistent.

        Gives a ``RuntimeWarning`` if that discards unacknowledged elements of a durable stream.
        """
        with _failing("failed to close consumer"):
            self._consumer.close()


def create_stream_producer(stream_name: str, config: ProducerConfig) -> Producer:
    """Open a producer of a stream, and the stream itself if it is the first one.

    Raises:
        RuntimeError: a setting is out of its range, or differs from that of the other producers.
    """
    what = "failed to create stream producer"
    open_streams = _streams()
    _expect("config", config, ProducerConfig)
    for name in ("max_stream_size", "retain_for_num_consumers", "reserve_size", "page_size"):
        value = getattr(config, name)
        if value < 0:
            raise YRRuntimeError(code=streams.INVALID, message=f"Invalid parameter, {name}: {value}, expect >= 0")
    with _failing(what):
        return Producer(
            open_streams.create_producer(
                _checked(stream_name),
                page_size=config.page_size,
                max_size=config.max_stream_size,
                clean_up=config.auto_clean_up,
                retain=config.retain_for_num_consumers,
                encrypt=config.encrypt_stream,
                reserve=config.reserve_size,
                durable=_is_set(config.extend_config, "durable"),
                replicated=_is_set(config.extend_config, "replicated"),
            )
        )


def create_stream_consumer(stream_name: str, config: SubscriptionConfig) -> Consumer:
    """Open the consumer of a subscription. It receives what is sent from now on, and what others still need.

    Raises:
        RuntimeError: the subscription has a consumer already, or is not of type ``STREAM``.
    """
    open_streams = _streams()
    _expect("config", config, SubscriptionConfig)
    with _failing("failed to create stream consumer"):
        name = config.subscription_name
        _expect("subscription_name", name, str)
        persistent = config.persistent
        if persistent is not None:
            _expect("persistent", persistent, bool)
        if not persistent and "persistent" in (config.extend_config or {}):  # as in C++ and Java
            persistent = _is_set(config.extend_config, "persistent")
        return Consumer(open_streams.subscribe(_checked(stream_name), name, int(config.subscriptionType), persistent))


def delete_stream(stream_name: str) -> None:
    """Delete a stream that has no open producers and consumers.

    Raises:
        RuntimeError: it has some, or there is no such stream.
    """
    open_streams = _streams()
    with _failing("failed to delete stream"):
        open_streams.ask(frames.DELETE, _checked(stream_name))


def delete_subscription(stream_name: str, subscription_name: str) -> None:
    """Delete a subscription that has no open consumer, and give up its unacknowledged elements.

    Raises:
        RuntimeError: it has a consumer (code 423006), or there is no such subscription (4299).
    """
    open_streams = _streams()
    _expect("subscription_name", subscription_name, str)
    with _failing("failed to delete subscription"):
        open_streams.unsubscribe(_checked(stream_name), subscription_name)


def query_global_producers_num(stream_name: str) -> int:
    """Return on how many nodes the stream has producers; 0 if there is no such stream."""
    open_streams = _streams()
    with _failing("failed to query producers"):
        return open_streams.ask(frames.PRODUCERS, _checked(stream_name))


def query_global_consumers_num(stream_name: str) -> int:
    """Return how many consumers the stream has; 0 if there is no such stream."""
    open_streams = _streams()
    with _failing("failed to query consumers"):
        return open_streams.ask(frames.CONSUMERS, _checked(stream_name))


def _streams() -> streams.Streams:
    return global_runtime.get_runtime().streams


def _is_set(options: dict[str, str] | None, name: str) -> bool:
    return str((options or {}).get(name, "")).lower() == "true"


def _expect(name: str, value: Any, kind: type) -> None:
    if not isinstance(value, kind):
        raise TypeError(f"invalid type for '{name}', actual: {type(value)}, expect: {kind}")


def _checked(name: str) -> str:
    _expect("stream_name", name, str)
    if not 0 < len(name.encode()) <= MAX_NAME or not _NAME_CHARACTERS.issuperset(name):
        text = f"a stream's name has 1 to {MAX_NAME} characters, letters, digits and ~.-/_!@#%^&*()+=:; not {name!r}"
        raise streams.StreamFailure(streams.INVALID, text)
    return name


@contextmanager
def _failing(what: str) -> Iterator[None]:
    try:
        yield
    except (streams.StreamFailure, SessionLost) as e:
        raise _error(e, what) from None


def _error(e: Exception, what: str) -> Exception:
    code = getattr(e, "code", streams.COMMUNICATION)
    return remote_error(code, str(e).encode(), False, what)
