"""Converts a value to plain data, with a note wherever the data and the annotation do not determine its type.

A note is a dictionary: "is" names the class, "in" has the notes of items and fields, "keys" those of keys.
The outermost note of an argument or result with records has "renamed", and that of a state may have "migration".
"""

from __future__ import annotations

import base64
import collections
import dataclasses
import datetime
import decimal
import enum
import json
import math
import uuid
from typing import Any, Union

from yr._base import records as _records

from . import _hints

Note = dict[str, Any]
FACTORIES = {kind.__name__: kind for kind in (int, float, str, list, set, dict)}  # of a defaultdict


class Dump:
    """One walk over a value. It raises ``TypeError`` for what has no form in JSON."""

    def __init__(self, marks_records: bool = False) -> None:
        self._marks_records = marks_records  # records become instances of PlainRecord
        self.has_records = self.has_unknown_fields = False
        self.fits = True  # everything is of the class that its annotation names

    def value(self, hint: Any, value: Any) -> tuple[Any, Note]:
        """Return the plain data and its note."""
        own = type(value)
        if own in _hints.NATIVE and (hint is own or hint is Any):
            return value, {}
        kind, inner = _hints.split(hint)
        if kind is Union:
            return self._one_of(inner, value)
        if not isinstance(value, kind) and not (kind is float and own is int):
            self.fits, inner = False, ()
        elif own is bool and kind is int:
            self.fits = False
        plain, note = self._form(inner if kind is own or isinstance(value, dict) else (), value)
        if own is not kind and own is not type(plain):
            note["is"] = _hints.name_of(own)
        return plain, note

    def _one_of(self, choices: tuple[Any, ...], value: Any) -> tuple[Any, Note]:
        others = [hint for hint in choices if hint is not _hints.NONE]
        if value is None and len(others) < len(choices):
            return None, {}
        if len(others) == 1:
            return self.value(others[0], value)
        name = _hints.name_of(type(value))
        accepting_members = _hints.accepting_members(choices, name)
        self.fits = self.fits and bool(accepting_members)
        plain, note = self.value(accepting_members[0] if len(accepting_members) == 1 else Any, value)
        return plain, {**note, "is": name}

    def _form(self, inner: tuple[Any, ...], value: Any) -> tuple[Any, Note]:
        if isinstance(value, enum.Enum):
            return Dump().value(Any, value.value)[0], {}
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            hints, names = _hints.of_fields(type(value)), [field.name for field in dataclasses.fields(value)]
            fields = {name: self.value(hints.get(name, Any), getattr(value, name)) for name in names}
            return self._record(value, fields, [])
        if isinstance(value, dict):
            return self._dictionary(inner, value)
        if isinstance(value, _hints.COLLECTIONS):
            items = (
                sorted(value, key=repr) if isinstance(value, (set, frozenset)) else value
            )  # equal states, equal bytes
            each = _hints.of_items(type(value), inner, len(items))
            if len(each) != len(items):
                self.fits, each = False, (Any,) * len(items)
            parts = list(map(self.value, each, items))
            notes = {str(at): note for at, (_, note) in enumerate(parts) if note}
            return [plain for plain, _ in parts], {"in": notes} if notes else {}
        if _records.is_model(type(value)):
            return self._model(value)
        return _scalar(value)

    def _dictionary(self, inner: tuple[Any, ...], value: dict[Any, Any]) -> tuple[Any, Note]:
        of_key, of_item = _hints.of_entries(inner)
        parts, keys = {}, {}
        for key, item in value.items():
            text, about = self.value(of_key, key)
            if not isinstance(text, str):
                text = json.dumps(text, separators=(",", ":"))
                about = about if of_key in (int, float) else {**about, "json": True}
            if text in parts:
                raise TypeError(f"a dictionary has two keys that are both {text!r:.60} in JSON")
            parts[text] = self.value(of_item, item)
            if about:
                keys[text] = about
        plain, note = gather(parts)
        if keys:
            note["keys"] = keys
        if isinstance(value, collections.defaultdict) and value.default_factory is not None:
            note["factory"] = getattr(value.default_factory, "__name__", "")
            if FACTORIES.get(note["factory"]) is not value.default_factory:
                raise TypeError(
                    f"the factory of a defaultdict has no form in JSON, unless it is {', '.join(FACTORIES)}"
                )
        return plain, note

    def _model(self, value: Any) -> tuple[Any, Note]:
        hints, parts = _hints.hints(type(value)), {}
        for name, item in value:
            try:
                parts[name] = self.value(hints.get(name, Any), item)
            except TypeError:  # such as a URL, which pydantic writes and reads itself
                alone = value.model_dump(mode="json", include={name}, by_alias=False)
                if name not in alone:
                    raise
                parts[name] = alone[name], {}
        return self._record(value, parts, list(parts.keys() - value.model_fields_set))

    def _record(self, value: Any, parts: dict[str, tuple[Any, Note]], unset: list[str]) -> tuple[Any, Note]:
        self.has_records = True
        for name, kept in _records.unknown_fields(value).items():
            if "plain" not in kept:
                raise TypeError(f"the field {name} that another release gave a {type(value).__name__} has no JSON form")
            parts[name], self.has_unknown_fields = (kept["plain"], kept["note"]), True
            unset += [name] if kept.get("unset") else []
        plain, note = gather(parts)
        if unset:
            note["unset"] = sorted(unset)
        if self._marks_records:
            plain = _records.PlainRecord(plain)
            plain.record = value
        return plain, note


def gather(parts: dict[str, tuple[Any, Note]]) -> tuple[Any, Note]:
    """Make one dictionary, and its note, of named parts."""
    notes = {name: note for name, (_, note) in parts.items() if note}
    return {name: plain for name, (plain, _) in parts.items()}, {"in": notes} if notes else {}


def _scalar(value: Any) -> tuple[Any, Note]:
    if value is None or isinstance(value, bool):
        return value, {}
    if isinstance(value, int):
        return int(value), {}
    if isinstance(value, float):
        return float(value) if math.isfinite(value) else json.dumps(value), {}
    if isinstance(value, str):
        return str.__str__(value), {}
    if isinstance(value, (datetime.datetime, datetime.time)):
        return value.isoformat(), _zone(value)
    if isinstance(value, datetime.date):
        return value.isoformat(), {}
    if isinstance(value, datetime.timedelta):
        return str(decimal.Decimal(f"{value // value.resolution}e-6")), {}
    if isinstance(value, (decimal.Decimal, uuid.UUID)):
        return str(value), {}
    if isinstance(value, (bytes, bytearray)):
        return base64.b64encode(value).decode(), {}
    raise TypeError(f"a {type(value).__name__} has no form in JSON; actors take plain data, dataclasses and models")


def _zone(value: datetime.datetime | datetime.time) -> Note:
    note: Note = {"fold": 1} if value.fold else {}
    zone = value.tzinfo
    if zone is None:
        return note
    if isinstance(zone, datetime.timezone):
        name = zone.tzname(None)
        return note if name == datetime.timezone(zone.utcoffset(None)).tzname(None) else {**note, "zone_name": name}
    if key := getattr(zone, "key", None):
        return {**note, "zone": key}
    if zone.utcoffset(None) is None:
        raise TypeError(f"the time zone {zone!r:.60} has no form in JSON; use zoneinfo.ZoneInfo, or a fixed offset")
    return note
