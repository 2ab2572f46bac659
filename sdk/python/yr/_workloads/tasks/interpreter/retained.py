"""Finds the asyncio tasks that the program's globals hold, such as the reader of a client in a module."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import gc
import sys
import types
from collections.abc import Iterable
from typing import Any

from yr._base import modules

MAX_OBJECTS = 20_000  # that one search visits, nearest first
MAX_ITEMS = 1000  # a larger container is data, and is not searched
# These lead to the tasks that merely use an object at the moment, or to the whole process.
_OPAQUE_TYPES = (
    *(types.ModuleType, types.FunctionType, types.BuiltinFunctionType, types.FrameType, types.CoroutineType),
    *(BaseException, contextvars.Context, asyncio.Future, asyncio.AbstractEventLoop),
)
_OPAQUE_PACKAGES = ("asyncio", "anyio", "uvloop", "logging", "typing", "pydantic_core", "yr")


def retained(tasks: Iterable[Any], function: Any) -> set[Any]:
    """Return the tasks that the globals of the user's modules, or of a function that came by value, lead to.

    A global list or set of tasks does not count, because it only protects them from the garbage collector.
    """
    wanted = {id(task): task for task in tasks}
    namespaces = [getattr(function, "__globals__", {}), *_own_namespaces(len(sys.modules))]
    level = []
    for value in (value for names in namespaces for name, value in list(names.items()) if name[:2] != "__"):
        is_collection = type(value) in (list, set)
        level += [one for one in _parts(value) if id(one) not in wanted] if is_collection else [value]
    seen: dict[int, Any] = {}
    for value in level:  # which grows
        if id(value) not in seen and gc.is_tracked(value):
            seen[id(value)] = value
            level += _parts(value)
            if len(seen) == MAX_OBJECTS:
                break
    return {task for key, task in wanted.items() if key in seen}


def _parts(value: Any) -> list[Any]:
    kind: Any = type(value)
    if issubclass(kind, type):
        return list(vars(value).values()) if modules.is_own_class(value) else []
    if issubclass(kind, _OPAQUE_TYPES) or str(kind.__module__).partition(".")[0] in _OPAQUE_PACKAGES:
        return []
    return [] if kind in (list, tuple, set, dict) and len(value) > MAX_ITEMS else gc.get_referents(value)


@functools.lru_cache(maxsize=1)
def _own_namespaces(module_count: int) -> list[dict[str, Any]]:
    every = [vars(module) for module in list(sys.modules.values()) if type(module) is types.ModuleType]
    return [
        one for one in every if (modules.is_own(one["__file__"]) if one.get("__file__") else not one.get("__spec__"))
    ]
