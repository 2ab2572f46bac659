"""The lock that ``AsyncKVClient.lock`` returns. Waiting for it occupies no thread."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Generator
from typing import TYPE_CHECKING, Any, Callable

if TYPE_CHECKING:
    from yr.datasystem.lib.locks import Claim


class Lock:
    """Like ``yr.datasystem.Lock``, but ``await`` or ``async with`` takes it, once."""

    def __init__(self, claim: Claim, run: Callable[[Callable[[], Any]], Awaitable[Any]]) -> None:
        self._claim = claim
        self._run = run  # makes a blocking call on one of the client's threads
        self._awaited = self._entered = False

    @property
    def fence(self) -> int:
        """A number that is greater than that of every earlier holder of the key."""
        return self._claim.fence

    def held(self) -> bool:
        """Return whether the lock is taken, and neither lost nor released. After a stall, this blocks for a renewal."""
        return self._claim.held()

    async def release(self) -> None:
        """Release the lock, or raise ``LockLostError``. A canceled call releases it too."""
        try:
            await self._run(self._claim.release)
        finally:
            self._claim.abandon()

    def __await__(self) -> Generator[Any, None, Lock]:
        return self._acquire().__await__()

    async def __aenter__(self) -> Lock:
        if self._awaited and self.held() and not self._entered:  # async with await client.lock(...)
            self._entered = True
            return self
        self._entered = True
        return await self._acquire()

    async def __aexit__(self, failed: type[BaseException] | None, *_: object) -> None:
        try:
            await self.release()
        except RuntimeError:
            if not failed:  # otherwise the block's own exception is raised
                raise

    async def _acquire(self) -> Lock:
        if self._awaited:
            raise RuntimeError("a lock can be taken only once; call the client's lock() for each use")
        self._awaited = True
        claim, loop = self._claim, asyncio.get_running_loop()
        if on_lost := claim.on_lost:
            claim.on_lost = lambda: loop.is_closed() or loop.call_soon_threadsafe(on_lost)
        try:
            while (pause := await self._run(claim.attempt)) is not None:
                await asyncio.sleep(pause)
        except BaseException:
            claim.abandon()
            raise
        return self
