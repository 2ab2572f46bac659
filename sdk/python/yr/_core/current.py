"""The runtime of this process: a worker has one all its life, a program from ``yr.init`` to ``yr.finalize``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from yr.exception import remote_error

if TYPE_CHECKING:
    from .runtime import Runtime

_current: Runtime | None = None


def current() -> Runtime | None:
    """Return the runtime of this process, if there is one."""
    return _current


def require() -> Runtime:
    """Return the runtime of this process. Raises if yr is not initialized."""
    if _current is None:
        text = b"yr is not initialised in this process; call yr.init() first"
        raise remote_error(4001, text, False, "failed to use yr")
    return _current


def set_current(runtime: Runtime | None) -> None:
    """Set the runtime of this process."""
    global _current
    _current = runtime
