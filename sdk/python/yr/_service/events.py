"""Events that a handler writes, on their way from its thread to the one that sends them."""

from __future__ import annotations

import contextvars
import queue
import threading
from collections.abc import Iterator
from typing import Callable

AN_EVENT = b"\x01"
AHEAD = 4  # events that a handler may have written and that are not sent


class Events:
    """Those of one request."""

    def __init__(self) -> None:
        self._queue: queue.Queue[bytes] = queue.Queue(AHEAD)
        self.abandoned = False

    def write(self, text: str) -> None:
        """Waits while the client is behind."""
        if self.abandoned:
            raise BrokenPipeError("nobody reads this stream any more")
        self._queue.put(AN_EVENT + text.encode())

    def of(self, handle: Callable[[], bytes]) -> Iterator[bytes]:
        """Run ``handle``; yield its events, and what it returns as the last."""
        run = contextvars.copy_context().run  # with the request's trace
        threading.Thread(target=lambda: self._queue.put(run(handle)), name="yr-handler", daemon=True).start()
        try:
            while (item := self._queue.get()).startswith(AN_EVENT):
                yield item
        finally:
            self.abandoned = True
        yield item
