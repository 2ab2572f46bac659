"""The cache of immutable blocks behind the adapters for inference engines. Every failure is a miss."""

from __future__ import annotations

import ctypes
import hashlib
import logging
import time
from collections.abc import Sequence
from typing import Any, Callable

from yr._base.pickling.copying import address_of
from yr.datasystem.kv_client import ExistenceOpt
from yr.datasystem.object_client import WriteMode

from ._client import MAX_KEYS, connect, read

KEY_PREFIX = "yr.block:"
BATCH_BYTES = 16 << 20  # of shared memory that one call holds, unless a single block is larger
RETRY_SECONDS = 2.0  # an operation is skipped for so long after it fails, so that queued calls do not each time out

_log = logging.getLogger(__name__)


class BlockCache:
    """Evictable blocks with arbitrary names. Threads may share it. Each method returns a result for each name.

    Args:
        namespace: caches with different namespaces share no block.
        ttl_second: seconds after which a stored block expires; 0 is never.
        connection: arguments of ``KVClient``.

    Raises:
        RuntimeError: no node answers. Only the constructor raises it, so that a wrong address is noticed.
    """

    def __init__(self, namespace: str = "", ttl_second: int = 0, **connection: Any) -> None:
        if type(ttl_second) is not int or not 0 <= ttl_second < 1 << 32:
            raise ValueError(f"ttl_second must be an integer from 0 to 4294967295, not {ttl_second!r}")
        self.namespace = namespace
        self._ttl_second = ttl_second
        self._client = connect(**connection)
        self._retry_at: dict[str, float] = {}  # monotonic times, by operation: a full node still serves loads

    def exist(self, names: Sequence[str]) -> list[bool]:
        """Return which blocks are cached."""
        return self._in_batches("look up", names, (), lambda keys, _: self._client.exist(keys))

    def load(self, names: Sequence[str], targets: Sequence[memoryview]) -> list[bool]:
        """Fill the targets. A block of another size than its target is a miss."""
        return self._in_batches("load", names, targets, self._load)

    def store(self, names: Sequence[str], blocks: Sequence[memoryview]) -> list[bool]:
        """Store blocks. One that is cached already keeps its bytes, and counts as stored."""
        return self._in_batches("store", names, blocks, self._store)

    def delete(self, names: Sequence[str]) -> list[bool]:
        """Delete blocks."""
        return self._in_batches("delete", names, (), lambda keys, _: _succeeded(keys, self._client.delete(keys)))

    def _load(self, keys: list[str], targets: Sequence[memoryview]) -> list[bool]:
        loaded = [False] * len(keys)
        for index, (block, target) in enumerate(zip(read(self._client, keys), targets)):
            if block is not None and block.nbytes == target.nbytes:
                ctypes.memmove(address_of(target), address_of(block), block.nbytes)  # leaves the GIL to the engine
                loaded[index] = True
        return loaded

    def _store(self, keys: list[str], blocks: Sequence[memoryview]) -> list[bool]:
        mode = WriteMode.NONE_L2_CACHE_EVICT
        return _succeeded(keys, self._client.mset(keys, list(blocks), mode, self._ttl_second, ExistenceOpt.NX))

    def _in_batches(
        self,
        operation: str,
        names: Sequence[str],
        buffers: Sequence[memoryview],
        call: Callable[[list[str], Sequence[memoryview]], list[bool]],
    ) -> list[bool]:
        if time.monotonic() < self._retry_at.get(operation, 0):
            return [False] * len(names)
        keys = [KEY_PREFIX + hashlib.sha256(f"{self.namespace!r}{name}".encode()).hexdigest() for name in names]
        largest = max([1, *(buffer.nbytes for buffer in buffers)])
        step = min(BATCH_BYTES // largest, MAX_KEYS) or 1
        results: list[bool] = []
        try:
            for start in range(0, len(keys), step):
                results += call(keys[start : start + step], buffers[start : start + step])
        except RuntimeError as error:
            self._retry_at[operation] = time.monotonic() + RETRY_SECONDS
            _log.warning("yr could not %s cache blocks; requests go on without them: %s", operation, str(error))
        return results + [False] * (len(names) - len(results))


def leading_hits(hits: Sequence[bool]) -> int:
    """Return the number of hits before the first miss."""
    return [*hits, False].index(False)


def _succeeded(keys: list[str], failed: list[str]) -> list[bool]:
    failures = set(failed)
    return [key not in failures for key in keys]
