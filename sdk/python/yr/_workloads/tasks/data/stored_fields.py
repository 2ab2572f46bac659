"""Fits the pickled records of another release to the running code's classes. It does no I/O.

A pickle with records ends in a description of their classes, which ``pickle.loads`` and earlier releases ignore.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import io
import json
import pickle
import pkgutil
from typing import Any, Callable

from yr._base import modules, records as _records
from yr._core.encoding.serialization import stored
from yr._programs import code as _code

_MARK = b"yr fields 1"  # follows the description and its size; a plain pickle ends with a period
_SIZE_BYTES = 4

# The classes and fields whose defaults this process has added to values of releases up to 0.3.0.
defaulted: set[tuple[str, str]] = set()


class ChangedClass(TypeError):
    """A stored value does not fit the running code's class of the same name."""


def changed(kind: type, difference: str) -> ChangedClass:
    """Return the error for a difference between a stored class and the running one."""
    advice = "send the value from the task's version of the code, or move the task to a version that fits"
    return ChangedClass(f"class {kind.__name__} of a stored value differs from the task's: {difference}; {advice}")


def is_own_record(kind: Any) -> bool:
    """Return whether something is a dataclass or model of the user's code."""
    return isinstance(kind, type) and _records.is_record(kind) and modules.is_own_class(kind)


def dumps(value: Any) -> tuple[bytes, tuple[bytes, ...]]:
    """Return the pickle of a value with the description of its records, and the ObjectRefs that it holds."""
    kinds: list[type] = []
    with stored():
        data, references = _code._dumps(value, classes=kinds)
    if described := {_records.name_of(kind): _records.describe(kind) for kind in kinds if is_own_record(kind)}:
        description = {"classes": described, "renamed": _records.renamed()}
        if enums := {_records.name_of(kind): members for kind in kinds if (members := _pickled_by_name(kind))}:
            description["enums"] = enums
        text = json.dumps(description, separators=(",", ":")).encode()
        data += text + len(text).to_bytes(_SIZE_BYTES, "big") + _MARK
    return data, references


def _pickled_by_name(kind: type) -> dict[str, Any]:
    """Return the values of a user's enum if its pickles have only the members' names, as with Python 3.11.2."""
    if not issubclass(kind, enum.Enum) or not modules.is_own_class(kind):
        return {}
    scalars = [member for member in kind.__members__.values() if isinstance(member.value, (str, int, float))]
    return {member.name: member.value for member in scalars if member.__reduce_ex__(5)[0] is getattr}


def is_described(data: bytes) -> bool:
    """Return whether a pickle ends in a description."""
    return data.endswith(_MARK)


class Absent:
    """Stands for a class that this release lacks, or for an instance of it. Its pickle restores the original."""

    def __init__(self, error: Exception, make: Callable[..., Any], *args: Any) -> None:
        self.error, self.make, self.args, self.state = error, make, args, None
        self.value: Any = None  # of an enum member that was pickled by name

    @classmethod
    def named(cls, module: str, name: str, error: Exception) -> Absent:
        """Return the placeholder of a class."""
        return cls(error, pkgutil.resolve_name, f"{module}:{name}")

    def __call__(self, *args: Any) -> Absent:
        return Absent(self.error, self, *args)

    def __setstate__(self, state: Any) -> None:
        self.state = state

    def __reduce__(self) -> tuple[Any, ...]:
        return self.make, self.args, self.state

    def content(self) -> Any:
        """Return an enum member's value, or a record's fields."""
        if self.value is not None:
            return self.value
        if isinstance(self.state, dict):
            return {name: part for name, part in self.state.get("__dict__", self.state).items() if name[0] != "_"}
        if isinstance(self.make, Absent) and len(self.args) == 1:
            return self.args[0]
        raise TypeError(str(self.error))


def new_instance(kind: Any, *args: Any) -> Any:
    """Do what pickle's NEWOBJ does. Stored pickles refer to this function."""
    return Absent(kind.error, new_instance, kind, *args) if isinstance(kind, Absent) else kind.__new__(kind, *args)


class AbsentFinder(pickle.Pickler):
    """``dump`` raises the error of the first ``Absent`` in a value, which no user code may get."""

    def __init__(self) -> None:
        super().__init__(io.BytesIO(), 5)

    def persistent_id(self, part: Any) -> Any:
        """Skip classes and functions, which may have been pickled by value."""
        if isinstance(part, Absent):
            raise part.error
        return "" if callable(part) and hasattr(part, "__qualname__") else None


