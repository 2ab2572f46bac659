"""Hashes the attributes of a class that arrives by value, to detect whether they changed since its last arrival.

A process must not reset a class whenever an object arrives, because its own code may have changed the class. But it
must apply the program's changes. The hash covers the globals that methods read. Content that cannot be hashed reliably
gives ``UNSURE``, which counts as changed.
"""

from __future__ import annotations

import enum
import functools
import logging
import types
from collections.abc import Iterable
from typing import Any

from cloudpickle import cloudpickle  # type: ignore[import-untyped]

_ids = cloudpickle._DYNAMIC_CLASS_TRACKER_BY_CLASS  # classes that travel by value

UNSURE = 0
_MAX_OBJECTS = 1000  # objects to visit

_ATOMS = frozenset((int, float, complex, str, bytes, bool, type(None), type(Ellipsis)))
_CONTAINERS = frozenset((list, tuple, set, frozenset, dict))
_BY_NAME = (  # of the interpreter or of a module, and never changed
    types.BuiltinFunctionType,
    types.GetSetDescriptorType,
    types.MemberDescriptorType,
    types.MethodDescriptorType,
    types.WrapperDescriptorType,
    types.ClassMethodDescriptorType,
    types.ModuleType,
    logging.Logger,
)
_PARTS = {
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    types.MethodType: ("__func__", "__self__"),
    property: ("fget", "fset", "fdel"),
    functools.partial: ("func", "args", "keywords"),
    functools.cached_property: ("func",),
}
_DESCRIBED = (
    "typing",
    "annotationlib",
    "dataclasses",
    "_abc",
    "_collections",
    "types",
)  # modules whose objects are fully described by their repr


def hash_attributes(attributes: dict[str, Any]) -> int:
    """Return the hash of a class's attributes, or ``UNSURE``."""
    marks: list[Any] = [*attributes]
    seen: dict[int, int] = {}
    pending = list(attributes.values())
    while pending:
        value = pending.pop()
        kind = type(value)
        if kind in _ATOMS:
            marks.append((kind, value))
            continue
        if id(value) in seen:
            marks.append(seen[id(value)])
            continue
        seen[id(value)] = len(seen)
        if len(seen) > _MAX_OBJECTS:
            return UNSURE
        try:
            mark, parts = _describe(kind, value)
        except Exception:  # it may change unseen, or its class answers oddly
            return UNSURE
        marks.append(mark)
        pending += parts
    return hash(tuple(marks)) or 1


def _describe(kind: type, value: Any) -> tuple[Any, Iterable[Any]]:
    """Return an object's hashable key and its parts. Raises LookupError if changes could go undetected."""
    if kind in _CONTAINERS:
        return (kind, len(value)), (*value, *value.values()) if kind is dict else value
    if kind in _PARTS:
        return kind, [getattr(value, name) for name in _PARTS[kind]]
    if isinstance(value, _BY_NAME):
        return (kind, value.__name__ if hasattr(value, "__name__") else value.name), ()
    if isinstance(value, (type, types.FunctionType)):
        if value in _ids:  # it arrives by itself
            return _ids[value], ()
        if cloudpickle._should_pickle_by_reference(value):
            return (value.__module__, value.__qualname__), ()
        if isinstance(value, types.FunctionType):
            return _function(value)
    if isinstance(value, enum.Enum):
        return value.name, (kind,)
    if kind.__module__ in _DESCRIBED:
        return repr(value), ()
    raise LookupError(kind)


def _function(function: types.FunctionType) -> tuple[Any, Iterable[Any]]:
    space = function.__globals__
    names = [name for name in cloudpickle._extract_code_globals(function.__code__) if name in space]
    cells = [cell.cell_contents for cell in function.__closure__ or () if cell != types.CellType()]
    more = function.__defaults__, function.__kwdefaults__, function.__dict__
    return (function.__code__, *names), (*(space[name] for name in names), *cells, *more)
