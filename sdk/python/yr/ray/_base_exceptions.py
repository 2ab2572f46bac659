"""Users' exceptions that are no ``Exception``, which Ray sends to the caller like any other."""

from __future__ import annotations

from yr.ray._strict import is_strict


class BaseExceptionError(Exception):
    """Has such an exception as its argument, because yr would send only its text."""


def is_user_error(error: BaseException) -> bool:
    """Return whether an exception is the outcome of user code, and no request to end the process."""
    return isinstance(error, Exception) or (is_strict() and not isinstance(error, (SystemExit, KeyboardInterrupt)))
