"""Items of calls that give them one after the other (generators), as their caller sees them.

Items are pushed to us like results, and each is an object that we refer to from then on. The producer may
be ahead of us by a window; TAKEN tells it how far we are. Dropping an :class:`Items` drops what came and
was not taken, and the reference to the call, which tells the agent that nobody wants more.
"""

from __future__ import annotations

import io
import pickle
from collections import deque
from typing import TYPE_CHECKING, Any, Callable

from yr._core.encoding import portable, serialization
from yr._core.process.references import AWAY, Callback
from yr._core.protocol import wire
from yr._core.protocol.wire import Failure, Place
from yr.generator import completions
from yr.object_ref import ObjectRef

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager
    from typing import Protocol

    from yr._core.protocol.ids import Sequence
    from yr._core.transport.session import Session

    class Owner(Protocol):
        """What items need of their runtime."""

        session: Session
        awaiting: Callable[[Any, int], Any]
        _sequence: Sequence

        def blocked(self) -> AbstractContextManager[None]:
            """Surround a wait."""

        def _check_open(self, prefix: str) -> None: ...


WINDOW = 64  # items that a producer may be ahead of its caller
WINDOW_BYTES = 16 << 20  # and the size at which it waits, however few they are
LOST = 3002
_FOREVER = float("inf")


class Items:
    """What one call has given. Any thread may take items, each is taken once."""

    def __init__(self, runtime: Owner, id: bytes, window: int = 0) -> None:
        self.id = id
        self._report_every = 1 if 0 < window <= WINDOW else WINDOW // 2  # items taken for each TAKEN
        self.received = 0
        self.unbounded = False  # the producer does not wait for items to be taken
        self._runtime = runtime
        self._session = runtime.session
        self._values = runtime.session.objects.values
        self._marker = ObjectRef(id)  # the result of the call: its value, or error, is the end
        self._refs: deque = deque()
        self._taken = self._told = self._bytes = 0
        self._failed = False  # an item was the error
        self._sleepers: list = []  # functions that wake a coroutine
        self._watched = False

    def file(self, index: int, value: Any, contains: list) -> None:
        """An item has come. Called by the thread that reads."""
        id = item_id(self.id, index)
        if index < self.received:
            return  # a restarted daemon says it again
        if index > self.received and not self._failed:
            value, contains = self._loss(index), []
        self.received = index + 1
        self._values[id] = AWAY if value is wire.ELSEWHERE else value
        if contains:
            self._session.objects.contains[id] = contains
        if isinstance(value, Failure) and value.serialized:
            self._session.objects.unread.arrived(self.id, value.payload, [id])
        ref = ObjectRef(id)
        if not self._failed:
            self._refs.append(ref)
            self._failed = isinstance(value, Failure)
        if id in (objects := self._session.objects).watch:  # through a reference from peek
            objects.news.append(id)
            objects.tell()
        self._wake()

    def next(self) -> ObjectRef | None:
        """Wait for the next item; ``None`` if there is none."""
        session = self._session
        while True:
            over = self._over()
            try:
                return self._take()
            except IndexError:
                if over:
                    return self._end()
            session.flush()
            session.poll()
            if not self.ready():
                with self._runtime.blocked():
                    session.wait(self.ready, _FOREVER)
                self._check_open()

    async def next_async(self) -> ObjectRef | None:
        """Await the next item; ``None`` if there is none."""
        import asyncio

        runtime, session = self._runtime, self._session
        while True:
            over = self._over()
            try:
                return self._take()
            except IndexError:
                if over:
                    return self._end()
            self._check_open()
            loop = asyncio.get_running_loop()
            arrived = loop.create_future()
            self._sleepers.append(lambda loop=loop, arrived=arrived: _resolve(loop, arrived))
            if not self._watched:
                self._watched = True
                session.objects.add_watch([self.id], Callback(self._wake))
            if self.ready():
                self._wake()
            job = runtime.awaiting(None, 1)
            session.watch_callbacks(1)
            session.flush()
            try:
                await arrived
            finally:
                session.watch_callbacks(-1)
                runtime.awaiting(job, -1)

    def completed(self, keep_window: bool = False) -> ObjectRef:
        """Return the reference to the call's own result. Without ``keep_window``, the producer runs to its end."""
        completions[self.id] = self._marker
        if not self.unbounded and not keep_window:
            self.unbounded = True
            if self.id in self._session.calls:
                self._session.send(wire.taken(self.id, wire.TAKES_ALL))
        return self._marker

    def exhausted(self) -> bool:
        """Return whether :meth:`next` would return None at once."""
        outcome = self._outcome()
        return outcome is not None and not self._refs and (self._failed or not isinstance(outcome, Failure))

    def abandon(self) -> None:
        """Nobody wants the items any more. Takes no lock: called by the garbage collector."""
        if self._session.generators.pop(self.id, None) is not None:
            sequence, outcome = self._runtime._sequence, self._values.get(self.id)
            is_complete = outcome is not None and not isinstance(outcome, Failure)
            gap = sequence.COMPLETE_GAP if is_complete else sequence.ROOM_GAP
            sequence.left.append((self.id, self.received + gap))

    def _take(self) -> ObjectRef:
        ref = self._refs.popleft()
        value = self._values.get(ref._id)
        self._bytes += len(value) if type(value) is bytes else value.length if type(value) is Place else WINDOW_BYTES
        self._taken += 1
        if self._taken - self._told >= self._report_every or 2 * self._bytes >= WINDOW_BYTES:
            self._told, self._bytes = self._taken, 0
            if self.id in self._session.calls:
                self._session.send(wire.taken(self.id, self._taken))
        return ref

    def _outcome(self) -> Any:
        """Return the call's result, None before its end, or an error if its last items have not arrived."""
        outcome = self._values.get(self.id)
        if type(outcome) is bytes and (count := _count_in(outcome)) > self.received:
            outcome = self._values[self.id] = self._loss(count)
        return outcome

    def _loss(self, below: int) -> Failure:
        text = f"items {self.received} to {below - 1} of {self.id.decode()} were lost with the node's daemon"
        return Failure(LOST, False, text.encode())

    def _over(self) -> bool:
        return self._values.get(self.id) is not None

    def ready(self) -> bool:
        """Return whether :meth:`next` would return without waiting."""
        return bool(self._refs) or self._over()

    def _end(self) -> ObjectRef | None:
        """The call has ended. If nobody said why as an item, the connection is gone."""
        outcome = self._outcome()
        if self._failed or not isinstance(outcome, Failure):
            return None
        self._failed = True
        id = item_id(self.id, self.received)
        self._values[id] = outcome
        return ObjectRef(id)

    def _check_open(self) -> None:
        if self._session.dead and not self.ready():
            self._runtime._check_open("failed to get object")

    def _wake(self) -> None:
        while self._sleepers:
            self._sleepers.pop()()


