"""Keeps a loop of ``ready, rest = yr.wait(rest, 1)`` from checking and scanning every reference in each round."""

from __future__ import annotations

import bisect
import heapq
import time
from typing import Any

from yr.object_ref import ObjectRef

MIN_LENGTH = 64  # shorter lists are scanned
KEEP_SECONDS = 1.0  # a list keeps its objects alive, so an unused one is dropped


class WaitList:
    """A private copy of the unready references that a wait has returned. One thread uses it at a time.

    Once it is indexed, it is a watcher of the session's objects. A rank is a position at the time of indexing.
    """

    def __init__(self, refs: list[ObjectRef]) -> None:
        self.refs = refs.copy()
        self.expires = 0.0
        self.pending: dict[Any, int] = {}  # the ranks of the IDs that are not known to be ready
        self.ranks: list[int] = []  # of refs; empty until the list is indexed
        self._ready: list[int] = []  # a heap of ranks
        self._notified: list[bytes] = []
        self.notify = self._notified.append  # any thread may call it, also twice for one ID

    def index(self) -> list[bytes]:
        """Rank the references, and return the IDs to watch."""
        ids = [ref._id for ref in self.refs]
        self.ranks = list(range(len(ids)))
        self.pending = dict(zip(ids, self.ranks))
        return ids

    def may_have(self, count: int) -> bool:
        """Return whether so many references may be ready. Any thread may call it."""
        return len(self._ready) + len(self._notified) >= count

    def count_ready(self) -> int:
        """Return the number of ready references."""
        while self._notified:
            if (rank := self.pending.pop(self._notified.pop(), None)) is not None:
                heapq.heappush(self._ready, rank)
        return len(self._ready)

    def take_ready(self, count: int) -> list[int]:
        """Return the positions of the first ready references, which the caller then removes."""
        count = min(count, self.count_ready())
        return [bisect.bisect_left(self.ranks, heapq.heappop(self._ready)) for _ in range(count)]

    def remove(self, positions: list[int]) -> None:
        """Remove the references at ascending positions."""
        for k in reversed(positions):
            del self.refs[k], self.ranks[k : k + 1]
        self.expires = time.monotonic() + KEEP_SECONDS
