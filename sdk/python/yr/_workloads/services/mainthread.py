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
from yr._workloads.services.failure import message_of

T = TypeVar("T")

# Seconds that the main thread sleeps at most. A signal that the kernel gives to another thread does not wake it.
_SIGNAL_DELAY = 0.5


class MainThread:
    """The main thread calls ``run``; other threads call the rest. ``call`` works only before the first ``start``."""

    def __init__(self) -> None:
        self.shares_loop = False  # the code is asynchronous; synchronous code may run the default loop itself
        self._work: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._default_loop = asyncio.new_event_loop()  # for code that asks for a loop while none runs
        self._default_loop_held = False  # user code has a reference to the default loop
        self._loop: asyncio.AbstractEventLoop | None = None  # the running loop
        self._lock = threading.Lock()  # protects the choice of _loop
        self._ended = False

    def run(self) -> None:
        """Run calls, and later the event loop, until ``end``."""
        while not self._ended:
            if self._loop is None:
                self._next_work()()
            else:
                asyncio.set_event_loop(self._loop)
                _run_forever(self._loop)

    def _next_work(self) -> Callable[[], None]:
        try:
            return self._work.get(timeout=_SIGNAL_DELAY)
        except queue.Empty:
            return lambda: None

    def call(self, function: Callable[[], T]) -> T:
        """Call a function while no loop runs, which Django and ``asyncio.run`` insist on."""
        future: Future[T] = Future()
        self._work.put(lambda: self._call(function, future))
        return future.result()

    def _call(self, function: Callable[[], T], future: Future[T]) -> None:
        asyncio.set_event_loop(self._default_loop)
        own, holders = vars(threading.current_thread()), sys.getrefcount(self._default_loop)
        try:
            try:
                own["_daemonic"] = True  # new threads inherit this, so a polling thread cannot delay the exit
                result = function()
            finally:
                own["_daemonic"] = False
                asyncio.set_event_loop(self._default_loop)
                self._default_loop_held = self._default_loop_held or sys.getrefcount(self._default_loop) > holders
        except BaseException as e:
            future.set_exception(e)
        else:
            future.set_result(result)

    def start(self, coroutine: Coroutine[Any, Any, T]) -> Future[T]:
        """Run a coroutine on the default loop if user code holds that loop, or else on the fastest available loop."""
        with self._lock:
            if self._loop is None:
                usable = not self._default_loop.is_closed() and not self._default_loop.is_running()
                self._loop = (
                    self._default_loop if self.shares_loop and self._default_loop_held and usable else new_event_loop()
                )
                self._work.put(lambda: None)
        return asyncio.run_coroutine_threadsafe(_without_exit(coroutine), self._loop)

    def shut_down(self) -> None:
        """Shut the worker down. The loop keeps running meanwhile, because ``pre_stop`` may need it."""
        self._soon(sys.exit)

    def end(self) -> None:
        """Make ``run`` return, which ends the process."""
        self._ended = True
        self._soon(lambda: self._loop.stop() if self._loop else None)

    def _soon(self, work: Callable[[], None]) -> None:
        if self._loop is None:
            self._work.put(work)
        else:
            self._loop.call_soon_threadsafe(work)


def _run_forever(loop: asyncio.AbstractEventLoop) -> None:
    timer: asyncio.TimerHandle

    def wake() -> None:
        nonlocal timer
        timer = loop.call_later(_SIGNAL_DELAY, wake)

    timer = loop.call_later(_SIGNAL_DELAY, wake)
    try:
        loop.run_forever()
    finally:
        timer.cancel()


async def _without_exit(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        return await coroutine
    except (SystemExit, KeyboardInterrupt) as e:  # these would stop the shared loop
        raise RuntimeError(message_of(e)) from e
