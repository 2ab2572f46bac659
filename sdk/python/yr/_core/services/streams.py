"""Producers and consumers of one session.

A producer appends to a list; elements leave in blocks, the first after a pause at once, the others with
the session's next write. How far it may go without asking is its credit. A consumer is told where elements
lie in shared memory, thousands with one answer, and splits them when somebody wants them.
"""

from __future__ import annotations

import ctypes
import os
import time
from collections import deque
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Callable
from weakref import WeakSet, WeakValueDictionary

from yr._base import edition as _edition
from yr._base.edition import Rule
from yr._base.ending import rest
from yr._base.switching import Lock
from yr._base.warn import USE_TLS, no_effect, warn
from yr._core.encoding.serialization import Serialized
from yr._core.protocol import stream_frames as frames, wire
from yr._core.protocol.wire import Place
from yr._core.shared_memory.shm import Memory
from yr._core.transport.connection import SessionLost
from yr._core.transport.session import Session

FLUSH_BYTES = 64 << 10  # a block of this size leaves at once
FLUSH_AFTER = 0.001  # seconds without a write, after which an element leaves at once
PLACED_FROM = 64 << 10  # a larger element is written to shared memory by its producer
BIG_PATIENCE_MS = 60_000  # how long one that names no time waits for room
READ_AHEAD = 4096  # elements that are asked for beyond what somebody wants now
EVERYTHING = 1 << 15  # and when somebody wants all there are

INVALID, STORE_FULL, COMMUNICATION = 1001, 4202, 3002
IN_USE, CLOSED = 423006, 423009


