"""The names of running calls. A name from the option ``name`` travels with the call's arguments."""

from __future__ import annotations

import contextvars

from yr import worker

# The ID of the latest call that has announced itself, the name of its method, and the option.
_announced: contextvars.ContextVar[tuple[str | None, ...]] = contextvars.ContextVar("call", default=(None, None, None))


def announce(name: str | None, method: str | None = None) -> None:
    """Note the running call's option, and the method that a companion method calls for it."""
    _announced.set((worker.call_id(), method, name))


def function_name() -> str | None:
    """Return ``module.function`` or ``module.Class.method`` for the running call, if there is one."""
    target = worker.call_target()
    return f"{target[0].__module__}.{_qualified_name()}" if target else None


def task_name() -> str | None:
    """Return the running call's option, or else ``function`` or ``Class.method``."""
    call, _, name = _announced.get()
    if name and call == worker.call_id():
        return name
    return _qualified_name().rpartition("<locals>.")[2] or None


def _qualified_name() -> str:
    target = worker.call_target()
    if target is None:
        return ""
    code, method = target
    call, adapted, _ = _announced.get()
    if adapted and call == worker.call_id():
        method = adapted
    return f"{code.__qualname__}.{method}" if method else str(code.__qualname__)
