"""Captures the output of attempts by redirecting standard output and error to one unnamed file."""

from __future__ import annotations

import os
import sys
import tempfile
from typing import Any

MAX_LOG = 4 << 20  # bytes of an attempt
_FULL = b"\nyr: the log of this attempt has reached 4 MiB; the rest is left out\n"


class Output:
    """The captured output. Unlike a pipe, a file never blocks the writer. It is not thread-safe."""

    def __init__(self) -> None:
        with tempfile.TemporaryFile("a+b") as file:
            self._fd = os.open(f"/proc/self/fd/{file.fileno()}", os.O_RDWR | os.O_APPEND)
        streams: tuple[Any, ...] = (sys.stdout, sys.stderr)
        for number, stream in enumerate(streams, 1):
            stream.reconfigure(line_buffering=True)
            os.dup2(self._fd, number)
        self._taken = 0

    def discard(self) -> None:
        """Discard the output. Call this only before the attempt's first ``take``."""
        os.ftruncate(self._fd, 0)

    def take(self, update: dict[str, Any], last: bool) -> None:
        """hot: add new output to ``update``. With ``last``, start the next attempt's log."""
        size = os.lseek(self._fd, 0, os.SEEK_END)
        if self._taken < size and self._taken <= MAX_LOG:
            text = os.pread(self._fd, min(size, MAX_LOG) - self._taken, self._taken)
            if size > MAX_LOG:
                text += _FULL
            self._taken += len(text)
            update["log"], update["log_end"] = text, self._taken
        if size and (last or self._taken > MAX_LOG):
            os.ftruncate(self._fd, 0)
        if last:
            if leaving := update.get("sleep") or update.get("restart"):
                leaving["logged"] = self._taken
            self._taken = 0
