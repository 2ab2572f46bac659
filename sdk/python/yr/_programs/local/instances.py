"""An instance in local mode: an object with a thread of its own, in which all of its methods run.

An instance with coroutine methods has an event loop there, on which they interleave.
"""

from __future__ import annotations

import asyncio
import logging
import queue
import threading
from collections import deque
from typing import Any, Callable

from yr._base.switching import Lock
from yr._core.services.execution import bound_method
from yr._programs.local.calls import ENDED, Call, Refused, Result, Value, here
from yr._programs.local.threads import start_thread

GRACE = 30  # seconds that __yr_shutdown__ is told it has
_log = logging.getLogger("yr")


class Instance:
    """One object and its thread.

    Calls of one caller run in the order in which they were made: one whose arguments are not there yet holds
    up those behind it, but nobody else's. ``_lock`` protects ``_lanes`` and ``_end``.
    """

    def __init__(self, id: str, name: str, ordered: bool, is_async: bool) -> None:
        self.id = id
        self.ended = threading.Event()  # its thread has
        self._name = name
        self._ordered = ordered
        self.made = Result()  # the constructor's outcome
        self._object: Any = None
        self._lock = Lock()
        self._lanes: dict[Any, deque[Call]] = {}  # caller -> calls that wait for their turn or their arguments
        self._end: Refused | None = None
        self._loop = asyncio.new_event_loop() if is_async else None
        self._ready: queue.SimpleQueue = queue.SimpleQueue()  # of calls; None is the last entry
        self._running: set = set()  # keeps the tasks of the event loop alive
        serve = self._serve if self._loop is None else self._serve_loop
        start_thread(serve, f"yr-{name}")

    def construct(self, make: Callable[..., Any], args: tuple, kwargs: dict, find: Callable[..., Any]) -> None:
        """Make the object, before anything else runs here."""

        def keep(*args: Any, **kwargs: Any) -> None:
            self._object = make(*args, **kwargs)

        self.submit(Call(keep, args, kwargs, [self.made]), find)

    def method(self, name: str) -> Callable[..., Any]:
        """Return what calls a method, which is looked up when the call runs."""
        return lambda *args, **kwargs: bound_method(self._object, name)(*args, **kwargs)

    def submit(self, call: Call, find: Callable[..., Any]) -> None:
        """Run a call when its turn has come."""
        lane = call.caller if self._ordered else call
        with self._lock:
            end = self._end
            if end is None:
                self._lanes.setdefault(lane, deque()).append(call)
        if end is not None:
            call.refuse(end)
            return
        call.when_ready(find, lambda: self._advance(lane))

    def terminate(self, why: str = "has ended: it was terminated") -> None:
        """Let what is running finish, refuse the rest, and run the object's shutdown hook."""
        with self._lock:
            if self._end is not None:
                return
            self._end = Refused(ENDED, f"instance {self._name} {why}")
            waiting = [call for lane in self._lanes.values() for call in lane]
            self._lanes.clear()
        for call in waiting:
            call.refuse(self._end)
        self._pass_on(None)

    def _advance(self, lane: Any) -> None:
        with self._lock:
            calls = self._lanes.get(lane)
            while calls and not calls[0].missing:
                self._pass_on(calls.popleft())
            if calls is not None and not calls:
                del self._lanes[lane]

    def _pass_on(self, call: Call | None) -> None:
        self._ready.put(call)
        if self._loop is not None:
            self._loop.call_soon_threadsafe(self._start)

    # ---- its thread

    def _serve(self) -> None:
        here.caller = self
        while (call := self._ready.get()) is not None:
            if self._is_made(call):
                call.run()
            del call
        self._shut_down()

    def _serve_loop(self) -> None:
        assert self._loop is not None
        here.caller = self
        asyncio.set_event_loop(self._loop)
        self._loop.run_forever()
        self._shut_down()
        self._loop.close()

    def _start(self) -> None:
        """On the loop: begin the next call, or stop when those that run have ended."""
        assert self._loop is not None
        call = self._ready.get()
        if call is not None and self._is_made(call):
            task = self._loop.create_task(call.run_async())
            self._running.add(task)
            task.add_done_callback(self._finished)
        elif call is None and not self._running:
            self._loop.stop()

    def _finished(self, task: asyncio.Task) -> None:
        self._running.discard(task)
        if self._end is not None and not self._running:
            asyncio.get_running_loop().stop()

    def _is_made(self, call: Call) -> bool:
        """Whether there is an object; if its constructor failed, so does every call."""
        made = self.made.result() if self.made.done() else None
        if made is None or isinstance(made, Value):
            return True
        call.refuse(made)
        return False

    def _shut_down(self) -> None:
        hook = getattr(self._object, "__yr_shutdown__", None)
        if hook is not None:
            try:
                hook(GRACE)
            except BaseException:
                _log.exception("__yr_shutdown__ of %s failed", self._name)
        self._object = None
        self.ended.set()
