"""The client of keys for asyncio. It runs the calls of one ``KVClient`` on threads, so the event loop never waits."""

from __future__ import annotations

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, TypeVar

from yr._base.context import PerProcess
from yr.datasystem.async_lock import Lock
from yr.datasystem.errors import OutcomeUnknownError
from yr.datasystem.kv_client import ExistenceOpt, KVClient, _check_timeout
from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.object_client import WriteMode
from yr.datasystem.util import Status

_T = TypeVar("_T")
_MEMORY = WriteMode.NONE_L2_CACHE

MAX_CALLS = 32  # that run at a time
MAX_WAITING_READS = 256  # they have their own threads, so that they cannot hold up the writes that they wait for


class AsyncKVClient:
    """A :class:`KVClient` whose calls are coroutines, with the same arguments, results and errors.

    ``async with`` calls :meth:`init` and :meth:`close`. A call that is canceled after it has begun still runs to its
    end, so a canceled write may take effect.

    Up to 32 calls run at a time, and besides them up to 256 reads that wait for a key. Further calls queue, and one
    that is canceled in the queue is dropped. The wait for a lock occupies no thread. There are no calls for buffers.
    """

    def __init__(self, host: str = "", port: int = 0, **options: Any) -> None:
        self._client = KVClient(host, port, **options)
        self._calls = PerProcess(lambda: ThreadPoolExecutor(MAX_CALLS, "yr-keys"))
        self._waiting_reads = PerProcess(lambda: ThreadPoolExecutor(MAX_WAITING_READS, "yr-keys-wait"))
        self._closed = False

    async def __aenter__(self) -> AsyncKVClient:
        try:
            await self.init()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def init(self) -> None:
        """Connect."""
        await self._run(self._client.init)

    async def close(self) -> None:
        """Disconnect for good. Unfinished and later calls raise ``RuntimeError``, and held locks expire."""
        self._closed = True
        await asyncio.shield(asyncio.to_thread(self._disconnect))

    async def health_check(self) -> Status:
        """Say whether the client is connected and its node answers."""
        return await self._run(self._client.health_check)

    async def set(
        self, key: str, val: Any, write_mode: WriteMode = _MEMORY, ttl_second: int = 0, second_holder: bool = False
    ) -> None:
        """Write a value."""
        await self._run(lambda: self._client.set(key, val, write_mode, ttl_second, second_holder))

    async def mset(
        self,
        keys: list[str],
        vals: list[Any],
        write_mode: WriteMode = _MEMORY,
        ttl_second: int = 0,
        existence_opt: ExistenceOpt = ExistenceOpt.NONE,
        second_holder: bool = False,
    ) -> list[str]:
        """Write many values, and return the keys that failed."""
        options = write_mode, ttl_second, existence_opt, second_holder
        return await self._run(lambda: self._client.mset(keys, vals, *options))

    async def get(self, keys: list[str], convert_to_str: bool = False, sub_timeout_ms: int = 0) -> list[Any]:
        """Return copies of values, after waiting up to ``sub_timeout_ms`` for missing keys."""
        _check_timeout("sub_timeout_ms", sub_timeout_ms)
        deadline = time.monotonic() + sub_timeout_ms / 1000

        def read() -> list[Any]:
            left_ms = max(round((deadline - time.monotonic()) * 1000), 0)
            return self._client.get(keys, convert_to_str, left_ms)

        return await self._run(read, waits=sub_timeout_ms > 0)

    async def increment(
        self, key: str, amount: int = 1, write_mode: WriteMode | None = None, ttl_second: int = 0
    ) -> int:
        """Add to a counter atomically, and return the sum. After an unknown outcome, await the error's ``retry()``."""
        return await self._update(lambda: self._client.increment(key, amount, write_mode, ttl_second))

    async def _update(self, call: Callable[[], _T]) -> _T:
        try:
            return await self._run(call)
        except OutcomeUnknownError as e:
            if repeat := e._repeat:
                e._repeat = lambda: self._update(repeat)
            raise

    async def compare_and_set(
        self, key: str, expected: Any, val: Any, write_mode: WriteMode | None = None, ttl_second: int = 0
    ) -> bool:
        """Write ``val`` only if the key has the value ``expected``, and return whether it had."""
        return await self._update(lambda: self._client.compare_and_set(key, expected, val, write_mode, ttl_second))

    async def set_if_absent(self, key: str, val: Any, write_mode: WriteMode | None = None, ttl_second: int = 0) -> bool:
        """Create a key, and return whether this call did."""
        return await self._update(lambda: self._client.set_if_absent(key, val, write_mode, ttl_second))

    def lock(
        self, key: str, ttl_second: int = 30, timeout: float | None = 60, on_lost: Callable[[], object] | None = None
    ) -> Lock:
        """Return a lock to take with ``async with`` or ``await``. ``on_lost`` is called in the event loop."""
        return Lock(self._client._claim(key, ttl_second, timeout, on_lost), self._run)

    async def accept_loss(self) -> None:
        """Let the replicated keys that were lost until now count as missing."""
        await self._run(self._client.accept_loss)

    async def delete(self, keys: list[str]) -> list[str]:
        """Delete keys, and return those that failed."""
        return await self._run(lambda: self._client.delete(keys))

    async def exist(self, keys: list[str]) -> list[bool]:
        """Say of each key whether it exists."""
        return await self._run(lambda: self._client.exist(keys))

    async def expire(self, keys: list[str], ttl_second: int) -> list[str]:
        """Set the time to live of keys, and return those that do not exist."""
        return await self._run(lambda: self._client.expire(keys, ttl_second))

    async def ttl(self, key: str) -> float | None:
        """Return the seconds until a key expires, or ``None`` if it never does."""
        return await self._run(lambda: self._client.ttl(key))

    async def list_keys(self, prefix: str = "") -> list[str]:
        """Return the keys that begin with ``prefix``, sorted."""
        return await self._run(lambda: self._client.list_keys(prefix))

    async def _run(self, call: Callable[[], _T], waits: bool = False) -> _T:
        def unless_closed() -> _T:
            self._check_open()
            return call()

        self._check_open()
        threads = self._waiting_reads if waits else self._calls
        return await asyncio.get_running_loop().run_in_executor(threads.get(), unless_closed)

    def _check_open(self) -> None:
        if self._closed:
            raise RuntimeError(ds.Status(ds.NOT_READY, "the client is closed; make a new one").to_string())

    def _disconnect(self) -> None:
        connection = self._client._client._connection
        connection.disconnect()  # this ends the calls that wait
        self._calls.get().shutdown()
        self._waiting_reads.get().shutdown()
        connection.disconnect()  # an init that had just begun may have connected again
