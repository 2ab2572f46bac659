"""``Queue``: a first-in, first-out queue in an actor, which tasks and actors can share."""

from __future__ import annotations

import asyncio
import queue
from collections import deque
from collections.abc import Iterable
from typing import Any, Callable

from yr.ray._objects import get, wait
from yr.ray.actor import ActorClass, kill
from yr.ray.exceptions import RayTaskError


class Empty(queue.Empty):
    """The queue had too few items in time."""


class Full(queue.Full):
    """The queue had too little room in time."""


class _QueueActor:
    """Holds the items. A batch is added or removed whole, or not at all."""

    def __init__(self, maxsize: int) -> None:
        self._capacity = maxsize if maxsize > 0 else float("inf")
        self._items: deque[Any] = deque()
        self._changed = asyncio.get_running_loop().create_future()  # resolved and replaced at every change

    def size(self) -> int:
        return len(self._items)

    qsize = size

    def empty(self) -> bool:
        return not self._items

    def full(self) -> bool:
        return len(self._items) >= self._capacity

    async def add_one(self, item: Any, timeout: float | None) -> bool:
        """A reference that is an argument of its own arrives as its value."""
        return await self.add([item], timeout)

    async def add(self, items: list[Any], timeout: float | None) -> bool:
        fits = await self._begin_change(lambda: len(self._items) + len(items) <= self._capacity, timeout)
        if fits:
            self._items.extend(items)
        return fits

    async def remove(self, count: int, timeout: float | None) -> list[Any] | None:
        if await self._begin_change(lambda: len(self._items) >= count, timeout):
            return [self._items.popleft() for _ in range(count)]
        return None

    async def _begin_change(self, possible: Callable[[], bool], timeout: float | None) -> bool:
        """Wait until a change is possible. The other waiters wake after the caller has made it."""
        loop = asyncio.get_running_loop()
        started = loop.time()
        while not possible():
            left = None if timeout is None else started + timeout - loop.time()
            if left is not None and left <= 0:
                return False
            await asyncio.wait([self._changed], timeout=left)
        self._changed.set_result(None)
        self._changed = loop.create_future()
        return True


_ACTOR_CLASS = ActorClass(_QueueActor, {})


class Queue:
    """A queue like ``queue.Queue``, with batches and coroutines. A ``maxsize`` of 0 is no limit."""

    def __init__(self, maxsize: int = 0, actor_options: dict[str, Any] | None = None) -> None:
        self.maxsize = maxsize
        self.actor: Any = _ACTOR_CLASS.options(**(actor_options or {})).remote(maxsize)

    def size(self) -> int:
        """Return the number of items."""
        return int(get(self.actor.size.remote()))

    qsize = __len__ = size

    def empty(self) -> bool:
        """Return whether the queue has no items."""
        return bool(get(self.actor.empty.remote()))

    def full(self) -> bool:
        """Return whether the queue has no room."""
        return bool(get(self.actor.full.remote()))

    def put(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        """Add an item, or raise ``Full``."""
        _check_added(get(self.actor.add_one.remote(item, _seconds(block, timeout))), block)

    async def put_async(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        """Like :meth:`put`, without blocking the event loop."""
        _check_added(await self.actor.add_one.remote(item, _seconds(block, timeout)), block)

    def put_nowait(self, item: Any) -> None:
        """Add an item at once, or raise ``Full``."""
        self.put(item, block=False)

    def put_nowait_batch(self, items: Iterable[Any]) -> None:
        """Add all items at once, or raise ``Full``."""
        _check_added(get(self.actor.add.remote(list(items), 0)))

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        """Remove and return the oldest item, or raise ``Empty``."""
        return _removed(get(self.actor.remove.remote(1, _seconds(block, timeout))), block)[0]

    async def get_async(self, block: bool = True, timeout: float | None = None) -> Any:
        """Like :meth:`get`, without blocking the event loop."""
        return _removed(await self.actor.remove.remote(1, _seconds(block, timeout)), block)[0]

    def get_nowait(self) -> Any:
        """Remove and return the oldest item at once, or raise ``Empty``."""
        return self.get(block=False)

    def get_nowait_batch(self, num_items: int) -> list[Any]:
        """Remove and return the oldest items at once, or raise ``Empty``."""
        if num_items < 0:
            raise ValueError(f"num_items must be at least 0, but is {num_items}")
        return _removed(get(self.actor.remove.remote(num_items, 0)))

    def shutdown(self, force: bool = False, grace_period_s: float = 5) -> None:
        """End the queue's actor. Without ``force``, the calls that were already made get time to arrive."""
        if self.actor is not None:
            if not force:
                wait([self.actor.size.remote()], timeout=grace_period_s)
            kill(self.actor)
            self.actor = None


def _seconds(block: bool, timeout: float | None) -> float | None:
    if block and timeout is not None and timeout < 0:
        raise ValueError(f"the timeout must be at least 0, but is {timeout}")
    return timeout if block else 0


def _check_added(added: bool, remote: bool = True) -> None:
    if not added:
        raise _error("put", Full("the queue has too little room"), remote)


def _removed(items: list[Any] | None, remote: bool = True) -> list[Any]:
    if items is None:
        raise _error("get", Empty("the queue has too few items"), remote)
    return items


def _error(method: str, cause: Exception, remote: bool) -> Exception:
    """On Ray, the error of a batch or of a blocking call is also a ``RayTaskError``."""
    return RayTaskError(method, str(cause), cause).as_instanceof_cause() if remote else cause
