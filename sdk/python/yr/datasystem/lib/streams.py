"""The native face of the stream client. Methods give a ``Status``, or a pair of it and what was asked for."""

from __future__ import annotations

from typing import Any, Callable

from yr._core.protocol import stream_frames as frames
from yr._core.services import streams

from .connection import Connection, Options
from .status import GOOD, Status, of_code


class Element(bytes):
    """The bytes of one element, which also has an id."""

    id = 0

    def get_id(self) -> int:
        """Return its position in the stream, from 1."""
        return self.id


def _element(data: bytes, id: int) -> Element:
    element = Element(data)
    element.id = id
    return element


class _Client:
    """Turns what the core raises into a status."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def _try(self, call: Callable[..., Any], *args: Any) -> Status:
        return self._give(None, call, *args)[0]

    def _give(self, empty: Any, call: Callable[..., Any], *args: Any) -> tuple[Status, Any]:
        try:
            return GOOD, call(*args)
        except streams.StreamFailure as e:
            return Status(of_code(e.code), str(e)), empty
        except Exception as e:
            return self._connection.status_of(e), empty


class Producer(_Client):
    """Adds elements to a stream."""

    def __init__(self, connection: Connection, producer: streams.Producer) -> None:
        super().__init__(connection)
        self._producer = producer

    def Send(self, element: Any, timeout_ms: int | None = None) -> Status:
        """Add an element."""
        return self._try(self._producer.send, element, timeout_ms)

    def Flush(self) -> Status:
        """Wait until everything that was sent is part of the stream."""
        return self._try(self._producer.flush)

    def Close(self) -> Status:
        """Send what is left and close."""
        return self._try(self._producer.close)


class Consumer(_Client):
    """Receives elements."""

    def __init__(self, connection: Connection, consumer: streams.Consumer) -> None:
        super().__init__(connection)
        self._consumer = consumer

    def Receive(self, expect_num: int, timeout_ms: int) -> tuple[Status, list[Element]]:
        """Return so many elements, or those that are there when the time is over."""
        if expect_num < 1:
            return Status(of_code(streams.INVALID), "expect_num is at least 1"), []
        return self._give([], self._received, expect_num, timeout_ms)

    def ReceiveAny(self, timeout_ms: int) -> tuple[Status, list[Element]]:
        """Return everything that is there as soon as something is."""
        return self._give([], self._received, 0, timeout_ms)

    def _received(self, expect_num: int, timeout_ms: int) -> list[Element]:
        first, elements = self._consumer.receive(expect_num, timeout_ms)
        return list(map(_element, elements, range(first, first + len(elements))))

    def Ack(self, element_id: int) -> Status:
        """Say that nothing up to this element is needed any more."""
        return self._try(self._consumer.ack, element_id)

    def Close(self) -> Status:
        """Close, and end the subscription unless it is persistent."""
        return self._try(self._consumer.close)


class StreamClient(_Client):
    """Opens producers and consumers."""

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
    ) -> None:
        access, curve = (access_key, secret_key), (client_public_key, client_private_key, server_public_key)
        super().__init__(Connection(Options(host, port, token=token, tenant_id=tenant_id, access=access, curve=curve)))

    def init(self) -> Status:
        """Connect."""
        return self._try(self._connection.open)

    def CreateProducer(
        self,
        stream_name: str,
        delay_flush_time_ms: int,
        page_size_byte: int,
        max_stream_size_byte: int,
        auto_cleanup: bool,
        retain_for_num_consumers: int,
        encrypt_stream: bool,
        reserve_size: int,
        durable: bool = False,
        replicated: bool = False,
    ) -> tuple[Status, Producer | None]:
        """Open a producer. Elements leave within a millisecond, whatever the delay."""

        def create() -> Producer:
            opened = self._connection.streams().create_producer(
                stream_name,
                page_size=page_size_byte,
                max_size=max_stream_size_byte,
                clean_up=auto_cleanup,
                retain=retain_for_num_consumers,
                encrypt=encrypt_stream,
                reserve=reserve_size,
                durable=durable,
                replicated=replicated,
            )
            return Producer(self._connection, opened)

        return self._give(None, create)

    def Subscribe(
        self, stream_name: str, sub_name: str, subscription_type: int, persistent: bool | None = None
    ) -> tuple[Status, Consumer | None]:
        """Open the consumer of a subscription."""

        def subscribe() -> Consumer:
            edition = self._connection.options.edition.name or None
            opened = self._connection.streams().subscribe(stream_name, sub_name, subscription_type, persistent, edition)
            return Consumer(self._connection, opened)

        return self._give(None, subscribe)

    def DeleteStream(self, stream_name: str) -> Status:
        """Delete a stream that nobody has open."""
        return self._ask(frames.DELETE, stream_name)[0]

    def DeleteSubscription(self, stream_name: str, sub_name: str) -> Status:
        """Delete a subscription that has no consumer."""
        return self._try(lambda: self._connection.streams().unsubscribe(stream_name, sub_name))

    def QueryGlobalProducersNum(self, stream_name: str) -> tuple[Status, int]:
        """Return on how many nodes the stream has producers."""
        return self._ask(frames.PRODUCERS, stream_name)

    def QueryGlobalConsumersNum(self, stream_name: str) -> tuple[Status, int]:
        """Return how many consumers the stream has."""
        return self._ask(frames.CONSUMERS, stream_name)

    def _ask(self, what: int, stream_name: str) -> tuple[Status, int]:
        return self._give(0, lambda: self._connection.streams().ask(what, stream_name))
