"""Bounds the connections that a worker's database steps open to a URL. Engines and pools have their own bounds."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import weakref
from collections.abc import AsyncIterator
from typing import Any

MAX_CONNECTIONS = 10
_POLL_INTERVAL = 0.1  # seconds; a thread gets the exception that stops its attempt only between two waits

# By URL and event loop. Plain functions have their own semaphore: one that blocks a loop cannot wait for a coroutine.
_semaphores: weakref.WeakValueDictionary[tuple[str, Any], Any] = weakref.WeakValueDictionary()
_lock = threading.Lock()


@contextlib.asynccontextmanager
async def slot(url: str, is_async: bool) -> AsyncIterator[None]:
    """Run a block that uses one connection."""
    with _lock:
        new = (asyncio.Semaphore if is_async else threading.Semaphore)(MAX_CONNECTIONS)
        semaphore = _semaphores.setdefault((url, asyncio.get_running_loop() if is_async else None), new)
    if is_async:
        await semaphore.acquire()
    else:
        while not semaphore.acquire(timeout=_POLL_INTERVAL):
            continue
    try:
        yield
    finally:
        semaphore.release()
