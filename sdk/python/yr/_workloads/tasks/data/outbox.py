"""The updates of a worker's attempts, from when they are queued until the owner has stored them."""

from __future__ import annotations

import collections
from typing import Any, Callable, NamedTuple

from yr._workloads.tasks.data.protocol import Update, Work

_MAX_BYTES, _MAX_ENTRIES = 1 << 20, 2000  # after which the other entries wait for the next response


class Entry(NamedTuple):
    """Updates that travel in one response."""

    work: Work
    updates: list[Update]
    on_stored: Callable[[], Any] | None = None


class Outbox:
    """Any thread may add entries. Only one thread at a time takes them."""

    def __init__(self) -> None:
        self.is_urgent = False  # an attempt waits for the queued entries
        self.is_refused = False  # the owner had no space for the last response
        self._queued: collections.deque[Entry] = collections.deque()
        self._sent: list[Entry] = []  # the last response

    def add(self, entry: Entry) -> None:
        """Queue an entry."""
        self._queued.append(entry)

    def count(self) -> int:
        """Return the number of queued entries."""
        return len(self._queued)

    def is_due(self) -> bool:
        """Return whether the next response should leave now."""
        return self.is_urgent and not self.is_refused

    def take(self) -> list[Update]:
        """Return the next response. It repeats the last one, unless that was confirmed."""
        self.is_urgent = False
        size = sum(_size(update) for entry in self._sent for update in entry.updates)
        while self._queued and size < _MAX_BYTES and len(self._sent) < _MAX_ENTRIES:
            self._sent.append(self._queued.popleft())
            size += sum(map(_size, self._sent[-1].updates))
        if size >= _MAX_BYTES or len(self._sent) >= _MAX_ENTRIES:
            self.is_urgent = True
        return [update for entry in self._sent for update in entry.updates]

    def take_all(self) -> list[Update]:
        """Remove all queued updates, for a sender that repeats them itself."""
        return [update for _ in range(len(self._queued)) for update in self._queued.popleft().updates]

    def has_items(self) -> bool:
        """Return whether an item of a stream is queued."""
        return any("item" in update for entry in self._queued.copy() for update in entry.updates)

    def confirm(self) -> None:
        """Note that the last response is on disk."""
        sent, self._sent = self._sent, []
        for entry in sent:
            if entry.on_stored:
                entry.on_stored()

    def keep_sent(self, is_open: Callable[[Work], bool]) -> None:
        """Drop the sent entries of attempts whose end the owner has stored, since their tasks may be running again."""
        self._sent = [entry for entry in self._sent if is_open(entry.work)]

    def attempts(self) -> list[Work]:
        """Return the attempts that have unconfirmed updates."""
        return [entry.work for entry in (*self._sent, *self._queued.copy())]


def _size(update: Any) -> int:
    """hot: return about how many bytes an update has."""
    size = 0
    for value in update.values():
        kind = type(value)
        if kind is bytes or kind is str:
            size += len(value)
        elif kind is dict:
            size += _size(value)
    return size
