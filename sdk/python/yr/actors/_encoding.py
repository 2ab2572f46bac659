"""Encodes states, arguments and results as JSON with notes. Values that would not survive a round trip are rejected."""

from __future__ import annotations

import collections
import dataclasses
import datetime
import enum
import functools
import json
from typing import Any, NamedTuple

from yr._base import records as _records

from . import _hints
from ._dump import Dump, Note
from ._load import Tolerant, load

_ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False)
_ABSENT = object()


class Encoded(NamedTuple):
    """Plain JSON, and the notes that restore its exact Python types."""

    data: bytes
    notes: bytes = b""

    def body(self) -> bytes:
        """Return the body of an HTTP request."""
        return b'{"@type":"yr.Noted","value":%b,"notes":%b}' % self if self.notes else self.data

    def note(self) -> Note:
        """The notes, parsed."""
        return json.loads(self.notes) if self.notes else {}


class Payload(Encoded):
    """The encoded arguments of a request."""

    with_records: Any = None  # the arguments themselves, if they have records

    def plain(self) -> Any:
        """Return the data from which the request's fingerprint and idempotency key are made."""
        if self.with_records is None:
            return json.loads(self.data)
        return Dump(marks_records=True).value(Any, self.with_records)[0]


def payload(value: Any, plain: Any, note: Note) -> Payload:
    """Write the arguments of a request, given what ``dump`` has returned for them."""
    packed = Payload(*pack(plain, note))
    if b'"renamed":' in packed.notes:
        packed.with_records = value
    return packed


def as_json(plain: Any) -> bytes:
    """Write plain data."""
    return _ENCODER.encode(plain).encode()


def pack(plain: Any, note: Note) -> Encoded:
    """Write what ``dump`` has returned."""
    return Encoded(as_json(plain), as_json(note) if note else b"")


def dump(hint: Any, value: Any, where: str, *, exact: bool = False, sent: bool = False) -> tuple[Any, Note]:
    """Return plain data and its note. Raises ``TypeError`` or ``ValueError`` if loading them gives another value.

    Without ``exact``, a value that does not match its annotation is left for the reader to convert or reject.
    With ``sent``, the note lets a reader of another release keep the fields that it does not know.
    """
    kind = type(value)
    if kind in _hints.NATIVE and (hint is kind or hint is Any) and (kind is not str or value.isascii()):
        return value, {}  # JSON would join two surrogates, and changes no other value of these classes
    walk = Dump()
    try:
        plain, note = walk.value(hint, value)
        if exact or walk.fits:
            read = Tolerant().load if walk.has_unknown_fields else load
            _compare(value, read(hint, json.loads(as_json(plain)), note, where), where)
    except RecursionError:
        raise ValueError(f"{where} contains itself, or is nested too deeply") from None
    if sent and walk.has_records and walk.fits:
        note["renamed"] = _records.renamed()
    return plain, note


def _compare(was: Any, back: Any, where: str) -> None:
    kind = type(was)
    if kind in _hints.NATIVE and kind is type(back) and was == back:
        return
    if kind is not type(back) and isinstance(was, (int, float)) and was == back:  # as 0 in a field for a Decimal
        return
    if kind is not type(back) or _comparison_key(was) != _comparison_key(back):
        now = "not at all" if back is _ABSENT else f"as {back!r:.60}"
        raise ValueError(f"{where} is {was!r:.60}, and would come back {now}")
    if isinstance(was, enum.Enum):
        return
    if isinstance(was, dict):
        for (key, item), (same_key, same_item) in zip(was.items(), back.items()):
            _compare(key, same_key, f"a key of {where}")
            _compare(item, same_item, f"{where}[{key!r}]")
    elif isinstance(was, _hints.COLLECTIONS):
        unordered = isinstance(was, (set, frozenset))
        for at, pair in enumerate(zip(sorted(was, key=repr), sorted(back, key=repr)) if unordered else zip(was, back)):
            _compare(pair[0], pair[1], f"{where}[{at}]")
    if _hints.STANDARD.get(kind.__name__) is not kind and _hints.split(kind)[0] is kind:
        others = _attributes(back)
        for name, item in _attributes(was).items():
            # What a constructor makes besides the fields, such as a lock, need only be made again.
            if name not in others or _hints.split(type(item))[0] is not object or name in _fields(was):
                _compare(item, others.get(name, _ABSENT), f"{where}.{name}")


def _comparison_key(value: Any) -> Any:
    """Return the key by which two values of one class are compared, ignoring their items and fields."""
    if type(value) in _hints.NATIVE or isinstance(value, enum.Enum):
        return value
    if dataclasses.is_dataclass(value):
        return None
    if isinstance(value, collections.deque):
        return len(value), value.maxlen
    if isinstance(value, (dict, *_hints.COLLECTIONS)):
        return len(value)
    if isinstance(value, (datetime.datetime, datetime.time)):
        return value.isoformat(), value.fold, getattr(value.tzinfo, "key", None)
    if isinstance(value, _hints.SCALARS):
        return repr(value)  # NaN is itself, and -0.0 is not 0.0
    return None if _records.is_model(type(value)) else value


def _fields(value: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return dict(value) if _records.is_model(type(value)) else {}


def _attributes(value: Any) -> dict[str, Any]:
    found = _fields(value)
    for name, item in getattr(value, "__dict__", {}).items():
        if name in found or name in ("__orig_class__", _records.UNKNOWN_FIELDS):
            continue
        if not isinstance(getattr(type(value), name, None), functools.cached_property):
            found[name] = item
    return {**found, **(getattr(value, "__pydantic_private__", None) or {})}
