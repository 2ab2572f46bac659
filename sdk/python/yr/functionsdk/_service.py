"""What the instance of a service gives to the classes that its handler uses."""

from __future__ import annotations

from contextvars import ContextVar
from typing import Any, Callable

from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRef

FUNCTION_META_NOT_FOUND = 1015

current_session: ContextVar[Any] = ContextVar("yr_session", default=None)
invoke: Callable[[str, str, dict[str, str], str], ObjectRef] | None = None  # name, version, headers, body


def missing(wanted: str, which: str) -> YRRuntimeError:
    """The error for something that only a function service can do."""
    return YRRuntimeError(
        code=FUNCTION_META_NOT_FOUND, message=f"{wanted} needs a function service {which}; see `yr deploy --help`"
    )
