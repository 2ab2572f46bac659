"""Threads for functions in local mode: as many at once as a node has workers, not counting those that wait.

A function that waits for others gives its place away. So functions may call functions to any depth, and a
thousand calls do not start a thousand threads.
"""

from __future__ import annotations

import queue
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import Context
from typing import Callable

from yr._base.switching import Lock
from yr._programs.local.calls import Call, Refused, here


def start_thread(target: Callable[[], None], name: str) -> None:
    """Start a thread in an empty context, so that ``yr.testing`` does not take it for a thread of the calling task."""
    Context().run(threading.Thread(target=target, name=name, daemon=True).start)


class Threads:
    """Runs calls in the order in which they became ready. ``_lock`` protects everything but the queue.

    A call on the queue has a thread that will take it: one that was free, or a new one.
    """

    def __init__(self, most: int) -> None:
        self._most = most  # that run at once, or are kept for later
        self._lock = Lock()
        self._given: queue.SimpleQueue = queue.SimpleQueue()
        self._later: deque[Call] = deque()  # for which there is no room yet
        self._working = 0  # calls that were given and do not wait for others
        self._free = 0  # threads that nothing was given to
        self._closed: Refused | None = None

    def start(self, call: Call) -> None:
        """Run a call as soon as there is room."""
        with self._lock:
            closed = self._closed
            if closed is None:
                self._later.append(call)
                self._give()
        if closed is not None:
            call.refuse(closed)

    def close(self, why: Refused) -> None:
        """Refuse what has not begun. What runs goes on: a thread cannot be ended."""
        with self._lock:
            self._closed = why
            left, self._later = self._later, deque()
            free, self._free = self._free, 0
        for _ in range(free):
            self._given.put(None)
        for call in left:
            call.refuse(why)

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Around what a function waits for."""
        if not getattr(here, "counted", False):
            yield
            return
        with self._lock:
            self._working -= 1
            self._give()
        try:
            yield
        finally:
            with self._lock:
                self._working += 1

    def _give(self) -> None:
        while self._later and self._working < self._most:
            self._working += 1
            if self._free:
                self._free -= 1
            else:
                start_thread(self._serve, "yr-task")
            self._given.put(self._later.popleft())

    def _serve(self) -> None:
        here.counted = True
        while (call := self._given.get()) is not None:
            here.caller = call
            call.run()
            here.caller = call = None
            with self._lock:
                self._working -= 1
                if self._closed or self._free >= self._most:  # functions that waited had let others in
                    return
                self._free += 1
                self._give()
