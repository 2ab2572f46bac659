"""Finds the part of a value that cannot be pickled.

Python reports "cannot pickle '_thread.lock' object", but not where that lock is.
"""

from __future__ import annotations

import pickle
import time
import types
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from cloudpickle import cloudpickle  # type: ignore[import-untyped]

_PICKLING_ERRORS = (TypeError, AttributeError, pickle.PicklingError)
_MAX_SECONDS = 1.0  # seconds of searching
_MAX_PATH = 300  # characters; a longer path is not shown


def add_location(error: Exception, parts: Iterable[tuple[str, Any]], dump: Callable[[Any], Any]) -> None:
    """Add the path of the offending object to a pickling error.

    Args:
        error: what ``dump`` raised for all parts together.
        parts: pairs of a name and a value.
        dump: pickles a value.
    """
    if not isinstance(error, _PICKLING_ERRORS) or len(error.args) != 1:
        return
    where = _find(error.args, parts, dump)
    if 0 < len(where) <= _MAX_PATH:
        error.args = (f"{error.args[0]}: {where}. Make it where it is used, or leave it out in __getstate__",)


def _find(reason: tuple[Any, ...], parts: Iterable[tuple[str, Any]], dump: Callable[[Any], Any]) -> str:
    """Return the path of the nearest leaf that fails with ``reason``, or else of the last object that does."""
    until = time.monotonic() + _MAX_SECONDS
    pending, seen, found = deque(parts), {}, ""
    while pending and time.monotonic() < until:
        name, value = pending.popleft()
        if id(value) in seen:
            continue
        seen[id(value)] = value
        try:
            dump(value)
        except Exception as e:
            if e.args != reason:
                continue
            found = name
            inside = [(name + suffix, part) for suffix, part in _parts(value)]
            if not inside:
                break
            pending += inside
    return found


def _parts(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the parts of a value, each with its path suffix."""
    if isinstance(value, dict):
        yield from ((f"[{str(key)[:40]!r}]", item) for key, item in dict.items(value))
    elif isinstance(value, (list, tuple)):
        yield from ((f"[{k}]", item) for k, item in enumerate(value))
    elif isinstance(value, types.MethodType):
        yield ".__self__", value.__self__
    elif isinstance(value, types.FunctionType):
        names = cloudpickle._extract_code_globals(value.__code__)
        yield from ((f" -> {name}", value.__globals__[name]) for name in names if name in value.__globals__)
        cells = zip(value.__code__.co_freevars, value.__closure__ or ())
        yield from ((f" -> {name}", cell.cell_contents) for name, cell in cells if cell != types.CellType())
        yield from ((f"(default {k})", default) for k, default in enumerate(value.__defaults__ or (), 1))
    attributes = getattr(value, "__dict__", None)
    if isinstance(attributes, (dict, types.MappingProxyType)):
        names = [name for name in attributes if name not in ("__dict__", "__weakref__")]
        yield from ((f".{name}", attributes[name]) for name in names)
