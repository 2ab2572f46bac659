"""Django's database connections in processes that serve no requests of Django. Without Django it does nothing."""

from __future__ import annotations

import contextlib
import functools
import sys
from importlib import import_module
from typing import Any, Callable


def is_ready() -> bool:
    """hot: return whether this process has set Django up."""
    if "django.db" not in sys.modules:
        return False
    apps = getattr(sys.modules.get("django.apps"), "apps", None)
    return bool(apps and apps.ready)


def connections() -> list[Any]:
    """hot: return the open connections of this thread."""
    if not is_ready():
        return []
    only_used = {"initialized_only": True} if sys.modules["django"].VERSION >= (4, 1) else {}
    return [one for one in sys.modules["django.db"].connections.all(**only_used) if one.connection is not None]


def renew_connections() -> None:
    """hot: close this thread's old and broken connections, as Django does before and after a request."""
    if is_ready():
        wrap_queries(_close_after_loss)
        for connection in connections():
            if not connection.in_atomic_block:  # such as the transaction of a TestCase
                with contextlib.suppress(sys.modules["django.db"].Error):  # Django forgets the connection even then
                    connection.close_if_unusable_or_obsolete()


def close_lost_connections() -> None:
    """Close this thread's broken connections, and from now on those of other threads when a query finds them broken."""
    if is_ready():
        wrap_queries(_close_after_loss)
        for connection in connections():
            _close_if_lost(connection)


def _close_after_loss(execute: Callable[..., Any], sql: Any, params: Any, many: bool, context: dict[str, Any]) -> Any:
    try:
        return execute(sql, params, many, context)
    except Exception:
        _close_if_lost(context["connection"])
        raise


def _close_if_lost(connection: Any) -> None:
    """Inside of a transaction a new connection would hide the loss of its writes, so that is left to its rollback."""
    may_be_lost = connection.errors_occurred and connection.connection is not None
    if may_be_lost and connection.autocommit and not connection.in_atomic_block and not connection.is_usable():
        connection.close()


@functools.cache
def wrap_queries(wrapper: Callable[..., Any]) -> None:
    """Add an execute wrapper to this thread's connections and to all later ones. Django must be ready."""

    def add(connection: Any, **_: Any) -> None:
        if wrapper not in connection.execute_wrappers:
            connection.execute_wrappers.insert(0, wrapper)  # a block of execute_wrapper() removes the last one

    import_module("django.db.backends.signals").connection_created.connect(add, weak=False)
    for connection in connections():
        add(connection)
