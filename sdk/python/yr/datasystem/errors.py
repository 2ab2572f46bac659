"""The errors of keys that a program can tell apart. Each is a ``RuntimeError``."""

from __future__ import annotations

from typing import Any, Callable

from yr.exception import KeyLostError as KeyLostError, KeyNotFoundError as KeyNotFoundError

_KEY_LOST_STATUS, _KEY_LOST_CODE = 2900, 422900
_NOT_FOUND_STATUS, _NOT_FOUND_CODE = 3, 4299


class OutcomeUnknownError(RuntimeError):
    """An increment or a conditional write got no response. It was applied once or not at all."""

    _repeat: Callable[[], Any] | None = None

    def retry(self) -> Any:
        """Repeat the call so that it is applied once in all, and return its result. With ``AsyncKVClient``, await that.

        Raises:
            OutcomeUnknownError: the outcome is still unknown. It stays so within the limits that
                ``KVClient.increment`` lists, and for an error that was raised in another process.
        """
        if self._repeat is None:
            raise OutcomeUnknownError(f"this call cannot be repeated safely, so read its key. It failed with: {self}")
        return self._repeat()

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self.args, {**self.__dict__, "_repeat": None}


class LockTimeoutError(RuntimeError, TimeoutError):
    """Somebody else held a lock throughout the wait."""


class LockLostError(RuntimeError):
    """A lock was lost before its release, so somebody else may have held it meanwhile."""


def error_of(status: Any) -> RuntimeError:
    """Return the exception for a failed ``Status``."""
    if getattr(status, "code", 0) == _KEY_LOST_STATUS:
        return KeyLostError(_KEY_LOST_CODE, message=status.to_string())
    if getattr(status, "code", 0) == _NOT_FOUND_STATUS:
        return KeyNotFoundError(_NOT_FOUND_CODE, message=status.to_string())
    return RuntimeError(status.to_string())
