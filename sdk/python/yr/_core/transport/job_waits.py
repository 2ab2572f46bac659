"""The program of a submitted job tells its node when it waits, so that the job's reservation is lent meanwhile."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from yr._base.context import worker_id
from yr._base.switching import RLock
from yr._core.protocol import wire


def job_worker() -> str:
    """Return the ID of the worker that runs this program as a submitted job, or ""."""
    return worker_id() if "YR_SUBMISSION_ID" in os.environ else ""


class JobWaits:
    """Counts the threads that wait."""

    def __init__(self, out: list[bytes]) -> None:
        """Send frames by appending them to ``out``."""
        self._out = out
        self._lock = RLock()
        self._waiting = 0

    @contextmanager
    def blocking(self) -> Iterator[None]:
        """Around a wait."""
        with self._lock:
            self._waiting += 1
            if self._waiting == 1:
                self._out.append(wire.blocked(wire.NO_YIELD))
        try:
            yield
        finally:
            with self._lock:
                self._waiting -= 1
                if not self._waiting:
                    self._out.append(wire.frame(wire.UNBLOCKED))

    def say_again(self, out: list[bytes]) -> None:
        """Tell a restarted daemon of a wait."""
        if self._waiting:
            out.append(wire.blocked(wire.NO_YIELD))
