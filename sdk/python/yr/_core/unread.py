"""Exceptions of calls whose results the program never read. They are printed when its session ends."""

from __future__ import annotations

import contextlib
import sys

from yr.exception import summary_of

MAX_UNREAD = 64  # each keeps its pickled exception
MAX_READ = 10_000
SHOWN = 5


class Unread:
    """Exceptions are told apart by their bytes, so one that is read through a dependent call counts as read.

    Each step is one operation on a dict or a set, so no lock is needed.
    """

    def __init__(self) -> None:
        self._calls: dict[bytes, bytes] = {}  # exception -> the first call that raised it
        self._read: set[int] = set()  # hashes of exceptions

    def arrived(self, call: bytes, payload: bytes) -> None:
        """Note that a call has failed."""
        if len(self._calls) < MAX_UNREAD and hash(payload) not in self._read:
            self._calls.setdefault(payload, call)

    def read(self, payload: bytes) -> None:
        """Note that the program has got an exception."""
        if len(self._read) >= MAX_READ:
            self._read.clear()
        self._read.add(hash(payload))
        self._calls.pop(payload, None)

    def report(self) -> None:
        """Print the exceptions that are still unread to the standard error."""
        calls, self._calls = list(self._calls.items()), {}
        lines = [
            f"yr: call {call.decode()} failed, and this program never read its result: {summary_of(payload)}\n"
            for payload, call in calls[:SHOWN]
        ]
        if len(calls) > SHOWN:
            lines.append("yr: more calls failed unread; `yr why CALL` shows the exception of a call\n")
        if lines and sys.stderr is not None:
            with contextlib.suppress(OSError, ValueError):  # it may be closed by now
                sys.stderr.write("".join(lines))
