"""Idempotency keys for the requests of an actor's method, so that a retry of its message repeats no effect."""

from __future__ import annotations

import hashlib
import time
from contextvars import ContextVar
from typing import Any

_scope: ContextVar[Scope | None] = ContextVar("yr_message", default=None)


class Scope:
    """A block that runs for a message whose name is the same in all its attempts. Without a name there are no keys."""

    def __init__(self, message: str) -> None:
        self.message, self.begun = message, time.time()
        self.counts: dict[bytes, int] = {}  # of equal requests
        self.changed = False  # a request has changed another actor or a task

    def __enter__(self) -> Scope:
        self._token = _scope.set(self if self.message else None)
        return self

    def __exit__(self, *_: object) -> None:
        _scope.reset(self._token)


def is_active() -> bool:
    """Return whether ``next_key`` returns keys."""
    return _scope.get() is not None


def note_change() -> None:
    """Have the method count as one that changed something, so that a call with its key does not run again."""
    if scope := _scope.get():
        scope.changed = True


def next_key(*request: Any) -> str | None:
    """hot: the key of a request, from its message, its arguments, and the number of equal requests before it."""
    if (scope := _scope.get()) is None:
        return None
    from yr._tasks import fingerprint

    digest = fingerprint.of(request, scope.begun).loose  # without readings of the clock
    scope.counts[digest] = count = scope.counts.get(digest, 0) + 1
    return "actor-" + hashlib.sha256(ascii((scope.message, digest, count)).encode()).hexdigest()[:32]
