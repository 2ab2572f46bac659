"""Generators in a worker: items leave one after the other while user code runs.

The producer waits when its caller has not taken a window of items: whoever reads slowly costs
neither memory nor anybody else's time. A waiting producer gives its CPU share back like any task that waits.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, Any

from yr._core.protocol import wire
from yr._core.services.execution import resume
from yr._core.services.items import LOST, WINDOW, WINDOW_BYTES
from yr.exception import YRRuntimeError

from .answers import encoder

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Protocol

    from yr._core.services.runtime import Runtime

    class Owner(Protocol):
        """What a giver needs of the worker's tasks."""

        runtime: Runtime
        yield_value: Callable[[float], Any] | None

        def carry(self, data: Any, most: int) -> tuple[Any, ...]:
            """Return a value as bytes or as a place, and the references inside."""

        def keep(self, frame: bytes, place: wire.Place | None = None) -> None:
            """Remember a frame for an agent that was restarted."""


INLINE_MAX = 4 << 10  # bytes of an item inside its message: those not taken must fit into what is said again
_FOREVER = float("inf")


class Unsendable(Exception):
    """An item could not be serialised or stored; the cause says why."""


class Giver:
    """The items of one task."""

    def __init__(self, tasks: Owner, task: tuple) -> None:
        self._tasks = tasks
        self._session = tasks.runtime.session
        self._delivery, self._id = task[:2]
        self._encode = encoder(task, tasks.runtime)
        chosen = getattr(task[6], "window", 0)
        self._window: int = chosen or WINDOW
        self._window_bytes: float = _FOREVER if chosen else WINDOW_BYTES
        self.reply: Any = None  # the value of the generator's present yield expression
        self._given = self._taken = 0
        self._ahead: deque = deque()  # sizes of the items that the caller has not taken
        self._bytes = 0  # their sum
        self._waiter: tuple | None = None  # (loop, future) of a coroutine that waits for the caller

    def told(self, taken: int) -> None:
        """The caller has taken so many items, or wants no more. Called by the thread that reads."""
        self._taken = max(self._taken, taken)
        waiter = self._waiter
        if waiter is not None and self._may_go_on():
            loop, future = waiter
            loop.call_soon_threadsafe(lambda: future.done() or future.set_result(None))

    def run(self, generator: Any) -> int:
        """Give the items of a generator, in this thread; return how many there were."""
        if hasattr(generator, "__aiter__"):
            import asyncio

            return asyncio.run(self.run_async(generator))
        for item in self._items(generator):
            self._give(item, generator)
            if not self._may_go_on():
                with self._tasks.runtime.blocked():
                    self._session.wait(self._may_go_on, _FOREVER)
            if self._taken >= wire.TAKES_AGAIN:
                _close(generator)
                break
        return self._count()

    async def run_async(self, generator: Any) -> int:
        """Give the items of a generator of either kind, in this coroutine; return how many there were."""
        is_async = hasattr(generator, "__aiter__")
        items = self._async_items(generator) if is_async else _in_turns(self._items(generator))
        async for item in items:
            self._give(item, generator)
            if not self._may_go_on():
                await self._room()
            if self._taken >= wire.TAKES_AGAIN:
                if is_async:
                    await generator.aclose()
                else:
                    _close(generator)
                break
        return self._count()

    def _items(self, generator: Any) -> Iterator[Any]:
        items = iter(generator)
        return _Replying(self, items) if self._tasks.yield_value else items

    def _async_items(self, generator: Any) -> AsyncIterator[Any]:
        return _Replying(self, generator) if self._tasks.yield_value and hasattr(generator, "asend") else generator

    def _count(self) -> int:
        """Return the call's result. A run that the node has cut short must never pass for a complete one."""
        if self._taken == wire.TAKES_AGAIN:
            text = "an item was lost with its node, and the generator could not run again; allow it more retries"
            raise Unsendable from YRRuntimeError(code=LOST, message=text)
        return self._given

    def _give(self, item: Any, generator: Any) -> None:
        tasks, session = self._tasks, self._session
        began = time.perf_counter() if tasks.yield_value else 0.0
        try:
            if self._given == wire.MAX_ITEMS:
                raise OverflowError(f"a generator gives at most {wire.MAX_ITEMS} items")
            value, contains = tasks.carry(self._encode(item), INLINE_MAX)
        except Exception as e:
            _close(generator)
            raise Unsendable from e
        if tasks.yield_value:
            self.reply = tasks.yield_value(time.perf_counter() - began)
        size = len(value) if type(value) is bytes else value.length
        self._ahead.append(size)
        self._bytes += size
        frame = wire.item(self._id, self._given, value, contains, self._delivery)
        self._given += 1
        tasks.keep(frame, None if type(value) is bytes else value)
        session.out.append(frame)
        if contains:
            session.pin_until_read(contains)
        session.queued()

    def _may_go_on(self) -> bool:
        ahead, behind = self._ahead, self._given - self._taken
        while len(ahead) > max(0, behind):
            self._bytes -= ahead.popleft()
        return len(ahead) < self._window and self._bytes < self._window_bytes

    async def _room(self) -> None:
        """Wait until the caller has taken enough."""
        import asyncio

        runtime, session = self._tasks.runtime, self._session
        loop = asyncio.get_running_loop()
        job = runtime.awaiting(None, 1)
        session.watch_callbacks(1)
        try:
            with runtime.blocked():
                session.flush()
                while True:
                    self._waiter = loop, loop.create_future()
                    if self._may_go_on():
                        return
                    await self._waiter[1]
        finally:
            self._waiter = None
            session.watch_callbacks(-1)
            runtime.awaiting(job, -1)


class _Replying:
    """Iterates over a generator of either kind, and sends the giver's reply into each ``yield``."""

    def __init__(self, giver: Giver, generator: Any) -> None:
        self._giver, self._generator = giver, generator

    def __iter__(self) -> _Replying:
        return self

    def __next__(self) -> Any:
        return resume(self._generator, self._giver.reply)

    def __aiter__(self) -> _Replying:
        return self

    def __anext__(self) -> Any:
        return self._generator.asend(self._giver.reply)


async def _in_turns(generator: Any) -> AsyncIterator:
    """Let the event loop do other things between the items of a plain generator."""
    import asyncio

    for item in generator:
        yield item
        await asyncio.sleep(0)


def _close(generator: Any) -> None:
    close = getattr(generator, "close", None)
    if close is not None:
        close()
