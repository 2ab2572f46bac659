"""States, arguments and results are JSON. Their annotations say what they become again."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import json
import types
import typing
import uuid
from typing import Any, Union

_UNIONS = (Union, getattr(types, "UnionType", Union))
_HINTS = "_yr_hints"


def encode(value: Any) -> bytes:
    """The value as JSON; raises ``TypeError`` or ``ValueError`` if it has no such form."""
    return _ENCODER.encode(value).encode()


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, (set, frozenset)):
        return sorted(value, key=repr)  # equal states have equal bytes
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, datetime.date):
        return value.isoformat()
    if isinstance(value, (decimal.Decimal, uuid.UUID)):
        return str(value)
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    raise TypeError(f"a {type(value).__name__} has no form in JSON; actors take plain data and dataclasses")


_ENCODER = json.JSONEncoder(default=_plain, separators=(",", ":"), allow_nan=False)


def hints(owner: Any) -> dict[str, Any]:
    """The annotations of a function or dataclass. They stay on it: a worker lacks the names that they use."""
    found: dict[str, Any] | None = vars(owner).get(_HINTS)
    if found is None:
        found = typing.get_type_hints(owner)
        setattr(owner, _HINTS, found)
        for hint in found.values():
            resolve(hint)
    return found


def resolve(hint: Any) -> None:
    """Read the annotations of every dataclass that ``hint`` leads to."""
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        hints(hint)
    for inner in typing.get_args(hint):
        resolve(inner)


def build(hint: Any, value: Any, where: str) -> Any:
    """What was read from JSON, as a ``hint``; a ``ValueError`` says ``where`` it is none."""
    kind, inner = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind in _UNIONS:
        return _one_of(inner, value, where)
    if kind is Any or not isinstance(kind, type):
        return value
    if dataclasses.is_dataclass(kind):
        return _dataclass(kind, _expect(value, where, dict), where)
    if kind is dict:
        key, item = inner or (Any, Any)
        return {_key(key, k, where): build(item, v, f"{where}[{k!r}]") for k, v in _expect(value, where, dict).items()}
    if kind in (list, set, frozenset, tuple):
        count = len(_expect(value, where, list))
        each = inner if kind is tuple and inner and inner[-1] is not ... else (inner[:1] or (Any,)) * count
        if len(each) != count:
            raise ValueError(f"{where} has {count} items, not {len(each)}")
        return kind(build(h, v, f"{where}[{i}]") for i, (h, v) in enumerate(zip(each, value)))
    if kind is float:
        return _expect(value, where, float, int)
    if kind in (int, str, bool, type(None)):
        return _expect(value, where, kind)
    try:
        return _scalar(kind, value)
    except (ValueError, TypeError, AttributeError, ArithmeticError):
        raise ValueError(f"{where} is {value!r:.60}, which is no {kind.__name__}") from None


def _scalar(kind: Any, value: Any) -> Any:
    if issubclass(kind, (enum.Enum, decimal.Decimal, uuid.UUID)):
        return kind(value)
    if issubclass(kind, datetime.date):
        return kind.fromisoformat(value)
    return base64.b64decode(value, validate=True) if kind is bytes else value


def _key(hint: Any, text: str, where: str) -> Any:
    number = isinstance(hint, type) and issubclass(hint, (int, float))
    return build(hint, json.loads(text) if number else text, f"a key of {where}")


def _expect(value: Any, where: str, *kinds: type) -> Any:
    if type(value) not in kinds:
        raise ValueError(f"{where} is {value!r:.60}, which is no {kinds[0].__name__}")
    return value


def _one_of(choices: tuple[Any, ...], value: Any, where: str) -> Any:
    reasons = []
    for hint in choices:
        try:
            return build(hint, value, where)
        except ValueError as e:
            reasons.append(str(e))
    raise ValueError("; ".join(reasons))


def _dataclass(kind: Any, value: dict[str, Any], where: str) -> Any:
    known, given = hints(kind), {field.name: field.init for field in dataclasses.fields(kind)}
    for name in value:
        if name not in given:
            raise ValueError(f"{where} has {name!r:.60}, which is no field of {kind.__name__}")
    built = {name: build(known[name], item, f"{where}.{name}") for name, item in value.items()}
    try:
        made = kind(**{name: item for name, item in built.items() if given[name]})
    except TypeError as e:
        raise ValueError(f"{where} is no {kind.__name__}: {e}") from None
    for name, item in built.items():
        if not given[name]:
            object.__setattr__(made, name, item)
    return made
