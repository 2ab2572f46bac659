"""Method lookup and unpacking of results, shared by workers and local mode."""

from __future__ import annotations

from typing import Any, Callable


def bound_method(instance: Any, name: str) -> Callable[..., Any]:
    """Return a method of an instance, private ones and those of static or class kind included."""
    found: Callable[..., Any] | None = getattr(instance, name, None)
    if found is None and name.startswith("__") and not name.endswith("__"):
        for base in type(instance).__mro__:  # a private name is stored mangled
            found = getattr(instance, f"_{base.__name__.lstrip('_')}{name}", None)
            if found is not None:
                break
    if found is None:
        raise AttributeError(f"{type(instance).__name__!r} object has no attribute {name!r}")
    return found


class Mismatch(Exception):
    """The task returned a different number of values than it declared. ``error`` is raised for the caller."""

    def __init__(self, error: Exception) -> None:
        self.error = error


def spread(value: Any, returns: int) -> list[Any]:
    """Return the ``returns`` values of a task, or raise what unpacking them would."""
    if returns == 0:
        return []
    try:
        items = iter(value)
    except TypeError:
        raise Mismatch(TypeError(f"cannot unpack non-iterable {type(value)} object")) from None
    try:
        values = list(items)
    except Exception as error:  # A returned generator runs the user's code only now.
        raise Mismatch(error) from None
    if len(values) != returns:
        raise Mismatch(ValueError(f"not enough values to unpack (expected {returns}, got {len(values)})"))
    return values


def resume(items: Any, reply: Any) -> Any:
    """Return ``items.send(reply)``, or ``next(items)`` where nothing can be sent, as within ``yield from`` a list."""
    innermost = items
    while (inner := getattr(innermost, "gi_yieldfrom", None)) is not None:
        innermost = inner
    return items.send(reply) if hasattr(innermost, "send") else next(items)
