"""The main thread of an instance. Code is imported there and its event loop runs there, as in a program of its own.

So libraries can set signal handlers, and asynchronous code is served by the loop that it took when it was imported.
"""

from __future__ import annotations

import asyncio
import queue
import sys
import threading
from collections.abc import Coroutine
from concurrent.futures import Future
from typing import Any, Callable, TypeVar

from yr._worker.executor import new_event_loop

from .failure import said

T = TypeVar("T")


class MainThread:
    """``run`` is called by that thread, the rest by others. It takes calls until the first coroutine is started."""

    def __init__(self) -> None:
        self.shares_loop = False  # the code is asynchronous; other code may run the loop that it has found itself
        self._work: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._found = asyncio.new_event_loop()  # by code that asks for a loop while none runs
        self._kept = False  # such code holds it
        self._loop: asyncio.AbstractEventLoop | None = None  # that runs
        self._lock = threading.Lock()  # for choosing it
        self._over = False

    def run(self) -> None:
        """Until ``end``."""
        while not self._over:
            if self._loop is None:
                self._work.get()()
            else:
                asyncio.set_event_loop(self._loop)
                self._loop.run_forever()

    def call(self, function: Callable[[], T]) -> T:
        """Call a function while no loop runs, which Django and ``asyncio.run`` insist on."""
        future: Future[T] = Future()
        self._work.put(lambda: self._call(function, future))
        return future.result()

    def _call(self, function: Callable[[], T], future: Future[T]) -> None:
        asyncio.set_event_loop(self._found)
        own, holders = vars(threading.current_thread()), sys.getrefcount(self._found)
        try:
            try:
                own["_daemonic"] = True  # threads inherit it: one that polls from the start must not hold up the end
                result = function()
            finally:
                own["_daemonic"] = False
                asyncio.set_event_loop(self._found)
                self._kept = self._kept or sys.getrefcount(self._found) > holders
        except BaseException as e:
            future.set_exception(e)
        else:
            future.set_result(result)

    def start(self, coroutine: Coroutine[Any, Any, T]) -> Future[T]:
        """Have the loop run a coroutine: the loop that the code has kept, or else the fastest one."""
        with self._lock:
            if self._loop is None:
                usable = not self._found.is_closed() and not self._found.is_running()
                self._loop = self._found if self.shares_loop and self._kept and usable else new_event_loop()
                self._work.put(lambda: None)
        return asyncio.run_coroutine_threadsafe(_without_exit(coroutine), self._loop)

    def leave(self) -> None:
        """Have the worker shut down. The loop goes on meanwhile: ``pre_stop`` may need it."""
        self._soon(sys.exit)

    def end(self) -> None:
        """Let ``run`` return, and with it the process end."""
        self._over = True
        self._soon(lambda: self._loop.stop() if self._loop else None)

    def _soon(self, work: Callable[[], None]) -> None:
        if self._loop is None:
            self._work.put(work)
        else:
            self._loop.call_soon_threadsafe(work)


async def _without_exit(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        return await coroutine
    except (SystemExit, KeyboardInterrupt) as e:  # they would end the loop of all
        raise RuntimeError(said(e)) from e
