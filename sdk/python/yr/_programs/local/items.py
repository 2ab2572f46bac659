"""Generators in local mode: the function runs in its thread, and stays a few items ahead of whoever takes them."""

from __future__ import annotations

import asyncio
import inspect
import threading
from collections import deque
from typing import TYPE_CHECKING, Any, Callable

from yr._programs.local.calls import WAS_CANCELLED, Outcome, Result, Value, known, settle

if TYPE_CHECKING:
    from contextlib import AbstractContextManager
    from typing import Protocol

    from yr.object_ref import ObjectRef

    class Owner(Protocol):
        """What items need of the local runtime."""

        def blocked(self) -> AbstractContextManager[None]:
            """Surround a wait."""

        def refer(self, result: Result) -> ObjectRef:
            """Return a new reference to a result."""


AHEAD = 64  # items that may wait to be taken, as in a cluster


class Items:
    """What ``ObjectRefGenerator`` reads. ``_changed`` protects everything."""

    def __init__(self, runtime: Owner, id: bytes, window: int = 0) -> None:
        self.id = id
        self._runtime = runtime
        self._changed = threading.Condition()
        self._ready: deque[Result] = deque()
        self._over = False  # there will be no more
        self._left = False  # nobody takes them any more
        self._most: float = window or AHEAD
        self._arrival: Result | None = None  # is settled at the next item, or at the end
        self.result = Result()  # of the call
        self.result.add_done_callback(lambda result: self.end(result.result()))

    # ---- the caller's side

    def next(self) -> ObjectRef | None:
        """Wait for the next item; ``None`` after the last."""
        with self._runtime.blocked(), self._changed:
            self._changed.wait_for(lambda: self._ready or self._over)
            if not self._ready:
                return None
            item = self._ready.popleft()
            self._changed.notify_all()
        return self._runtime.refer(item)

    async def next_async(self) -> ObjectRef | None:
        """Likewise without blocking the event loop."""
        return await asyncio.get_running_loop().run_in_executor(None, self.next)

    def readiness(self) -> Result:
        """Return a future that is done when :meth:`next` would not wait."""
        with self._changed:
            if self._ready or self._over or self.result.done():
                return known(Value(None))
            self._arrival = self._arrival or Result()
            return self._arrival

    def completed(self, keep_window: bool = False) -> ObjectRef:
        """Return a reference to the call's own result. Without ``keep_window``, the function runs to its end."""
        with self._changed:
            self._most = self._most if keep_window else float("inf")
            self._changed.notify_all()
        return self._runtime.refer(self.result)

    def exhausted(self) -> bool:
        """Return whether :meth:`next` would return None at once."""
        with self._changed:
            return self._over and not self._ready

    def cancel(self) -> None:
        """End the items with the error of a cancelled call. The function stops at its next ``yield``."""
        if call := self.result.call:
            call.cancel()
            settle(self.result, WAS_CANCELLED)

    def abandon(self) -> None:
        """Nobody takes items any more: the function ends at its next ``yield``. Takes no lock: a finalizer calls it."""
        self._left = self._most != float("inf")  # after completed(), somebody may still wait for the end

    # ---- the function's side

    def draining(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return what calls a generator function and gives its items."""

        def drain(*args: Any, **kwargs: Any) -> Any:
            items = function(*args, **kwargs)
            if inspect.isasyncgen(items):
                return self._drain_async(items)
            for item in items:
                if not self._give(known(Value(item))):
                    items.close()
                    break
            return None

        return drain

    async def _drain_async(self, items: Any) -> None:
        async for item in items:
            while not self._give(known(Value(item)), wait=0):
                if self._left or self._over:
                    return await items.aclose()
                await asyncio.sleep(0.001)
        return None

    def end(self, outcome: Outcome) -> None:
        """The function has ended; what it raised is the last item."""
        with self._changed:
            if not isinstance(outcome, Value):
                self._ready.append(known(outcome))
            self._over = True
            self._announce()

    def _announce(self) -> None:
        self._changed.notify_all()
        if self._arrival is not None:
            settle(self._arrival, Value(None))
            self._arrival = None

    def _give(self, item: Result, wait: float = 0.1) -> bool:
        """Add an item when there is room; false if nobody wants it, or without ``wait`` if there is none."""
        with self._changed:
            while len(self._ready) >= self._most:
                if self._left or self._over or not wait:
                    return False
                self._changed.wait(wait)  # nobody tells of abandon(), which must take no lock
            if self._left or self._over:
                return False
            self._ready.append(item)
            self._announce()
            return True
