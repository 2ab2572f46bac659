"""What every client of the data system uses: statuses, the trace id, and checks of arguments."""

from __future__ import annotations

from typing import Any

from yr.datasystem.errors import error_of
from yr.datasystem.lib import libds_client_py as ds


class Context:
    """What goes along with the calls of a thread."""

    @staticmethod
    def set_trace_id(trace_id: str) -> None:
        """Name the calls of this thread, in logs and in the texts of errors.

        Raises:
            RuntimeError: it is longer than 255 bytes, or has other characters than letters, digits and
                punctuation without the vertical bar.
        """
        Validator.check_args_types([["trace_id", trace_id, str]])
        check(ds.Context.set_trace_id(trace_id))


class Status:
    """The outcome of a call, as the calls that report one return it."""

    def __init__(self, status: Any) -> None:
        self._status = status

    def is_ok(self) -> bool:
        """Say whether all is well."""
        return self._status.is_ok()

    def is_error(self) -> bool:
        """Say whether something is wrong."""
        return self._status.is_error()

    def to_string(self) -> str:
        """Return ``code: [<name>], msg: [<text>]``."""
        return self._status.to_string()


def check(status: Any) -> None:
    """Raise ``RuntimeError`` with the status's text if it is an error."""
    if status is not None and status.is_error():
        raise error_of(status)


class Validator:
    """Checks of arguments. Types are compared exactly: ``True`` is no ``int`` here."""

    MAX_UINT32 = (1 << 32) - 1
    MAX_INT32 = (1 << 31) - 1

    @staticmethod
    def check_args_types(args: Any) -> None:
        """Check ``[[name, value, type, ...], ...]``.

        Raises:
            TypeError: naming the first argument whose type is none of those listed for it.
        """
        for name, value, *types in args:
            if type(value) not in types:
                wanted = " or ".join(t.__name__ for t in types)
                raise TypeError(f"{name} must be {wanted}, not {type(value).__name__}")

    @staticmethod
    def check_key_exists(param: dict, keys: Any) -> None:
        """Check that ``param`` has nothing but ``keys``.

        Raises:
            RuntimeError: naming what it must not have.
        """
        for key in param:
            if key not in keys:
                raise RuntimeError(f"the parameter has no {key!r}; it may have {', '.join(map(repr, keys))}")

    @staticmethod
    def check_param_range(name: str, value: int, low: int, high: int) -> None:
        """Check ``low <= value <= high``.

        Raises:
            RuntimeError: naming the argument and its range.
        """
        if not low <= value <= high:
            raise RuntimeError(f"{name} must be between {low} and {high}, not {value}")
