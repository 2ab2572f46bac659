"""Whether two calls of a step, in two attempts, are the same one: by arguments other than times and connections."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import dis
import functools
import hashlib
import inspect
import io
import os
import re
import reprlib
import tempfile
import time
import types
from collections.abc import Mapping
from typing import Any

from yr.object_ref import ObjectRef

from . import modules

_CLOSES = ("close", "aclose", "disconnect", "__exit__", "__aexit__")
_EXACT = frozenset((str, bytes, int, bool, type(None)))
_SCALARS = _EXACT | {float}
_NAMED = (type, types.FunctionType, types.BuiltinFunctionType, types.ModuleType)
_DEEPEST, _MOST_TIMES, _LONG = 40, 32, 64
_EPOCH = 1.5e9, 4e9  # seconds since 1970 that a number may be
_is_iso = re.compile(r"\d{4}-\d\d-\d\d([T ]\d\d:\d\d:\d\d(\.\d{6})?([+-]\d\d:\d\d|Z)?)?").fullmatch

_short = reprlib.Repr()
_short.maxstring = _short.maxother = 120


def show(value: Any) -> str:
    """hot: a value for people."""
    if value is None or (type(value) is int and -(10**18) < value < 10**18):
        return repr(value)
    try:
        if hasattr(type(value), "_yr_shown"):  # an envelope of the SDK
            value = value._yr_shown()
        return _short.repr(value)[:400].encode(errors="backslashreplace").decode()
    except Exception:
        return f"<{type(value).__name__}>"


def show_call(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    """A call for people."""
    return f"{name}({show_arguments(args, kwargs, 1000)})"[:1000]


def show_arguments(args: tuple[Any, ...], kwargs: dict[str, Any], most: int = 300) -> str:
    """hot: arguments for people, in ``most`` characters."""
    text = ", ".join([*map(show, args), *(f"{key}={show(value)}" for key, value in kwargs.items())])
    return text if len(text) <= most else text[: most - 3] + "..."


@dataclasses.dataclass
class Likeness:
    """What is stored of a call's arguments."""

    exact: bytes  # a digest of them
    loose: bytes  # the same without the times that may come from a clock
    times: list[Any]  # those, each with its precision in seconds
    span: Any  # from the beginning of the attempt until the call
    # The first two leave out objects that can be closed. These are digests of such objects, if there are any.
    data: bytes = b""  # of dataclasses and the like
    state: bytes = b""  # of the attributes of the user's other classes, which may be data or connections

    def matches(self, earlier: Likeness) -> bool:
        """Say whether the arguments are equal, but for times that have moved as the clock has."""
        if self.data != earlier.data and self.data and earlier.data:
            return False
        if self.exact == earlier.exact:
            return True
        least, most = self.span[0] - earlier.span[1], self.span[1] - earlier.span[0]
        return self.loose == earlier.loose and all(
            now == then or least - max(a, b) <= now - then <= most + max(a, b)
            for (now, a), (then, b) in zip(self.times, earlier.times)
        )


def of(value: Any, begun: float) -> Likeness:
    """Describe arguments, in an attempt that has run since ``begun``."""
    return examine(value, begun)[0]


@functools.lru_cache(maxsize=256)
def of_name(name: str) -> bytes:
    """hot: the exact digest of a text."""
    return of(name, 0).exact


def examine(value: Any, begun: float) -> tuple[Likeness, list[Any]]:
    """The same, and the objects among the arguments that can be closed."""
    walk = _Walk((begun, time.time()))
    like = Likeness(*walk.digests(value), walk.times, walk.span)
    if not (closable := list(walk.closable.values())):
        return like, closable
    if data := [_attributes(one) for one in closable if _is_data(one)]:
        inner = _Walk(walk.span, data_by_value=True)
        like.data = inner.digests(data)[1]
        closable += inner.closable.values()
    if state := [_scalars(one) for one in closable if not _is_data(one) and modules.is_own_class(type(one))]:
        like.state = _Walk(walk.span).digests(state)[1]
    return like, closable


def _is_data(value: Any) -> bool:
    kind: Any = type(value)
    declared = dataclasses.is_dataclass(kind) or hasattr(kind, "__attrs_attrs__") or hasattr(kind, "model_fields")
    return declared or (kind.__eq__ is not object.__eq__ and modules.is_own_class(kind))


def _attributes(value: Any) -> dict[str, Any]:
    slots = [name for cls in type(value).__mro__ for name in getattr(cls, "__slots__", ())]
    names = [*getattr(value, "__dict__", ()), *slots]
    found = {name: getattr(value, name, None) for name in names if not name.startswith("_")}
    return {**found, "": dict(value)} if isinstance(value, dict) else found


def _scalars(value: Any) -> dict[str, Any]:
    return {
        name: part
        for name, part in _attributes(value).items()
        if isinstance(part, (str, bytes, int, float, type(None), os.PathLike))
    }


def is_immutable(args: tuple[Any, ...], kwargs: dict[str, Any]) -> bool:
    """hot: say whether arguments are certain not to change."""
    return _SCALARS.issuperset(map(type, args)) and _SCALARS.issuperset(map(type, kwargs.values()))


def captured(function: Any) -> Any:
    """What a function is given besides its arguments. Of a closure that is the constants; of a lambda, all."""
    if isinstance(function, functools.partial):
        return captured(function.func), function.args, function.keywords
    if inspect.ismethod(function):
        return function.__self__
    if not inspect.isfunction(function):
        return None
    found, code = {}, function.__code__
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError, TypeError):  # it is empty; it can change
            value = cell.cell_contents
            if code.co_name == "<lambda>" or (_is_constant(value) and name not in _assigned(code)):
                found[name] = value
    return found, function.__defaults__ if "<locals>" in function.__qualname__ else None


