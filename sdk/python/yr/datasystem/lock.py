"""The lock that ``KVClient.lock`` returns."""

from __future__ import annotations

import os
import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from yr.datasystem.lib.locks import Claim


class Lock:
    """A lock that was taken. Any thread may use it.

    A ``with`` block releases it. Each later block takes it again, and waits for that like ``KVClient.lock``.
    """

    def __init__(self, claim: Claim) -> None:
        self._claim = claim  # the latest one that was taken
        # By process ID, because the child of a fork may inherit blocks that are in use.
        self._blocks: dict[int, _Blocks] = {}

    @property
    def fence(self) -> int:
        """A number that is greater than that of every earlier holder of the key."""
        return self._claim.fence

    def held(self) -> bool:
        """Return whether the lock is neither lost nor released.

        This returns at once, unless the process has been too busy to renew the lock. It then waits for a renewal.
        False is final until another ``with`` block takes the lock.
        """
        return self._claim.held()

    def release(self) -> None:
        """Release the lock. A second call does nothing.

        Raises:
            LockLostError: the lock was lost before this call.
            RuntimeError: the cluster did not confirm the release. The lock then expires by itself.
        """
        self._claim.release()

    def __enter__(self) -> Lock:
        blocks, began = self._blocks.setdefault(os.getpid(), _Blocks()), time.monotonic()
        blocks.enter(self._claim)
        try:
            if not self._claim.held():
                self._claim.release()  # raises if the lock was lost, and nobody has been told
                self._claim = self._claim.successor().take(since=began)
        except BaseException:
            blocks.leave()
            raise
        return self

    def __exit__(self, failed: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except RuntimeError:
            if not failed:  # otherwise the block's own exception is raised
                raise
        finally:
            if blocks := self._blocks.get(os.getpid()):
                blocks.leave()


class _Blocks:
    """Lets the ``with`` blocks of one lock in one process run in turn, because they share its claim."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._thread: threading.Thread | None = None  # that has entered the present block

    def enter(self, claim: Claim) -> None:
        if self._thread is threading.current_thread():
            raise RuntimeError(
                f"the lock {claim.key!r} is not reentrant, and this thread is inside its block already; "
                "take it only once, or in a coroutine use AsyncKVClient"
            )
        if not self._mutex.acquire(timeout=min(claim.timeout, threading.TIMEOUT_MAX)):
            raise claim.timed_out()
        self._thread = threading.current_thread()

    def leave(self) -> None:
        if self._thread:
            self._thread = None
            self._mutex.release()