class StoredClasses:
    """The classes of one pickle. With ``checks``, any difference but a field with a default raises ``ChangedClass``."""

    def __init__(self, data: bytes, loads: Callable[[bytes], Any], checks: bool = False) -> None:
        self._loads, self._checks = loads, checks
        self._written: dict[str, Any] = {"classes": {}, "renamed": None}
        if is_described(data):
            end = len(data) - len(_MARK) - _SIZE_BYTES
            self._written = json.loads(data[end - int.from_bytes(data[end : end + _SIZE_BYTES], "big") : end])

    def _described(self, kind: type) -> _records.Description | None:
        found: _records.Description | None = self._written["classes"].get(_records.name_of(kind))
        return found

    def has_records(self) -> bool:
        """Return whether the pickle describes any class."""
        return bool(self._written["classes"])

    def absent_member(self, kind: Absent, name: str) -> Absent:
        """Return the placeholder of an enum member that was pickled by name. Raise unless its value is described."""
        member = Absent(kind.error, getattr, kind, name)
        member.value = self._written["enums"][kind.args[0]][name]
        return member

    def may_differ(self, kind: Any) -> bool:
        """Return whether the instances of a class need ``fit``."""
        return is_own_record(kind) and list(self._described(kind) or ()) != list(_records.fields(kind))

    def fit(self, record: Any, state: Any) -> bool:
        """Give a new record its pickled state. Return false if the state is of a custom form, or must stay as it is."""
        kind = type(record)
        attributes = self._attributes(kind, state)
        if attributes is None:
            return False
        declared, described, is_model = _records.fields(kind), self._described(kind), _records.is_model(kind)
        unknown = dict(attributes.pop(_records.UNKNOWN_FIELDS, {}))
        removed = [name for name in attributes if name not in declared and self._was_field(record, name)]
        added = [name for name in declared if name not in (*attributes, *unknown, *(described or ()))]
        is_renamed = _records.may_be_renamed(removed, added, self._written["renamed"])
        if self._checks:
            if is_renamed:
                raise changed(kind, f"field {', '.join(removed)} may have been renamed to {', '.join(added)}")
            self._check(kind, attributes, added)
        if is_renamed:
            return False
        given = set(state["__pydantic_fields_set__"]) if is_model else set(attributes)
        if described is not None or not hasattr(record, "__dict__"):  # else recorded fingerprints include them
            unknown.update({name: _pack(attributes.pop(name), name not in given) for name in removed})
            given.difference_update(removed)
        for name, field in declared.items():
            if name in unknown:
                kept = unknown.pop(name)
                attributes[name] = unpack(kind, name, kept, self._loads)
                given.update(() if kept.get("unset") else [name])
            elif name in added and field.has_default() and field.is_assigned:
                attributes[name] = field.default(attributes)
                if described is None:
                    defaulted.add((_records.name_of(kind), name))
        ordered = {**{name: attributes[name] for name in declared if name in attributes}, **attributes}
        if is_model:
            record.__setstate__({**state, "__dict__": ordered, "__pydantic_fields_set__": given})
        else:
            _assign(record, ordered)
        _records.keep(record, unknown)
        return True

    def _attributes(self, kind: Any, state: Any) -> dict[str, Any] | None:
        restores = getattr(getattr(kind, "__setstate__", None), "__module__", "")
        if _records.is_model(kind):
            return dict(state["__dict__"]) if restores.startswith("pydantic.") and "__dict__" in state else None
        if restores not in ("", dataclasses.__name__):
            return None
        if isinstance(state, list):  # a frozen dataclass with slots
            return dict(zip(self._described(kind) or _records.fields(kind), state))
        return {**(state[0] or {}), **state[1]} if isinstance(state, tuple) else dict(state)

    def _was_field(self, record: Any, name: str) -> bool:
        """Return whether an undeclared attribute was a field, and not a cache or the like."""
        kind = type(record)
        if (described := self._described(kind)) is not None:
            return name in described
        has_only_fields = _records.is_model(kind) or not hasattr(record, "__dict__")
        return has_only_fields and name[0] != "_" and not hasattr(kind, name)

    def _check(self, kind: Any, attributes: dict[str, Any], added: list[str]) -> None:
        declared, described = _records.describe(kind), self._described(kind)
        for name in added:
            field = _records.fields(kind)[name]
            if not field.has_default() and (described is not None or field.is_assigned):
                raise changed(kind, f"the new field {name} has no default")
            if field.factory and not field.is_constant() and field.default(attributes) != field.default(attributes):
                raise changed(kind, f"the new field {name} would get another default in each replay")
        for name, was in (described or {}).items():
            if name not in declared:
                if not was["default"]:
                    raise changed(kind, f"the removed field {name} had no default")
            elif not _still_fits(attributes.get(name), was["types"], types := declared[name]["types"]):
                raise changed(kind, f"field {name} was {' | '.join(was['types'])}, and is {' | '.join(types)}")


def _still_fits(value: Any, was: list[str], types: list[str]) -> bool:
    """Return whether an annotation has only been widened, or names the value's class or the value itself."""
    return set(was) <= set(types) or not {"Any", type(value).__name__, repr(value)}.isdisjoint(types)


def _assign(record: Any, attributes: dict[str, Any]) -> None:
    slots = {name for base in type(record).__mro__ for name in vars(base).get("__slots__", ())}
    for name, value in attributes.items():
        if name in slots:
            object.__setattr__(record, name, value)
        else:
            vars(record)[name] = value


def _pack(value: Any, unset: bool) -> dict[str, Any]:
    """Return an unknown field in the forms that tasks and actors store."""
    kept = {"pickle": dumps(value)[0], "unset": unset}
    with contextlib.suppress(TypeError, ValueError, RecursionError):  # only a call of an actor needs this form
        kept["plain"], kept["note"] = _dump_with_absent()().value(Any, value)
    return kept


@functools.cache
def _dump_with_absent() -> Any:
    from yr.actors._dump import Dump

    class DumpWithAbsent(Dump):
        def value(self, hint: Any, value: Any) -> Any:
            return super().value(hint, value.content() if isinstance(value, Absent) else value)

    return DumpWithAbsent


def unpack(kind: type, name: str, kept: dict[str, Any], loads: Callable[[bytes], Any]) -> Any:
    """Return the value of a field that a record has kept as unknown."""
    if "pickle" in kept:
        return loads(kept["pickle"])
    from yr.actors import _hints, _load

    hint = _hints.of_fields(kind).get(name, Any)
    return _load.Tolerant().load(hint, kept["plain"], kept["note"], f"{kind.__name__}.{name}")
