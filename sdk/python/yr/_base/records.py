"""The fields of records, which are dataclasses and pydantic models, and how they may differ between releases.

Tasks store records as pickles and actors as JSON. Both use these rules; workloads/parts/classes.go checks releases.
"""

from __future__ import annotations

import ast
import copy
import dataclasses
import functools
import os
import re
import sys
import warnings
from collections.abc import Collection, Hashable
from contextvars import ContextVar
from typing import Any, Callable, NamedTuple

# The attribute in which a record keeps the fields that its class lacks. Each is a dictionary with "plain" and "note" as
# actors store them, or "pickle", or all three. "unset" says that a model had not been given the field.
UNKNOWN_FIELDS = "_yr_unknown"
UnknownFields = dict[str, dict[str, Any]]
# While an actor's method runs: the records without a __dict__, with their unknown fields, by id.
slotted: ContextVar[dict[int, tuple[Any, UnknownFields]]] = ContextVar("yr_slotted")

Description = dict[str, dict[str, Any]]  # "types" and "default" of each field
MISSING: Any = object()

_CONTAINERS = (list, dict, set, frozenset, tuple)
_SYNONYMS = {"NoneType": "None", **{name: name.lower() for name in ("List", "Dict", "Set", "FrozenSet", "Tuple")}}
_CACHED_CLASSES = 1024


class PlainRecord(dict[str, Any]):
    """The JSON form of a record, for fingerprints. It is hashed and displayed as a ``dict``."""

    record: Any


PlainRecord.__name__, PlainRecord.__module__ = "dict", "builtins"


class Field(NamedTuple):
    """A declared field."""

    annotation: Any
    value: Any  # the default, or MISSING
    factory: Callable[..., Any] | None
    takes_data: bool = False  # the factory gets the other fields
    is_assigned: bool = True  # the constructor stores it in every instance

    def has_default(self) -> bool:
        """Return whether a record can be made without the field."""
        return self.value is not MISSING or self.factory is not None

    def default(self, others: dict[str, Any]) -> Any:
        """Return a new default."""
        if self.factory:
            return self.factory(others) if self.takes_data else self.factory()
        return self.value if isinstance(self.value, Hashable) else copy.deepcopy(self.value)

    def is_constant(self) -> bool:
        """Return whether the default is certain to be always the same, and to be made without side effects."""
        factory = self.factory
        if factory is None or factory in _CONTAINERS:
            return self.has_default()
        if isinstance(factory, type):
            is_plain = is_record(factory) and not hasattr(factory, "__post_init__")
            return is_plain and all(field.is_constant() for field in fields(factory).values())
        code = getattr(factory, "__code__", None)
        return code is not None and not (code.co_names or code.co_freevars or code.co_argcount)


def is_model(kind: Any) -> bool:
    """Return whether a class is one of pydantic 2, which need not be installed."""
    pydantic = sys.modules.get("pydantic.main")
    return pydantic is not None and issubclass(kind, pydantic.BaseModel) and hasattr(kind, "model_fields")


def is_record(kind: Any) -> bool:
    """Return whether a class has fields."""
    return dataclasses.is_dataclass(kind) or is_model(kind)


def name_of(kind: type) -> str:
    """Return the name that identifies a class in all releases."""
    return f"{kind.__module__}:{kind.__qualname__}"


def fields(kind: Any) -> dict[str, Field]:
    """Return the fields of a record's class, in their order."""
    return _fields(kind)


@functools.lru_cache(_CACHED_CLASSES)
def _fields(kind: Any) -> dict[str, Field]:
    found = {}
    if is_model(kind):
        for name, info in kind.model_fields.items():
            value = MISSING if info.is_required() or info.default_factory else info.default
            takes_data = bool(getattr(info, "default_factory_takes_validated_data", False))
            found[name] = Field(info.annotation, value, info.default_factory, takes_data)
        return found
    for one in dataclasses.fields(kind):
        value = MISSING if one.default is dataclasses.MISSING else one.default
        factory = None if one.default_factory is dataclasses.MISSING else one.default_factory
        is_assigned = one.init or factory is not None or (value is not MISSING and "__slots__" in vars(kind))
        found[one.name] = Field(one.type, value, factory, is_assigned=is_assigned)
    return found


@functools.lru_cache(_CACHED_CLASSES)
def describe(kind: Any) -> Description:
    """Describe the fields for a comparison with another release."""
    return {name: {"types": _types(one.annotation), "default": one.has_default()} for name, one in fields(kind).items()}


def _types(annotation: Any) -> list[str]:
    """Return the members of a union as text, which is the same however the annotation is spelled."""
    is_class = isinstance(annotation, type) and not hasattr(annotation, "__origin__")
    text = re.sub(r"<[^<>]*>", "_", annotation.__name__ if is_class else str(annotation))
    try:
        return sorted(_members(ast.parse(text, mode="eval").body))
    except SyntaxError:
        return [re.sub(r"0x\w+", "", text)]


def _members(node: ast.expr) -> set[str]:
    if isinstance(node, ast.BinOp):
        return _members(node.left) | _members(node.right)
    if isinstance(node, ast.Call) and node.args:  # ForwardRef("Item")
        return _members(node.args[0])
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        return set(_types(node.value))
    if not isinstance(node, ast.Subscript):
        name = node.attr if isinstance(node, ast.Attribute) else ast.unparse(node)
        return {_SYNONYMS.get(name, name)}
    outer = min(_members(node.value))
    inner = node.slice.elts if isinstance(node.slice, ast.Tuple) else [node.slice]
    if outer == "Literal":
        return set(map(ast.unparse, inner))
    if outer == "Annotated":
        return _members(inner[0])
    if outer in ("Union", "Optional"):
        return {member for one in inner for member in _members(one)} | ({"None"} if outer == "Optional" else set())
    return {f"{outer}[{', '.join(' | '.join(sorted(_members(one))) for one in inner)}]"}


def renamed() -> list[str] | None:
    """Return the names of the fields that the application's releases may have renamed; ``None`` if that is unknown."""
    names = os.environ.get("YR_RELEASE_RENAMED")
    return None if names is None else list(filter(None, names.split(",")))


def may_be_renamed(unknown: Collection[str], missing: Collection[str], of_writer: list[str] | None) -> bool:
    """Return whether a default for a missing field could hide a value that is stored under an unknown name.

    ``of_writer`` is the result of ``renamed`` in the process that stored the value.
    """
    if not (unknown and missing):
        return False
    of_reader = renamed()
    names = {*(of_reader or ()), *(of_writer or ())}
    if (of_reader is None and of_writer is None) or "*" in names:
        return True
    return not names.isdisjoint(unknown) and not names.isdisjoint(missing)


def unknown_fields(record: Any) -> UnknownFields:
    """Return the fields that another release gave a record, and that its class lacks."""
    if hasattr(record, "__dict__"):
        return vars(record).get(UNKNOWN_FIELDS) or {}
    return slotted.get({}).get(id(record), (record, {}))[1]


def keep(record: Any, unknown: UnknownFields) -> None:
    """Attach unknown fields to a record, so that they are stored with it again."""
    if not unknown:
        return
    if hasattr(record, "__dict__"):
        vars(record)[UNKNOWN_FIELDS] = unknown
    elif (table := slotted.get(None)) is not None:
        table[id(record)] = record, unknown
    else:
        warnings.warn(
            f"class {name_of(type(record))} has slots, so this copy of a value lacks the field {', '.join(unknown)} of"
            " another release; declare the class without slots if the value is passed on",
            stacklevel=2,
        )