class _EndReader(pickle.Unpickler):
    """Reads the result of a Python generator as its number of items."""

    def find_class(self, module: str, name: str) -> Callable[..., int]:
        return lambda count, *_: count


def _count_in(result: bytes) -> int:
    """Return the number of items that a generator's result reports."""
    body = result[serialization.HEAD_LEN :]
    if result.startswith(serialization.PLAIN_PICKLE):
        return _EndReader(io.BytesIO(body)).load()
    return portable.loads(body)


def item_id(call: bytes, index: int) -> bytes:
    """Return the name of an item: as many numbers behind its call as came before, and one."""
    return b"%b%011x" % (call[: wire.PREFIX_LEN], int(call[wire.PREFIX_LEN :], 16) + 1 + index)


def on_item(generators: dict, objects: Any, buf: bytes, pos: int, end: int) -> None:
    """File a RESULT that is an item. ``generators`` has the :class:`Items` that somebody still wants."""
    call, index, value, contains = wire.decode_item(buf, pos, end)
    items = generators.get(call)
    if items is not None:
        items.file(index, value, contains)
        return
    id = item_id(call, index)  # the agent has counted a reference for us
    if id not in objects.values:
        objects.values[id] = value
        objects.dropped.append(id)


def _resolve(loop: Any, future: Any) -> None:
    def resolve() -> None:
        if not future.done():
            future.set_result(None)

    call: Callable[[], None] = resolve
    try:
        loop.call_soon_threadsafe(call)
    except RuntimeError:
        pass  # the loop was closed meanwhile; nobody waits any more
