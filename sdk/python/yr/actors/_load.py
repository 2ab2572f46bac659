"""Converts plain data to its annotated type. Notes (see ``_dump``) decide where the annotation is ambiguous."""

from __future__ import annotations

import base64
import collections
import dataclasses
import datetime
import decimal
import enum
import json
from collections.abc import Collection
from contextvars import ContextVar
from typing import Any, Union

from yr._base import records as _records

from . import _hints
from ._dump import FACTORIES, Dump, Note

_reader: ContextVar[Tolerant | None] = ContextVar("yr_tolerant_reader", default=None)


class Tolerant:
    """Loads data that another release may have written. Records keep the fields that their classes lack."""

    def __init__(self) -> None:
        self.found_unknown = False
        self.found_difference = False  # a record had other fields than its class, or another order
        self.renamed: list[str] | None = None  # see _records.may_be_renamed

    def load(self, hint: Any, plain: Any, note: Note, where: str) -> Any:
        """Like the function ``load``."""
        self.renamed = note.get("renamed")
        return _load_with(self, hint, plain, note, where)


def _load_with(reader: Tolerant | None, hint: Any, plain: Any, note: Note, where: str) -> Any:
    token = _reader.set(reader)
    try:
        return load(hint, plain, note, where)
    finally:
        _reader.reset(token)


def load(hint: Any, plain: Any, note: Note, where: str) -> Any:
    """Return the converted value. A ``ValueError`` names the part that does not fit, starting from ``where``."""
    if not note and (hint is Any or (hint is type(plain) and hint in _hints.NATIVE)):
        return plain
    kind, inner = _hints.split(hint)
    if kind is Union:
        return _one_of(inner, plain, note, where)
    if "is" in note and kind.__name__ in _hints.lineage(note["is"])[1:]:  # otherwise the annotation decides
        try:
            kind = _hints.named(note["is"], kind)
        except LookupError as e:
            raise ValueError(
                f"{where} is a {e}, and this process has no such class; name it in an annotation"
            ) from None
    elif kind is object:
        kind = type(plain)
    if _records.is_record(kind) and not issubclass(kind, enum.Enum):
        build = _model if _records.is_model(kind) else _dataclass
        return build(kind, plain, note, where)
    try:
        return _standard(kind, inner, plain, note, where)
    except _Misfit:
        raise
    except (ValueError, TypeError, AttributeError, ArithmeticError, LookupError):
        raise _Misfit(f"{where} is {plain!r:.60}, which is no {kind.__name__}") from None


class _Misfit(ValueError):
    """A conversion error whose message already names the location."""


def _one_of(choices: tuple[Any, ...], plain: Any, note: Note, where: str) -> Any:
    others = [hint for hint in choices if hint is not _hints.NONE]
    if plain is None and not note and len(others) < len(choices):
        return None
    if len(others) == 1:
        return load(others[0], plain, note, where)
    if "is" in note:
        if accepting_members := _hints.accepting_members(choices, note["is"]):
            return load(accepting_members[0] if len(accepting_members) == 1 else Any, plain, note, where)
        if note["is"] not in _hints.STANDARD:
            raise _Misfit(f"{where} is a {_hints.lineage(note['is'])[0]}, which its annotation does not allow")
    reasons = []
    for hint in choices:
        try:
            return _load_with(None, hint, plain, note, where)  # only the fields tell the members apart
        except ValueError as e:
            reasons.append(str(e))
    raise _Misfit("; ".join(reasons))


def _expect(plain: Any, where: str, *kinds: type) -> Any:
    if type(plain) not in kinds:
        raise _Misfit(f"{where} is {plain!r:.60}, which is no {kinds[0].__name__}")
    return plain


def _part(hint: Any, plain: Any, note: Note, name: str, where: str) -> Any:
    if hint is type(plain) and hint in _hints.NATIVE and not note:
        return plain
    try:
        return load(hint, plain, note["in"].get(name, {}) if "in" in note else {}, where)
    except ValueError as e:
        raise _Misfit(str(e)) from None


def _standard(kind: Any, inner: tuple[Any, ...], plain: Any, note: Note, where: str) -> Any:
    if issubclass(kind, enum.Enum):
        members = [member for member in kind if Dump().value(kind, member)[0] == plain]
        return members[0] if members else kind(plain)
    if issubclass(kind, dict):
        of_key, of_item = _hints.of_entries(inner)
        keys = note.get("keys", {})
        entries = {
            _key(of_key, text, keys.get(text, {}), where): _part(of_item, item, note, text, f"{where}[{text!r}]")
            for text, item in _expect(plain, where, dict).items()
        }
        if len(entries) != len(plain):
            raise _Misfit(f"{where} has keys that become equal")
        if issubclass(kind, collections.defaultdict):
            return kind(FACTORIES.get(note.get("factory", "")), entries)
        return entries if kind is dict else kind(entries)
    if issubclass(kind, _hints.COLLECTIONS):
        each = _hints.of_items(kind, inner, len(_expect(plain, where, list)))
        if len(each) != len(plain):
            raise _Misfit(f"{where} has {len(plain)} items, not {len(each)}")
        items = [_part(each[at], item, note, str(at), f"{where}[{at}]") for at, item in enumerate(plain)]
        return kind(*items) if hasattr(kind, "_fields") else kind(items)
    return _scalar(kind, plain, note, where)


