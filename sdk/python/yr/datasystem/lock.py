"""The lock that ``KVClient.lock`` returns."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from yr.datasystem.lib.locks import Claim


class Lock:
    """A lock that was taken. A ``with`` block releases it, and any thread may use it."""

    def __init__(self, claim: Claim) -> None:
        self._claim = claim

    @property
    def fence(self) -> int:
        """A number that is greater than that of every earlier holder of the key."""
        return self._claim.fence

    def held(self) -> bool:
        """Return whether the lock is neither lost nor released. This sends no request, and false is final."""
        return self._claim.held()

    def release(self) -> None:
        """Release the lock. A second call does nothing.

        Raises:
            LockLostError: the lock was lost before this call.
            RuntimeError: the cluster did not confirm the release. The lock then expires by itself.
        """
        self._claim.release()

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, failed: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except RuntimeError:
            if not failed:  # otherwise the block's own exception is raised
                raise
