"""Polls the socket briefly before a thread blocks on it, because waking a core takes longer than most responses."""

from __future__ import annotations

import _thread
import select
from os import sched_yield
from time import perf_counter
from typing import Any

MOMENT = 0.0004  # seconds
LATE = 0.0001  # a spin that ends so much after its time has lost its core to another process
MAX_PENALTY = 4096  # waits without spinning, after a miss


class Spinner:
    """Spins only while that helps. After each miss it skips more waits; pkg/socket/spinner.go has the reasons."""

    def __init__(self) -> None:
        self._skip = self._busy_penalty = self._slow_penalty = 0

    def spin(self, sock: Any) -> None:
        """hot: return when the socket is readable or the time is up. It may be interrupted anywhere."""
        if self._skip > 0:
            self._skip -= 1
            return
        if _thread._count() > 1:  # threads other than the background thread would wait for the GIL
            return
        poller = select.poll()
        poller.register(sock, select.POLLIN)
        limit = perf_counter() + MOMENT
        while True:
            sched_yield()  # the responding process may need this core
            over = perf_counter() - limit
            if over > LATE:
                self._skip = self._busy_penalty = min(4 * self._busy_penalty + 1, MAX_PENALTY)
                return
            if over > 0:
                self._skip = self._slow_penalty = min(4 * self._slow_penalty + 1, MAX_PENALTY)
                return
            if poller.poll(0):
                self._busy_penalty -= (self._busy_penalty + 15) // 16
                self._slow_penalty //= 2
                return
