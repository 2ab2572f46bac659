"""Passes the events of a streaming handler from its thread to the thread that sends them."""

from __future__ import annotations

import contextvars
import queue
import threading
from collections.abc import Iterator
from typing import Callable

EVENT_PREFIX = b"\x01"
MAX_BUFFERED = 4  # events that are written but not yet sent


class Events:
    """The event queue of one request."""

    def __init__(self) -> None:
        self._queue: queue.Queue[bytes] = queue.Queue(MAX_BUFFERED)
        self.abandoned = False

    def write(self, text: str) -> None:
        """Queue an event. Blocks while the queue is full."""
        if self.abandoned:
            raise BrokenPipeError("nobody reads this stream any more")
        self._queue.put(EVENT_PREFIX + text.encode())

    def of(self, handle: Callable[[], bytes]) -> Iterator[bytes]:
        """Run ``handle``. Yield its events, and then its return value."""
        run = contextvars.copy_context().run  # with the request's trace
        threading.Thread(target=lambda: self._queue.put(run(handle)), name="yr-handler", daemon=True).start()
        try:
            while (item := self._queue.get()).startswith(EVENT_PREFIX):
                yield item
        finally:
            self.abandoned = True
        yield item