def _is_constant(value: Any) -> bool:
    return hash(value) != object.__hash__(value)


@functools.lru_cache(maxsize=256)
def _assigned(code: types.CodeType) -> set[str]:
    return {one.argval for one in dis.get_instructions(code) if one.opname == "STORE_DEREF"}


class _Walk:
    """Writes a value down so that equal ones are equal in every process."""

    def __init__(self, span: tuple[float, float], data_by_value: bool = False) -> None:
        self.span, self._data_by_value = span, data_by_value
        self.closable: dict[int, Any] = {}  # that were left out, by id
        self.times: list[tuple[float, float]] = []
        self._within: list[int] = []

    def digests(self, value: Any) -> tuple[bytes, bytes]:
        exact, loose = hashlib.blake2b(digest_size=16), hashlib.blake2b(digest_size=16)
        self._add(value, exact, loose)
        return exact.digest(), loose.digest()

    def _add(self, value: Any, exact: Any, loose: Any) -> None:
        word, parts = self._split(value)
        data = b"%d %d %b" % (len(word), len(parts), word)
        exact.update(data)
        moment = None if parts or len(self.times) == _MOST_TIMES or _is_no_time(value) else self._moment(value)
        loose.update(b"time" if moment else data)
        if moment:
            self.times.append(moment)
        if parts:
            self._within.append(id(value))
            for part in parts:
                self._add(part, exact, loose)
            self._within.pop()

    def _split(self, value: Any) -> tuple[bytes, Any]:
        kind = type(value)
        if kind in (bytes, bytearray, memoryview):
            return b"b" + hashlib.blake2b(bytes(value)).digest(), ()
        if kind is int:
            return b"%x" % value, ()
        if kind in _EXACT or kind in (float, complex):
            return ascii(value).encode(), ()
        if kind is dict and not value:
            return b"dict", ()
        if kind is tuple and len(value) <= _LONG and id(value) not in self._within and len(self._within) <= _DEEPEST:
            return b"tuple", value
        if isinstance(value, (datetime.date, datetime.time)):
            return value.isoformat().encode(), ()
        name = getattr(value if isinstance(value, _NAMED) else kind, "__name__", "").encode()
        if isinstance(value, _NAMED) or id(value) in self._within or len(self._within) > _DEEPEST:
            return name, ()
        if (
            kind in (list, tuple)
            and len(value) > _LONG
            and all(type(one) in _EXACT or type(one) is float for one in value)
        ):
            return ascii(value).encode(), ()
        return name, self._parts(value)

    def _parts(self, value: Any) -> Any:
        if isinstance(value, (list, tuple)):
            return value
        if isinstance(value, (set, frozenset)):
            return sorted(value, key=self._rank)
        if isinstance(value, io.IOBase):
            path = getattr(value, "name", None)
            return [path] if isinstance(path, str) and not path.startswith(tempfile.gettempdir() + "/tmp") else ()
        if isinstance(value, os.PathLike):
            return [os.fspath(value)]
        if isinstance(value, ObjectRef):
            return ()
        if _is_closable(value):
            if self._data_by_value and _is_data(value):
                return [_attributes(value)]
            self.closable[id(value)] = value
            return ()
        if isinstance(value, Mapping):
            return [part for key in sorted(value, key=self._rank) for part in (key, value[key])]
        public = {name: part for name, part in getattr(value, "__dict__", {}).items() if not name.startswith("_")}
        if public and not isinstance(value, (str, int, float, BaseException)):
            return [public]
        try:
            reduced = value.__reduce_ex__(2)
        except Exception:  # a lock, a generator: nothing tells two of them apart
            return ()
        return [reduced] if isinstance(reduced, str) else [*reduced[1:3], *(list(more or ()) for more in reduced[3:5])]

    def _rank(self, value: Any) -> bytes:
        if type(value) is str:
            return ascii(value).encode()
        walk = _Walk(self.span)
        walk._within = self._within
        return walk.digests(value)[0]

    def _moment(self, value: Any) -> tuple[float, float] | None:
        """A time that may come from a clock: a precise one, or a rough one that is now."""
        with contextlib.suppress(ValueError, OverflowError, OSError):
            seconds, precision = self._seconds(value)
            if precision and (precision < 1e-3 or self.span[0] - precision <= seconds <= self.span[1] + precision):
                return seconds, max(precision, 1e-3)
        return None

    def _seconds(self, value: Any) -> tuple[float, float]:
        if type(value) is str and _is_iso(value):
            kind = datetime.date if len(value) == len("2000-01-01") else datetime.datetime
            value = kind.fromisoformat(value.replace("Z", "+00:00"))
        if isinstance(value, datetime.datetime):
            return value.timestamp(), 1e-6 if value.microsecond else 1.0
        if isinstance(value, datetime.date):
            return (time.mktime(value.timetuple()), 86400.0) if value == datetime.date.today() else (0.0, 0.0)
        if type(value) in (int, float):
            for unit in (1.0, 1e3, 1e6, 1e9):
                if _EPOCH[0] < value / unit < _EPOCH[1]:
                    return value / unit, 1e-6 if value % 1 else max(1 / unit, 1e-3)
            if type(value) is float and round(value, 4) != value:  # time.monotonic() ?
                return value + time.time() - time.monotonic(), 1e-2
        return 0.0, 0.0


def _is_no_time(value: Any) -> bool:
    """hot: a quick test for common values."""
    kind = type(value)
    if kind is str:
        return bool(value[4:5] != "-")
    return kind in (dict, tuple, type(None)) or (kind is int and value < _EPOCH[0])


def _is_closable(value: Any) -> bool:
    return any(callable(getattr(type(value), name, None)) for name in _CLOSES)
