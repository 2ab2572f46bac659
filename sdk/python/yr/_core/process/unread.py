"""Exceptions of calls whose results the program never read.

Each is printed when the last reference to its results is gone, or else when the session ends.
"""

from __future__ import annotations

import contextlib
import sys
import time
from collections import deque
from collections.abc import Container

from yr.exception import summary_of

MAX_UNREAD = 64  # each keeps its pickled exception
MAX_READ = 10_000
MAX_OBJECTS = 10_000  # of one exception; references to older objects do not delay its report
SHOWN = 5  # in each period, and at the end
PERIOD = 60.0  # seconds


class Unread:
    """Exceptions are told apart by their bytes, so one that is read through a dependent call counts as read.

    Each step is one operation on a dict or a set, so no lock is needed.
    """

    def __init__(self) -> None:
        self._calls: dict[bytes, tuple[bytes, deque[bytes]]] = {}  # exception -> its first call, and its objects
        self._shown, self._period_ends = 0, 0.0
        self._read: set[int] = set()  # hashes of exceptions

    def arrived(self, call: bytes, payload: bytes, objects: list[bytes]) -> None:
        """Note that a call has failed, and which objects hold its exception."""
        if (payload in self._calls or len(self._calls) < MAX_UNREAD) and hash(payload) not in self._read:
            first = deque(objects, MAX_OBJECTS)
            _, known = self._calls.setdefault(payload, (call, first))
            if known is not first:
                known.extend(objects)

    def read(self, payload: bytes) -> None:
        """Note that the program has got an exception."""
        if len(self._read) >= MAX_READ:
            self._read.clear()
        self._read.add(hash(payload))
        self._calls.pop(payload, None)

    def report_dropped(self, referenced: Container[bytes]) -> None:
        """Print the exceptions that this process can no longer read. Only the background thread calls this."""
        for payload, (call, objects) in self._calls.copy().items():
            while objects and objects[0] not in referenced:
                objects.popleft()
            if not objects and self._may_show() and self._calls.pop(payload, None) is not None:
                self._shown += 1
                self.read(payload)
                _print([_describe(call, payload)])

    def _may_show(self) -> bool:
        if time.monotonic() >= self._period_ends:
            self._shown, self._period_ends = 0, time.monotonic() + PERIOD
        return self._shown < SHOWN

    def report(self) -> None:
        """Print the exceptions that are still unread."""
        calls, self._calls = list(self._calls.items()), {}
        lines = [_describe(call, payload) for payload, (call, _) in calls[:SHOWN]]
        if len(calls) > SHOWN:
            lines.append("yr: more calls failed unread; `yr why CALL` shows the exception of a call\n")
        _print(lines)


def _describe(call: bytes, payload: bytes) -> str:
    return f"yr: call {call.decode()} failed, and this program never read its result: {summary_of(payload)}\n"


def _print(lines: list[str]) -> None:
    if lines and sys.stderr is not None:
        with contextlib.suppress(OSError, ValueError):  # it may be closed by now
            sys.stderr.write("".join(lines))
