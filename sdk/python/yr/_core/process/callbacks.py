"""Runs user code that waited for an object: one call after the other, on a thread of its own."""

from __future__ import annotations

import queue
import sys
import threading
from typing import Callable

from yr._base.switching import RLock


class Callbacks:
    """The thread starts with the first call."""

    def __init__(self) -> None:
        self._lock = RLock()  # never held while waiting: the thread that reads the session comes here
        self._calls: queue.SimpleQueue | None = None

    def run(self, call: Callable[[], None]) -> None:
        """Have ``call()`` run soon; what it raises is printed."""
        with self._lock:
            if self._calls is None:
                self._calls = queue.SimpleQueue()
                threading.Thread(target=_serve, args=(self._calls,), name="yr-callbacks", daemon=True).start()
        self._calls.put(call)

    def close(self) -> None:
        """End the thread when it has run what is there."""
        if self._calls is not None:
            self._calls.put(None)


def _serve(calls: queue.SimpleQueue) -> None:
    while (call := calls.get()) is not None:
        try:
            call()
        except Exception:
            sys.excepthook(*sys.exc_info())
        del call
