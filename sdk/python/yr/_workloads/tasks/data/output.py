"""Captures the output of attempts in a file, or in memory if a worker runs several at once."""

from __future__ import annotations

import collections
import functools
import os
import sys
import tempfile
from typing import Any, Callable

from yr._workloads.tasks.data.protocol import Update

MAX_LOG = 4 << 20  # bytes of an attempt
_FULL = b"\nyr: the log of this attempt has reached 4 MiB; the rest is left out\n"


class Output:
    """The captured output. Unlike a pipe, a file never blocks the writer. It is not thread-safe."""

    def __init__(self) -> None:
        with tempfile.TemporaryFile("a+b") as file:
            self._fd = os.open(f"/proc/self/fd/{file.fileno()}", os.O_RDWR | os.O_APPEND)
        self._originals = {number: os.dup(number) for number in (1, 2)}
        streams: tuple[Any, ...] = (sys.stdout, sys.stderr)
        for number, stream in enumerate(streams, 1):
            stream.reconfigure(line_buffering=True)
            os.dup2(self._fd, number)
        self._taken = 0

    def close(self) -> None:
        """Send further output to the worker's own log."""
        for number, original in self._originals.items():
            os.dup2(original, number)
            os.close(original)
        os.close(self._fd)

    def discard(self) -> None:
        """Discard the output. Call this only before the attempt's first ``take``."""
        os.ftruncate(self._fd, 0)

    def take(self, update: Update, last: bool) -> None:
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
            _note_logged(update, self._taken)
            self._taken = 0


class Log:
    """The output of one attempt of a shared worker. Any thread may write."""

    def __init__(self) -> None:
        self._chunks: collections.deque[bytes] = collections.deque()
        self._written = self._taken = 0  # bytes

    def write(self, text: str) -> int:
        """Append text, up to the limit."""
        data, room = str.encode(text, errors="backslashreplace"), MAX_LOG - self._written
        self._written += len(data)
        if room >= 0:
            self._chunks.append(data if len(data) <= room else data[:room] + _FULL)
        return len(text)

    def discard(self) -> None:
        """See ``Output.discard``."""
        self._chunks.clear()
        self._written = 0

    def take(self, update: Update, last: bool) -> None:
        """Add new output to ``update``."""
        if self._chunks:
            text = b"".join(self._chunks.popleft() for _ in range(len(self._chunks)))
            self._taken += len(text)
            update["log"], update["log_end"] = text, self._taken
        _note_logged(update, self._taken)


def _note_logged(update: Update, size: int) -> None:
    if leaving := update.get("sleep") or update.get("restart"):
        leaving["logged"] = size


def route(current: Callable[[], Output | Log | None]) -> None:
    """Send text to the writer's log. The streams are changed in place, because logging handlers already hold them."""

    def write(original: Callable[[str], int], text: str) -> int:
        log = current()
        return log.write(text) if isinstance(log, Log) else original(text)

    streams: tuple[Any, ...] = (sys.stdout, sys.stderr)
    for stream in streams:
        stream.write = functools.partial(write, stream.write)
