"""Keys in local mode: a dictionary of bytes. It answers what ``yr.kv`` asks a cluster, and ignores options."""

from __future__ import annotations

import threading
from typing import Any

from yr._base.warn import no_effect
from yr._core.protocol import keyframes
from yr._core.protocol.keyframes import Answer
from yr._core.protocol.wire import Failure
from yr._core.services.keys import DURABLE, NOT_FOUND

_MISSING = Failure(NOT_FOUND, False, b"")


class Keys:
    """``_changed`` protects the dictionary, and wakes who waits for a key."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._values: dict[bytes, bytes] = {}

    def set_all(self, writes: list, timeout: int, mode: int = 0, *options: Any, **flags: Any) -> Answer:
        """Bind keys to copies of bytes."""
        if mode == DURABLE:
            no_effect("DURABLE", "in local mode, keys end with the program; connect to a node to keep them")
        with self._changed:
            self._values.update((write.key, bytes(write.value)) for write in writes)
            self._changed.notify_all()
        return Answer(0, "", [])

    def get_all(self, keys: list, timeout: int, ranges: list | None = None) -> Answer:
        """Return the values; ``timeout`` is how many milliseconds to wait until all are there."""
        with self._changed:
            self._changed.wait_for(lambda: all(key in self._values for key in keys), timeout / 1000)
            found = [self._values.get(key) for key in keys]
        parts = ranges or [(0, 0)] * len(keys)
        return Answer(0, "", [(key, _part(value, *part)) for key, value, part in zip(keys, found, parts)])

    def names(self, what: int, keys: list, timeout: int, argument: int = 0) -> Answer:
        """Delete keys."""
        if what != keyframes.DELETE:
            raise RuntimeError("not support in local mode")
        with self._changed:
            for key in keys:
                self._values.pop(key, None)
        return Answer(0, "", [])


def _part(value: bytes | None, offset: int, size: int) -> Any:
    if value is None:
        return _MISSING
    return value[offset : offset + size] if size else value[offset:]