def _key(hint: Any, text: str, note: Note, where: str) -> Any:
    kind = _hints.split(hint)[0]
    coded = hint is not str and ("json" in note or (kind is not Union and issubclass(kind, (int, float))))
    return _part(hint, json.loads(text) if coded else text, {"in": {"": note}}, "", f"a key of {where}")


def _scalar(kind: Any, plain: Any, note: Note, where: str) -> Any:
    if kind in _hints.NATIVE:
        return _expect(plain, where, kind)
    if issubclass(kind, float):
        number = float(plain) if plain in ("NaN", "Infinity", "-Infinity") else _expect(plain, where, float, int)
        return number if kind is float else kind(number)
    if issubclass(kind, (datetime.datetime, datetime.time)):
        text = plain.replace("Z", "+00:00")  # Java and Go write that, and Python reads it only from 3.11 on
        moment = kind.fromisoformat(text).replace(fold=note.get("fold", 0))
        if "zone_name" in note:
            return moment.replace(tzinfo=datetime.timezone(moment.utcoffset(), note["zone_name"]))
        if "zone" not in note:
            return moment
        import zoneinfo

        return moment.replace(tzinfo=zoneinfo.ZoneInfo(note["zone"]))
    if issubclass(kind, datetime.date):
        return kind.fromisoformat(plain)
    if issubclass(kind, datetime.timedelta):
        return kind(microseconds=round(decimal.Decimal(f"{plain}e6")))
    if issubclass(kind, (bytes, bytearray)):
        return kind(base64.b64decode(plain, validate=True))
    return kind(plain)


def _unknown(kind: Any, known: Collection[str], plain: Any, note: Note, where: str) -> _records.UnknownFields:
    """Return the fields that a class lacks. Raise if they may be misspelled or renamed, or be of another class."""
    names = [name for name in _expect(plain, where, dict) if name not in known]
    declared, reader = _records.fields(kind), _reader.get()
    if reader and list(plain) != list(declared):
        reader.found_difference = True
    if not names:
        return {}
    missing = [name for name in declared if name not in plain]
    shares_no_field = missing and len(names) == len(plain)
    if not reader or shares_no_field or _records.may_be_renamed(names, missing, reader.renamed):
        raise ValueError(f"{where} has {names[0]!r:.60}, which is no field of {kind.__name__}")
    reader.found_unknown = True
    notes, unset = note.get("in", {}), note.get("unset", ())
    return {name: {"plain": plain[name], "note": notes.get(name, {}), "unset": name in unset} for name in names}


def _dataclass(kind: Any, plain: Any, note: Note, where: str) -> Any:
    hints, given = _hints.of_fields(kind), {field.name: field.init for field in dataclasses.fields(kind)}
    unknown = _unknown(kind, given, plain, note, where)
    built = {
        name: _part(hints.get(name, Any), item, note, name, f"{where}.{name}")
        for name, item in plain.items()
        if name in given
    }
    try:
        made = kind(**{name: item for name, item in built.items() if given[name]})
    except TypeError as e:
        raise ValueError(f"{where} is no {kind.__name__}: {e}") from None
    for name, item in built.items():
        if not given[name]:
            object.__setattr__(made, name, item)
    _records.keep(made, unknown)
    return made


def _model(kind: Any, plain: Any, note: Note, where: str) -> Any:
    hints, built = _hints.hints(kind), {}
    aliases = {name: f.validation_alias for name, f in kind.model_fields.items() if isinstance(f.validation_alias, str)}
    known = plain if kind.model_config.get("extra") == "allow" else {*hints, *aliases.values()}
    unknown = _unknown(kind, known, plain, note, where)
    for name, item in plain.items():
        if name in unknown:
            continue
        try:
            item = _part(hints.get(name, Any), item, note, name, f"{where}.{name}")
        except ValueError:
            if name in note.get("in", ()):  # else it is for the model to convert or to refuse
                raise
        built[aliases.get(name, name)] = item
    try:
        made = kind(**built)
    except (TypeError, ValueError) as e:
        raise ValueError(f"{where} is no {kind.__name__}: {e}") from None
    made.model_fields_set.difference_update(note.get("unset", ()))
    _records.keep(made, unknown)
    return made
