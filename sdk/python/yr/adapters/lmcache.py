"""Storage for LMCache's server, as an L2 adapter of the type ``native_plugin``. See docs/llm-cache.md."""

from __future__ import annotations

import contextlib
import itertools
import logging
import os
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

from ._blocks import BlockCache

_Completion = tuple[int, bool, str, list[bool]]  # the operation's ID, its success, an error, and a result for each key

_log = logging.getLogger(__name__)


class YrStorage:
    """Runs LMCache's operations in threads. Each ``submit`` method returns the ID that its completion will have.

    Args:
        namespace: servers share blocks only within a namespace. It is required, because LMCache's own keys do not tell
            revisions and data types apart.
        options: ``ttl_second``, and arguments of ``KVClient``.
    """

    def __init__(self, namespace: str, **options: Any) -> None:
        self._cache = BlockCache(namespace, **options)
        self._readers = ThreadPoolExecutor(4, "yr-load")
        self._writer = ThreadPoolExecutor(1, "yr-save")  # separate, so that a full node does not delay lookups
        self._ids = itertools.count(1)
        self._completions: deque[_Completion] = deque()
        self._event = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)

    def event_fd(self) -> int:
        """Return a descriptor that is readable when there are completions."""
        return self._event

    def submit_batch_exists(self, keys: list[str]) -> int:
        """Look blocks up."""
        return self._submit(self._readers, self._cache.exist, keys)

    def submit_batch_get(self, keys: list[str], buffers: list[memoryview]) -> int:
        """Load blocks into the buffers."""
        return self._submit(self._readers, self._cache.load, keys, buffers)

    def submit_batch_set(self, keys: list[str], buffers: list[memoryview]) -> int:
        """Store blocks."""
        return self._submit(self._writer, self._cache.store, keys, buffers)

    def submit_batch_delete(self, keys: list[str]) -> int:
        """Delete blocks."""
        return self._submit(self._writer, self._cache.delete, keys)

    def drain_completions(self) -> list[_Completion]:
        """Return the operations that have ended since the last call."""
        with contextlib.suppress(BlockingIOError):
            os.eventfd_read(self._event)
        return [self._completions.popleft() for _ in range(len(self._completions))]

    def close(self) -> None:
        """Wait for the operations, which use LMCache's buffers."""
        self._readers.shutdown()
        self._writer.shutdown()
        if self._event >= 0:
            os.close(self._event)
            self._event = -1

    def _submit(self, pool: ThreadPoolExecutor, call: Callable[..., list[bool]], keys: list[str], *args: Any) -> int:
        id = next(self._ids)

        def run() -> None:
            try:
                results = call(keys, *args)
            except Exception:  # LMCache would wait forever without a completion
                _log.exception("an operation of LMCache on yr failed")
                results = [False] * len(keys)
            succeeded = pool is self._readers or all(results)  # a miss is no failure
            self._completions.append((id, succeeded, "" if succeeded else "yr did not change all blocks", results))
            os.eventfd_write(self._event, 1)

        pool.submit(run)
        return id
