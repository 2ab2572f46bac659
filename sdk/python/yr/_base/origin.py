"""Tells the SDK's own exceptions from those of signal handlers, which may raise the same types in the SDK's code."""

from __future__ import annotations

from typing import Any

_EXPIRED = ("timed out",)
_CORE = ("yr._core", "yr._base")
_SYSTEM = ("socket", "ssl", "gevent")  # gevent replaces sockets and locks by Python code


def ours(e: BaseException) -> bool:
    """Return whether ``e``, just caught, comes from an operation of the SDK itself.

    Its innermost frame must be in the SDK, ``socket``, ``ssl`` or gevent. An ``OSError`` must also have an errno or be
    a timeout, unlike an exception that another thread has injected.
    """
    at: Any = e.__traceback__
    while at.tb_next is not None:
        at = at.tb_next
    if isinstance(e, OSError) and e.errno is None and e.args != _EXPIRED:
        return False
    where = at.tb_frame.f_globals
    return str(where.get("__package__")).startswith(_CORE) or str(where.get("__name__")).partition(".")[0] in _SYSTEM
