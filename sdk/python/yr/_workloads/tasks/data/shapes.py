"""Keeps the fingerprint of a record the same when a release adds or removes a field that has a default.

The fields that a class has at its first use in a task are its shape, which the task stores. Every later fingerprint has
that shape: an added field is left out while it has its default, and a removed field counts as its former default.
"""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Collection
from typing import Any, Callable, NamedTuple

import msgpack

from yr._base import records as _records
from yr._workloads.tasks.data import classes, client, fingerprint, stored_fields
from yr._workloads.tasks.data.protocol import Update, Work, is_resumed

# Returns the stored decision of a name. If there is none, it stores the result of the function.
Decide = Callable[[str, Callable[[], Any]], Any]
FieldName = tuple[str, str]  # a class and its field

_MAX_DEFAULT = 4096  # bytes of a stored default


class _Default(NamedTuple):
    """A field's default as ``fingerprint.encode`` writes it; empty if there is none. It is stored as a list."""

    exact: bytes = b""
    plain: bytes = b""  # of the JSON that an actor gets
    is_ignored: bool = False  # the default cannot be known, so no value of the field counts


class Shapes:
    """The shapes of one task's round, or of one message of an actor."""

    def __init__(self, decide: Decide) -> None:
        self._decide = decide
        self.is_used = False

    def __call__(self, record: Any, attributes: dict[str, Any], is_plain: bool) -> dict[str, Any]:
        """hot: return the attributes to hash for an object."""
        kind = type(record)
        if not stored_fields.is_own_record(kind):
            return attributes
        self.is_used = True
        shape, declared, unknown = self._shape(kind), _records.fields(kind), _records.unknown_fields(record)
        if not unknown and list(shape) == list(declared):
            return attributes
        values = dict(attributes)
        for name in {*shape, *declared, *unknown} - (shape.keys() & declared.keys()):
            if name[0] == "_" and not is_plain:
                continue
            default = _Default(*shape[name]) if name in shape else self._added(kind, name)
            encoded = default.plain if is_plain else default.exact
            if name in unknown and not is_plain and not self._is_default(unknown[name], default):
                values[name] = _value_of(kind, name, unknown[name])
            if name in shape:
                if encoded:
                    values.setdefault(name, fingerprint.Encoded(encoded))
            elif name in values and (default.is_ignored or fingerprint.encode(values[name], self) == encoded):
                del values[name]
        return {**{name: values[name] for name in shape if name in values}, **values}

    def _shape(self, kind: Any) -> dict[str, Any]:
        own = _records.name_of(kind)

        def first_use() -> dict[str, _Default]:
            return {
                name: self._encode(field.default({})) if field.is_constant() else _Default()
                for name, field in _records.fields(kind).items()
                if (own, name) not in stored_fields.defaulted  # 0.3.0 made keys without such a field
            }

        shape: dict[str, Any] = self._decide(own, first_use)
        return shape

    def _added(self, kind: Any, name: str) -> _Default:
        return _Default(*self._decide(f"{_records.name_of(kind)} {name}", functools.partial(self._default, kind, name)))

    def _default(self, kind: Any, name: str) -> _Default:
        field = _records.fields(kind).get(name)
        if field is None or field.takes_data:
            return _Default(is_ignored=True)
        if not field.has_default():
            return _Default()
        default = self._encode(field.default({}))
        return default if default == self._encode(field.default({})) else _Default(is_ignored=True)

    def _encode(self, value: Any) -> _Default:
        from yr.actors._dump import Dump

        exact, plain = fingerprint.encode(value, self), b""
        with contextlib.suppress(TypeError, ValueError, RecursionError):  # then no actor can get it
            plain = fingerprint.encode(Dump(marks_records=True).value(Any, value)[0], self)
        return _Default(exact, plain) if len(exact) <= _MAX_DEFAULT else _Default()

    def _is_default(self, kept: dict[str, Any], default: _Default) -> bool:
        return "plain" in kept and fingerprint.encode(kept["plain"], self) == default.plain

    def fields_at_default(self, given: Any) -> list[FieldName]:
        """Return the fields that have their default in a record among arguments. The last field comes first."""
        found: dict[FieldName, None] = {}
        for record, values, is_plain in self._records_in(given):
            for name in reversed(_records.fields(type(record))):
                if self._has_default(record, name, values, is_plain):
                    found[_records.name_of(type(record)), name] = None
        return list(found)

    def without(self, omitted: Collection[FieldName]) -> fingerprint.Shape:
        """Return a shape that also leaves these fields out while they have their defaults."""

        def shape(record: Any, attributes: dict[str, Any], is_plain: bool) -> dict[str, Any]:
            values, own = self(record, attributes, is_plain), _records.name_of(type(record))
            return {
                name: value
                for name, value in values.items()
                if (own, name) not in omitted or not self._has_default(record, name, values, is_plain)
            }

        return shape

    def _has_default(self, record: Any, name: str, values: dict[str, Any], is_plain: bool) -> bool:
        field = _records.fields(type(record)).get(name)
        if name not in values or not (field and field.is_constant()):
            return False
        default = self._encode(field.default({}))
        return fingerprint.encode(values[name], self) == (default.plain if is_plain else default.exact)

    def differences(self, given: Any) -> str:
        """Return a sentence for each field by which a class among arguments differs from its shape."""
        found = []
        for kind in dict.fromkeys(type(record) for record, _, _ in self._records_in(given)):
            shape, declared = self._shape(kind), _records.fields(kind)
            for name in {**shape, **declared}:
                if name not in shape or name not in declared:
                    found.append(f" Class {kind.__name__} has {'lost' if name in shape else 'gained'} field {name}.")
                elif declared[name].is_constant() and self._default(kind, name) != _Default(*shape[name]):
                    found.append(f" Class {kind.__name__} has another default for field {name}.")
        return "".join(found)

    def _records_in(self, given: Any) -> list[tuple[Any, dict[str, Any], bool]]:
        found = []

        def collect(record: Any, attributes: dict[str, Any], is_plain: bool) -> dict[str, Any]:
            values = self(record, attributes, is_plain)
            if stored_fields.is_own_record(type(record)):
                found.append((record, values, is_plain))
            return values

        fingerprint.examine(given, 0, shape=collect)
        return found


class TaskShapes(Shapes):
    """The shapes of a task's round, which are stored beside the results of its steps."""

    def __init__(self, work: Work, enqueue: Callable[[Update], None]) -> None:
        super().__init__(self._decide_once)
        self._work, self._enqueue = work, enqueue
        self._lock = threading.RLock()  # the default of a field may be a record too
        self._decisions: dict[str, Any] | None = None if is_resumed(work) else {}  # None until they are read
        self.queued = self.saved = 0  # numbers of updates; no key may be used while they differ

    def _decide_once(self, name: str, make: Callable[[], Any]) -> Any:
        step = f"shapes of round {self._work.get('round', 0)} of the task"
        with self._lock:
            if self._decisions is None:
                stored = client.get(f"/{self._work['id']}/step", name=step)
                self._decisions = msgpack.unpackb(stored) if stored else {}
            if name not in self._decisions:
                decision = make()
                self._enqueue({"step": step, "returned": msgpack.packb({**self._decisions, name: decision})})
                self.queued += 1
                self._decisions[name] = decision
            return self._decisions[name]


def _value_of(kind: type, name: str, kept: dict[str, Any]) -> Any:
    try:
        return stored_fields.unpack(kind, name, kept, classes.loads)
    except (ImportError, AttributeError, ValueError):  # this release lacks the value's class
        return kept["plain"] if "plain" in kept else kept["pickle"]