class StreamFailure(Exception):
    """What the agent, or a check here, said against a request. ``code`` is public."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Streams:
    """The streams of one session."""

    def __init__(
        self,
        session: Session,
        memory: Memory,
        blocked: Callable[[], AbstractContextManager] = nullcontext,
    ) -> None:
        self.session = session
        self.memory = memory
        self._blocked = blocked
        self._numbers = 0
        self._lock = Lock()
        self._endpoints: WeakValueDictionary = WeakValueDictionary()
        self._unsent: set = set()  # producers with elements that are in no frame yet
        self.busy = False  # something was sent since others settled it
        session.handlers.update(
            {
                frames.DONE: self._on_done,
                frames.ELEMENTS: self._on_elements,
                frames.GRANT: self._on_grant,
                frames.LOST: self._on_lost,
            }
        )
        session.gather = self.gather
        self._resumed = session.on_resumed
        session.on_resumed = self._on_resumed

    def create_producer(
        self,
        stream: str,
        *,
        page_size: int = 1 << 20,
        max_size: int = 1 << 30,
        clean_up: bool = False,
        retain: int = 0,
        encrypt: bool = False,
        reserve: int = 0,
        mode: int = 0,
        durable: bool = False,
        replicated: bool = False,
    ) -> Producer:
        """Open a producer."""
        if encrypt and not self.session.welcome["tls"]:
            no_effect("encrypt_stream", USE_TLS)
        flags = frames.CLEAN_UP * clean_up | frames.ENCRYPT * encrypt | frames.DURABLE * durable
        sizes = {"page": page_size, "most": max_size, "reserve": reserve, "retain": retain}
        producer = Producer(self, stream, max_size)
        producer.replicated = replicated
        self._open(producer, frames.PRODUCER, flags, mode | frames.REPLICATED * replicated, _name(stream), **sizes)
        return producer

    def subscribe(
        self, stream: str, name: str, kind: int = 0, persistent: bool | None = None, edition: str | None = None
    ) -> Consumer:
        """Open a consumer. Without ``persistent``, the edition decides about a subscription of a durable stream."""
        consumer = Consumer(self, stream)
        consumer.follows_edition = persistent is None
        flags = frames.DURABLE * (persistent is None and _edition.has(Rule.PERSISTENT_SUBSCRIPTIONS, edition))
        kind |= frames.PERSISTENT * bool(persistent)
        position = self._open(consumer, frames.CONSUMER, flags, kind, _name(stream), _name(name))
        consumer.fetched = consumer.given = position
        return consumer

    def ask(self, what: int, stream: str) -> int:
        """Ask for a number, or have the stream deleted."""
        name = _name(stream)
        return self.question(frames.ASK, frames.ASK_FIELDS.pack(what, len(name)) + name)

    def unsubscribe(self, stream: str, subscription: str) -> None:
        """Delete a subscription that has no consumer."""
        name, other = _name(stream), _name(subscription)
        head = frames.ASK_FIELDS.pack(frames.UNSUBSCRIBE, len(name))
        self.question(frames.ASK, head + name + frames.NUMBER.pack(len(other)) + other)

    def _open(self, end: Any, side: int, flags: int, kind: int, stream: bytes, name: bytes = b"", **sizes: int) -> int:
        _of_process.add(self)
        with self._lock:
            self._numbers = self._numbers % 0xFFFFFFFF + 1
            while self._numbers in self._endpoints:  # the numbers have wrapped around
                self._numbers = self._numbers % 0xFFFFFFFF + 1
            end.number = self._numbers
        self._endpoints[end.number] = end
        body = frames.open_frame(end.number, side, flags, kind, stream, name, **sizes)[wire.HEADER_LEN :]
        try:
            position = self.question(frames.OPEN, body)
        except BaseException:
            end.lost = StreamFailure(CLOSED, "it was never opened")
            raise
        end.open = True
        return position

    def question(self, kind: int, body: bytes) -> int:
        """Ask the agent something that it answers with DONE; return the number in it."""
        self.gather()
        return self.number(self.answer(self.session.request(kind, body)))

    def answer(self, corr: int) -> tuple:
        """Wait for what :meth:`Session.request` asked for. The agent always answers, so there is no timeout."""
        session = self.session
        values = session.objects.values
        session.flush()
        if values.get(corr) is None:
            with self._blocked():
                session.wait(lambda: values.get(corr) is not None, float("inf"), (corr,))
        reply = values.pop(corr, None)
        session.requests.pop(corr, None)
        if reply is None:
            rest()
            raise SessionLost(session.dead)
        return reply

    @staticmethod
    def number(reply: tuple) -> int:
        """Read a DONE."""
        _, body = reply
        code, number = frames.DONE_FIELDS.unpack_from(body)
        if code:
            raise StreamFailure(code, body[frames.DONE_FIELDS.size :].decode("utf-8", "replace"))
        return number

    def settle_others(self) -> bool:
        """Have what other clients of this process sent arrive; false if they sent nothing lately.

        A program that sends with one client and polls with another expects to find what it sent.
        """
        found = False
        for streams in list(_of_process):
            if streams is not self and streams.busy and not streams.session.dead:
                streams.busy = False
                streams.gather()
                streams.answer(streams.session.request(wire.PING))
                found = True
        return found

    def gather(self) -> None:
        """Put the elements that producers hold into frames. Called before every write of the session."""
        while self._unsent:
            try:
                self._unsent.pop().pack()
            except KeyError:
                return

    def unsent(self, producer: Producer) -> None:
        """Remember a producer for :meth:`gather`, which happens within a millisecond."""
        self.busy = True
        self._unsent.add(producer)
        self.session.arm()

    def finish(self) -> None:
        """The session has ended: say what no call has said yet."""
        for endpoint in list(self._endpoints.values()):
            endpoint.finish()

    def disown(self) -> None:
        """In a forked child: producers and consumers are the parent's, and so is what they have not sent."""
        self._unsent = set()
        for endpoint in list(self._endpoints.values()):
            endpoint.disown()

    def _on_resumed(self, out: list) -> None:
        """The daemon was restarted: it knows nothing of our endpoints, and what was sent may be gone."""
        lost = StreamFailure(CLOSED, "the yr daemon was restarted; make a new producer or consumer")
        for endpoint in list(self._endpoints.values()):
            endpoint.lose(lost)
        self._resumed(out)

    def _on_done(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self.session.requests.pop(corr, None)
        self.session.objects.set(corr, (frames.DONE, bytes(buf[pos:end])))

    def _on_elements(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self.session.requests.pop(corr, None)
        self.session.objects.set(corr, (frames.ELEMENTS, bytes(buf[pos:end])))

    def _on_grant(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        number, taken, limit, dropped = frames.decode_grant(buf, pos, end)
        producer = self._endpoints.get(number)
        if producer is not None:
            producer.granted(taken, limit, dropped)

    def _on_lost(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        number, code = wire.decode_fields(frames.LOST_FIELDS, buf, pos, end)
        endpoint = self._endpoints.get(number)
        if endpoint is not None:
            text = bytes(buf[pos + frames.LOST_FIELDS.size : end]).decode("utf-8", "replace")
            endpoint.lose(StreamFailure(code, text))


_of_process: WeakSet = WeakSet()  # every Streams that opened something


def _after_fork_in_child() -> None:
    global _of_process
    inherited, _of_process = list(_of_process), WeakSet()
    for streams in inherited:
        streams.disown()


os.register_at_fork(after_in_child=_after_fork_in_child)


class _Endpoint:
    """What producers and consumers share. One thread uses it at a time; another one is told so."""

    def __init__(self, streams: Streams, stream: str) -> None:
        self.stream = stream
        self.number = 0
        self.open = False
        self.follows_edition = False  # a consumer for which the program has not chosen ``persistent``
        self.lost: StreamFailure | None = None
        self._streams = streams
        self._busy = Lock()

    def _enter(self) -> None:
        if self.lost is not None or not self.open or not self._busy.acquire(False):
            self._refuse()

    def _refuse(self) -> None:
        if self.open and self.lost is None:
            raise StreamFailure(IN_USE, f"another thread is using this {self._what} of stream {self.stream}")
        raise self.lost or StreamFailure(CLOSED, f"the {self._what} of stream {self.stream} is closed")

    def lose(self, why: StreamFailure) -> None:
        """The agent says that it is of no more use."""
        self.lost = why

    def disown(self) -> None:
        """In a forked child: it is the parent's, whose threads may have held the lock."""
        self._busy = Lock()
        text = f"the {self._what} of stream {self.stream} belongs to the process that this one was forked from"
        self.lose(StreamFailure(CLOSED, f"{text}; connect here, and make a new one"))

    def finish(self) -> None:
        """The session has ended."""

    def close(self) -> None:
        """End it; a second time does nothing."""
        if not self.open:
            return
        self.open = False
        body = frames.NUMBER.pack(self.number)
        if self.lost is None:
            discarded = self._streams.question(frames.CLOSE, body)
            if discarded:
                advice = ""
                if self.follows_edition:
                    _edition.report(Rule.PERSISTENT_SUBSCRIPTIONS)
                    advice = f". {_edition.advice(Rule.PERSISTENT_SUBSCRIPTIONS)}"
                warn(
                    f"closing the consumer of durable stream {self.stream} has discarded {discarded} unacknowledged "
                    f"elements. Subscribe with persistent=True to keep them for the next consumer{advice}"
                )
        elif not self._streams.session.dead:  # the agent may still keep elements for it
            self._streams.session.send(wire.frame(frames.CLOSE, body))

    def __del__(self) -> None:
        if self.open and not self._streams.session.dead:
            self.open = False
            session = self._streams.session
            session.out.append(wire.frame(frames.CLOSE, frames.NUMBER.pack(self.number), 0, frames.LEFT))
            session.arm()


class Producer(_Endpoint):
    """Sends elements. Positions count 4 bytes and its size for each element."""

    _what = "producer"

    def __init__(self, streams: Streams, stream: str, max_size: int) -> None:
        super().__init__(streams, stream)
        self.max_size = max_size
        self.replicated = False  # if so, close confirms the elements as flush does
        self.taken = 0  # everything up to here is part of the stream
        self.limit = 0  # how far we may go
        self._position = 0  # of the next element
        self._packed = 0  # of the next frame
        self._elements: list = []  # in no frame yet; append and slicing are atomic
        self._easy = 0  # up to here an element may be sent without a look at anything else
        self._left = 0.0  # monotonic: when elements left last by themselves
        self._sent: deque = deque()  # (position behind it, frame) of what was not taken yet
        self._packing = Lock()
        self._dropped = 0  # elements that came while the stream had no subscription, and nobody was told of
        self._warned = False

    def send(self, element: Any, timeout_ms: int | None = None) -> None:
        """hot: add an element to the stream.

        Args:
            element: anything with a buffer, at least one byte.
            timeout_ms: how long to wait for room; ``None``: not at all, or a minute for 64 KiB and more.
        """
        if not self.open or not self._busy.acquire(False):
            self._refuse()
        try:
            if type(element) is not bytes:
                element = _bytes(element)
            n = len(element)
            end = self._position + n + 4
            hard = end > self._easy or not 0 < n < PLACED_FROM or (timeout_ms is not None and timeout_ms < 0)
            if hard and self._prepare(element, n, end, timeout_ms):
                return
            self._position = end
            elements = self._elements
            elements.append(element)
            if end - self._packed >= FLUSH_BYTES:
                self._leave()
            elif len(elements) == 1:
                if time.monotonic() - self._left > FLUSH_AFTER:
                    self._leave()
                else:
                    self._streams.unsent(self)
        finally:
            self._busy.release()

    def _leave(self) -> None:
        """Send what there is now, and look how far we may go."""
        self.pack()
        session = self._streams.session
        session.flush()
        session.poll()
        self._left = time.monotonic()

    def _prepare(self, element: bytes, n: int, end: int, timeout_ms: int | None) -> bool:
        """See to it that there is room for an element; true if it was sent, by its place."""
        if n == 0:
            raise StreamFailure(INVALID, "an element has at least one byte")
        if n >= self.max_size:
            raise StreamFailure(INVALID, f"an element of {n} bytes never fits into a stream of {self.max_size}")
        if timeout_ms is not None and timeout_ms < 0:
            raise StreamFailure(INVALID, f"a timeout is at least 0 ms, not {timeout_ms}")
        if self.lost is not None:
            raise self.lost
        if self._dropped:
            self._warn()
        if end > self.limit:
            self._leave()
        if end > self.limit:
            patience = timeout_ms if timeout_ms is not None else BIG_PATIENCE_MS if n >= PLACED_FROM else 0
            self._wait(frames.WAIT_ROOM, end, patience)
        self._easy = self.limit if self.lost is None else 0
        if n < PLACED_FROM:
            return False
        place = self._streams.memory.write(Serialized([(0, element)], n, []), "failed to send")
        self.pack()
        self._position = end
        with self._packing:
            self._frame(frames.send_placed(self.number, self._packed, place), end)
        self._streams.session.flush()
        return True

    def pack(self) -> None:
        """Make a frame of the elements that are in none."""
        with self._packing:
            elements = self._elements[:]
            if elements:
                del self._elements[: len(elements)]
                frame = frames.send(self.number, self._packed, elements)
                self._frame(frame, self._packed + len(frame) - frames.SEND_HEAD.size)
            if self._elements:  # came meanwhile, from a thread that saw those before it
                self._streams.unsent(self)

    def _frame(self, frame: bytes, end: int) -> None:
        self._packed = end
        self._sent.append((end, frame))
        self._streams.busy = True
        self._streams.session.out.append(frame)

    def granted(self, taken: int, limit: int, dropped: int = 0) -> None:
        """The agent says how far it has come and how far we may go, and what nobody will receive."""
        self.taken = max(self.taken, taken)
        self.limit = max(self.limit, limit)
        if dropped and not self._warned:
            self._dropped = dropped
            self._easy = 0  # so that the next call says so: this is a thread of anybody's
        sent = self._sent
        while sent and sent[0][0] <= taken:
            sent.popleft()

    def lose(self, why: StreamFailure) -> None:
        """The agent says that the stream takes nothing more from us."""
        self.lost = why
        self._easy = 0  # so that the next element is looked at

    def _warn(self) -> None:
        """Say once that elements went to nobody."""
        self._dropped = 0
        self._warned = True
        text = (
            f"what is sent to stream {self.stream} is dropped: it has no subscription. "
            "Subscribe before, or keep elements for those who come later with retain_for_num_consumers"
        )
        warn(text)

    def finish(self) -> None:
        """The session has ended: nobody calls again."""
        if self._dropped:
            self._warn()

    def disown(self) -> None:
        """In a forked child: what is not sent yet is sent by the parent."""
        self._packing = Lock()
        self._elements = []
        super().disown()

    def flush(self, timeout_ms: int = BIG_PATIENCE_MS) -> None:
        """Return when everything that was sent is part of the stream, and on disk if the stream is durable."""
        self._enter()
        try:
            self._wait(frames.WAIT_TAKEN, self._position, timeout_ms)
            self.finish()
        finally:
            self._busy.release()

    def _wait(self, what: int, position: int, timeout_ms: int) -> None:
        self.pack()
        body = frames.WAIT_FIELDS.pack(self.number, what, min(timeout_ms, 0xFFFFFFFF), position)
        self._streams.question(frames.WAIT, body)

    def close(self) -> None:
        """Send what is left and end the producer; a second time does nothing."""
        self.pack()
        unconfirmed = self.open and self.replicated and self.taken < self._position
        super().close()
        self.finish()
        if unconfirmed and self.lost is not None:
            raise self.lost


class Consumer(_Endpoint):
    """Receives elements, numbered from 1 in the order of the stream."""

    _what = "consumer"

    def __init__(self, streams: Streams, stream: str) -> None:
        super().__init__(streams, stream)
        self.given = 0  # id of the last element that was handed out
        self.fetched = 0  # id of the last one that we know the place of
        self.last = 0  # id of the newest element when we last heard
        self.acked = 0
        self._ranges: deque = deque()  # (first id, Range) of what is not split yet
        self._blocks = b""  # the range that is being split
        self._at = 0
        self._next = 0  # id of the first element at _at
        self._ready: list = []  # elements in order; those before _taken are gone
        self._taken = 0
        self._damage: tuple | None = None  # (id up to which elements are lost, why)
        self._corr = 0  # of a question that is not answered yet

    def receive(self, least: int, timeout_ms: int) -> tuple:
        """Return ``(id of the first, elements)``: ``least`` of them, or what there is after ``timeout_ms``.

        With ``least`` 0 wait for one, then return everything that is there.
        """
        self._enter()
        try:
            have = self.fetched - self.given
            if least == 0:
                self._fetch(0 if have else 1, EVERYTHING, 0 if have else timeout_ms)
            elif have < least:
                self._fetch(least - have, max(least - have, READ_AHEAD), timeout_ms)
            if self.fetched == self.given and timeout_ms == 0 and self._streams.settle_others():
                self._fetch(1, least or EVERYTHING, 0)
            n = self.fetched - self.given
            elements = self._take(min(least, n) if least else n)
            first = self.given + 1
            self.given += len(elements)
            return first, elements
        finally:
            self._busy.release()

    def _fetch(self, least: int, most: int, timeout_ms: int) -> None:
        if self._damage is not None:
            if self.fetched > self.given:
                return  # what came before it first
            (self.given, failure), self._damage = self._damage, None
            self.fetched = self.given
            raise failure
        streams = self._streams
        streams.gather()
        if not self._corr:  # else somebody was interrupted while he waited, and the answer is on its way
            body = frames.RECEIVE_FIELDS.pack(self.number, least, min(most, 0xFFFFFFFF), min(timeout_ms, 0xFFFFFFFF))
            self._corr = streams.session.request(frames.RECEIVE, body)
        reply = streams.answer(self._corr)
        self._corr = 0
        body = reply[1]
        if reply[0] == frames.DONE:
            try:
                Streams.number(reply)
            except StreamFailure as failure:
                _, last = frames.DONE_FIELDS.unpack_from(body)
                if last <= self.fetched:
                    raise
                self._damage = last, failure  # elements up to there are lost
                self._fetch(least, most, timeout_ms)
                return
        first, self.last, ranges = frames.decode_elements(body)
        for r in ranges:
            self._ranges.append((first, r))
            first += r.count
            self.fetched = first - 1

    def _take(self, n: int) -> list:
        """Split off the next ``n`` elements."""
        while len(self._ready) - self._taken < n:
            if self._taken:
                del self._ready[: self._taken]
                self._taken = 0
            self._split()
        elements = self._ready[self._taken : self._taken + n]
        self._taken += n
        return elements

    def _split(self) -> None:
        """hot: once per block."""
        if self._at >= len(self._blocks):
            self._next, r = self._ranges[0]
            data = self._read(r.place)  # If this fails, the next receive must find the range again.
            self._ranges.popleft()
            if r.single:
                self._add([data])
                return
            self._blocks, self._at = data, 0
        count, size = frames.BLOCK_HEAD.unpack_from(self._blocks, self._at)
        elements = frames.split(self._blocks, count, self._at + frames.BLOCK_HEAD.size)
        self._at += frames.BLOCK_HEAD.size + 4 * count + size
        self._add(elements)

    def _add(self, elements: list) -> None:
        had = self.given + len(self._ready) - self._taken + 1 - self._next
        self._next += len(elements)
        self._ready += elements[had:] if had > 0 else elements

    def _read(self, place: Place) -> bytes:
        mapping = self._streams.memory.mapping(place)
        if place.offset + place.length > mapping.size:
            raise wire.FrameError("elements lie outside their segment")
        data = ctypes.string_at(mapping.address + place.offset, place.length)
        if not self.open:  # closed by another thread: somebody else may be writing there
            self._refuse()
        return data

    def ack(self, id: int) -> None:
        """Say that no element up to ``id`` is needed any more."""
        self._enter()
        try:
            if id > self.given:
                raise StreamFailure(INVALID, f"element {id} of stream {self.stream} was not received yet")
            if id > self.acked:
                self.acked = id
                self._streams.session.send(wire.frame(frames.ACK, frames.ONE.pack(self.number, id)))
        finally:
            self._busy.release()


def _name(text: str) -> bytes:
    return text.encode()


def _bytes(element: Any) -> bytes:
    try:
        return bytes(memoryview(getattr(element, "data", element)))
    except TypeError:
        raise TypeError(f"an element is bytes-like, not {type(element).__name__}") from None
