"""Identifiers: 20 ASCII bytes, a 9-character prefix of the session and 11 hexadecimal digits.

They are made by whoever makes the thing, so making one costs no round trip.
"""

from __future__ import annotations

import itertools
import os
from collections import deque
from collections.abc import Container

from yr._base.switching import RLock

ID_LEN = 20
PREFIX_LEN = 9
_ALPHABET = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"  # 53 bits in all


def new_prefix() -> bytes:
    """Return a prefix that no other session has, with overwhelming probability."""
    return bytes(_ALPHABET[b % len(_ALPHABET)] for b in os.urandom(PREFIX_LEN))


class Sequence:
    """The sequence numbers of one session; safe to use from every thread.

    Single numbers come from ``itertools.count`` (one atomic step, no lock) in the lower half;
    runs of consecutive numbers come from the third quarter under a lock. Either lasts for most of a
    year of 200 000 calls a second. The last quarter is for generators, whose length nobody knows: each
    has a room of numbers, and what it leaves of that serves others.
    """

    SINGLE_END = 1 << 43
    ROOMS = SINGLE_END + (1 << 42)
    END = 1 << 44
    ROOM = 1 << 27  # 32768 of them: no session may have more unfinished calls
    ROOM_LEAST = (1 << 26) + 1  # a call and all the items that it may give
    ROOM_GAP = 1 << 16  # numbers left out behind a generator that was dropped: items may have been on their way
    COMPLETE_GAP = 1 << 8  # the same behind a generator whose items have all come

    def __init__(self, prefix: bytes) -> None:
        self.prefix = prefix
        self.next = itertools.count(1).__next__  # hot: Runtime.invoke calls it directly
        self._lock = RLock()
        self._run = self.SINGLE_END
        self._rooms = self.ROOMS
        self.left: deque = deque()  # (call, numbers that it has used) of generators that nobody has any more

    def one(self) -> bytes:
        """Return a fresh identifier."""
        return b"%b%011x" % (self.prefix, self.next())

    def run(self, n: int) -> list[bytes]:
        """Return ``n`` identifiers with consecutive sequence numbers."""
        with self._lock:
            first = self._run
            self._run += n
        return [b"%b%011x" % (self.prefix, first + k) for k in range(n)]

    def room(self, running: Container[bytes]) -> bytes:
        """Return an identifier behind which there is room for the items of a call.

        ``running`` holds the calls that have not ended: their rooms are still theirs.
        """
        with self._lock:
            for _ in range(len(self.left)):
                call, used = self.left.popleft()
                if call in running:
                    self.left.append((call, used))
                    continue
                first = int(call[PREFIX_LEN:], 16) + used
                if self.ROOM - first % self.ROOM < self.ROOM_LEAST:
                    continue
                return b"%b%011x" % (self.prefix, first)
            first, self._rooms = self._rooms, self._rooms + self.ROOM
        if first >= self.END:
            raise OverflowError("this process has no IDs left for generators; drop some, or start the program again")
        return b"%b%011x" % (self.prefix, first)
