"""Keys for what an actor's method calls, starts and sends, so that a retry of its message repeats no effect."""

from __future__ import annotations

import collections
import contextlib
import hashlib
import time
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

_scope: ContextVar[tuple[str, float, collections.Counter[bytes]] | None] = ContextVar("yr_message", default=None)


@contextlib.contextmanager
def scope(message: str) -> Iterator[None]:
    """Run a block for a message whose name is the same in all its attempts. Without a name there are no keys."""
    token = _scope.set((message, time.time(), collections.Counter()) if message else None)
    try:
        yield
    finally:
        _scope.reset(token)


def is_active() -> bool:
    """Say whether ``next_key`` returns keys."""
    return _scope.get() is not None


def next_key(*request: Any) -> str | None:
    """hot: the key of a request, from its message, its arguments, and the number of equal requests before it."""
    if (current := _scope.get()) is None:
        return None
    from yr._tasks import likeness

    message, begun, counts = current
    digest = likeness.of(request, begun).loose  # without readings of the clock
    counts[digest] += 1
    return "actor-" + hashlib.sha256(ascii((message, digest, counts[digest])).encode()).hexdigest()[:32]
