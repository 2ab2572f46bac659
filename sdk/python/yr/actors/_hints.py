"""Interprets type annotations, and the class names in notes."""

from __future__ import annotations

import collections
import contextlib
import datetime
import decimal
import enum
import importlib
import types
import typing
import uuid
import weakref
from typing import Any, Union

from yr._base.records import is_model, is_record

UNIONS = (Union, getattr(types, "UnionType", Union))
NONE = type(None)
NATIVE = frozenset({NONE, bool, int, str})  # JSON has them as they are
COLLECTIONS = (list, tuple, set, frozenset, collections.deque)
SCALARS = (
    *(NONE, bool, int, float, str, bytes, bytearray, decimal.Decimal, uuid.UUID),
    *(datetime.datetime, datetime.date, datetime.time, datetime.timedelta),
)
STANDARD: dict[str, type] = {kind.__name__: kind for kind in (*SCALARS, *COLLECTIONS, dict)}

_BASES = (*STANDARD.values(), enum.Enum)
_HINTS = "_yr_hints"
_MAX_SPLITS = 10_000
_splits: dict[int, tuple[Any, tuple[Any, tuple[Any, ...]]]] = {}  # by identity: equal unions may differ in their order
_named: weakref.WeakValueDictionary[str, type] = weakref.WeakValueDictionary()


def split(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """Return an annotation's class (or ``Union``) and its arguments. The class is ``object`` if any class fits."""
    known = _splits.get(id(hint))
    if known is None:
        if len(_splits) >= _MAX_SPLITS:
            _splits.clear()
        known = _splits[id(hint)] = hint, _split(hint)
    return known[1]


def _split(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    kind, inner = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind in UNIONS:
        return Union, inner
    if kind is typing.Annotated:
        return split(inner[0])
    if isinstance(kind, type) and (issubclass(kind, _BASES) or is_record(kind)) and not hasattr(kind, "__total__"):
        return kind, inner
    return object, ()


def of_items(kind: Any, inner: tuple[Any, ...], count: int) -> tuple[Any, ...]:
    """Return an annotation for each of ``count`` items. A fixed-length tuple keeps its own length."""
    if kind is tuple and inner and inner[-1] is not ...:
        return () if inner == ((),) else inner
    return (inner[0] if inner and kind in COLLECTIONS else Any,) * count


def of_entries(inner: tuple[Any, ...]) -> tuple[Any, ...]:
    """The annotations of a dictionary's keys and values."""
    return (*inner, Any, Any)[:2]


def hints(owner: Any) -> dict[str, Any]:
    """Return the annotations of a function, dataclass or model.

    They are cached on the object and pickled with it, because a worker could not resolve their names.
    """
    found: dict[str, Any] | None = vars(owner).get(_HINTS)
    if found is None and isinstance(owner, type) and is_model(owner):
        return {name: field.annotation for name, field in typing.cast(Any, owner).model_fields.items()}
    if found is None:
        found = typing.get_type_hints(owner)
        setattr(owner, _HINTS, found)
    return found


def of_fields(kind: type) -> dict[str, Any]:
    """Return a record's annotations. If they cannot be resolved here, return none, so that notes carry all types."""
    try:
        return hints(kind)
    except (NameError, TypeError):
        return {}


def reachable(hint: Any, found: list[type]) -> list[type]:
    """Add the records that ``hint`` leads to, and their subclasses of the same module. It reads their annotations."""
    kind = typing.get_origin(hint) or hint
    further = list(typing.get_args(hint))
    if isinstance(kind, type) and is_record(kind) and kind not in found:
        found.append(kind)
        further += hints(kind).values()
        for subclass in _subclasses(kind):
            if subclass.__module__ == kind.__module__:
                with contextlib.suppress(NameError, TypeError):  # it may never be used
                    reachable(subclass, found)
    for inner in further:
        reachable(inner, found)
    return found


def _subclasses(kind: type) -> list[type]:
    return type.__subclasses__(kind)


def name_of(kind: type) -> str:
    """``tuple`` for a standard class; else ``module:Name``, and the names of its bases."""
    if STANDARD.get(kind.__name__) is kind:
        return kind.__name__
    name = " ".join([f"{kind.__module__}:{kind.__name__}", *(base.__name__ for base in kind.__mro__[1:-1])])
    _named[name] = kind
    return name


def lineage(name: str) -> list[str]:
    """The name of a noted class, then those of its bases."""
    if name in STANDARD:
        return [kind.__name__ for kind in STANDARD[name].__mro__]
    return [*name.partition(":")[2].split(" "), "object"]


def accepting_members(choices: tuple[Any, ...], name: str) -> list[Any]:
    """Return the members of a union that accept a noted class: its nearest ancestor, and those that accept any
    class.
    """
    kinds = [(hint, getattr(split(hint)[0], "__name__", "object")) for hint in choices]
    for ancestor in [*lineage(name), *(["float"] if name == "int" else [])]:
        if any(kind == ancestor for _, kind in kinds):
            return [hint for hint, kind in kinds if kind in (ancestor, "object")]
    return []


def named(name: str, base: type) -> type:
    """The subclass of ``base`` that a note names; ``LookupError`` if this process has none."""
    known = STANDARD.get(name) or _named.get(name)
    if known is not None and issubclass(known, base):
        return known
    module, own = name.partition(":")[0], lineage(name)[0]
    with contextlib.suppress(ImportError, ValueError):  # a class that came pickled needs no module
        known = getattr(importlib.import_module(module), own, None)
        if isinstance(known, type) and issubclass(known, base) and split(known)[0] is known:
            return typing.cast(type, known)
    found: list[type] = []
    seen, waiting = set(), [base]
    while waiting:
        kind = waiting.pop(0)
        if id(kind) not in seen:
            seen.add(id(kind))
            waiting += _subclasses(kind)
            found += [kind] if kind.__name__ == own and split(kind)[0] is kind else []
    # A program's own module is __main__ to itself, and has a name to those that import it.
    found = [k for k in found if k.__module__ == module] or [k for k in found if "__main__" in (module, k.__module__)]
    if not found:
        raise LookupError(f"{module}.{own}")
    _named[name] = found[-1]
    return found[-1]
