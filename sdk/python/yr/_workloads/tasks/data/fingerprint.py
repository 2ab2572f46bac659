"""Fingerprints of a step's arguments, which match calls across attempts. They ignore clock times and connections."""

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
from collections.abc import Collection, Mapping
from typing import Any, Callable, NamedTuple

from yr._base import modules, records as _records
from yr.object_ref import ObjectRef

_CLOSES = ("close", "aclose", "disconnect", "__exit__", "__aexit__")
_EXACT = frozenset((str, bytes, int, bool, type(None)))
_SCALARS = _EXACT | {float}
_NAMED = (type, types.FunctionType, types.BuiltinFunctionType, types.ModuleType)
_MAX_DEPTH, _MAX_TIMES, _LONG = 40, 32, 64
_SIMPLE_DEPTH = 2  # a step's arguments lie inside of two other tuples
DAY = 86400.0
_EPOCH = 1.5e9, 4e9  # numbers in this range may be Unix times
_is_iso = re.compile(r"\d{4}-\d\d-\d\d([T ]\d\d:\d\d:\d\d(\.\d{6})?([+-]\d\d:\d\d|Z)?)?").fullmatch

_short = reprlib.Repr()
_short.maxstring = _short.maxother = 120


def show(value: Any) -> str:
    """hot: format a value for display."""
    if value is None or (type(value) is int and -(10**18) < value < 10**18):
        return repr(value)
    try:
        if hasattr(type(value), "_yr_shown"):  # an envelope of the SDK
            value = value._yr_shown()
        return _short.repr(value)[:400].encode(errors="backslashreplace").decode()
    except Exception:
        return f"<{type(value).__name__}>"


def show_call(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    """Format a call for display."""
    return f"{name}({show_arguments(args, kwargs, 1000)})"[:1000]


def show_arguments(args: tuple[Any, ...], kwargs: dict[str, Any], limit: int = 300) -> str:
    """hot: format arguments for display, in at most ``limit`` characters."""
    text = ", ".join([*map(show, args), *(f"{key}={show(value)}" for key, value in kwargs.items())])
    return text if len(text) <= limit else text[: limit - 3] + "..."


class CoarseTime(NamedTuple):
    """A time that may be data or a reading of the clock, such as a whole second or a date."""

    seconds: float  # since 1970
    precision: float  # in seconds

    def is_within(self, span: tuple[float, float]) -> bool:
        """Return whether a clock could show this time during a span. A date must be that of the span's end."""
        if self.precision == DAY:
            return time.localtime(self.seconds)[:3] == time.localtime(span[1])[:3]
        return span[0] - self.precision <= self.seconds <= span[1] + self.precision


# Decides whether ``loose`` omits a time. It gets the value with its place, the time, and whether that is the present.
Omits = Callable[[bytes, CoarseTime, bool], bool]
# Returns the attributes to hash for an object. It gets the object, its attributes, and whether they are in JSON's form.
Shape = Callable[[Any, dict[str, Any], bool], dict[str, Any]]


class Encoded(bytearray):
    """The bytes that a value adds to a hash. They are hashed as that value is."""

    update = bytearray.extend


@dataclasses.dataclass
class Fingerprint:
    """The stored digests of a call's arguments."""

    exact: bytes  # the digest of the arguments
    loose: bytes  # the digest without times that may come from a clock
    times: list[Any]  # the omitted times, each with its precision in seconds
    span: Any  # from the beginning of the attempt until the call
    # ``exact`` and ``loose`` omit objects that can be closed. The next two are digests of such objects, if any.
    data: bytes = b""  # of dataclasses and the like
    state: bytes = b""  # of the attributes of the user's other classes, which may be data or connections
    quick: bytes = b""  # equal only if ``exact`` is, and cheaper for lists that grow; see histories.py
    has_coarse_times: bool = True  # not stored; if false, the digests do not depend on the present time

    def matches(self, earlier: Fingerprint) -> bool:
        """Return whether the arguments are equal, but for times that have moved as the clock has."""
        if self.data != earlier.data and self.data and earlier.data:
            return False
        if self.exact == earlier.exact:
            return True
        least, limit = self.span[0] - earlier.span[1], self.span[1] - earlier.span[0]
        return self.loose == earlier.loose and all(
            now == then or least - max(a, b) <= now - then <= limit + max(a, b)
            for (now, a), (then, b) in zip(self.times, earlier.times)
        )


def of(value: Any, begun: float, shape: Shape | None = None) -> Fingerprint:
    """Return the fingerprint of arguments, in an attempt that started at ``begun``."""
    return examine(value, begun, shape=shape)[0]


def encode(value: Any, shape: Shape) -> bytes:
    """Return the bytes that a value adds to the exact digest."""
    encoded = Encoded()
    _Hasher((0, 0), shape)._add(value, encoded, Encoded())
    return bytes(encoded)


@functools.lru_cache(maxsize=256)
def of_name(name: str) -> bytes:
    """hot: the exact digest of a text."""
    return of(name, 0).exact


def examine(
    value: Any,
    begun: float,
    list_digest: Callable[[list[Any]], bytes] | None = None,
    omits: Omits | None = None,
    shape: Shape | None = None,
) -> tuple[Fingerprint, list[Any]]:
    """Return the fingerprint, and the objects among the arguments that can be closed.

    If ``list_digest`` returns a digest for a list, that is hashed in place of the list, and ``quick`` is set.
    """
    if type(value) is tuple and (encoded := _encode_simple(value, _SIMPLE_DEPTH)):
        digest = hashlib.blake2b(encoded, digest_size=16).digest()
        return Fingerprint(digest, digest, [], (begun, time.time()), has_coarse_times=False), []
    hasher = _Hasher((begun, time.time()), shape)
    hasher.list_digest, hasher.omits = list_digest, omits
    digests = Fingerprint(*hasher.digests(value), hasher.times, hasher.span, has_coarse_times=hasher.has_coarse_times)
    if hasher.replaced_a_list:
        digests.quick = digests.exact
    if not (closable := list(hasher.closable.values())):
        return digests, closable
    if data := [hasher.shaped(one, _attributes(one)) for one in closable if _is_data(one)]:
        inner = _Hasher(hasher.span, shape, data_by_value=True)
        inner.omits = omits
        digests.data = inner.digests(data)[1]
        digests.has_coarse_times |= inner.has_coarse_times
        closable += inner.closable.values()
    if state := [_scalars(one) for one in closable if not _is_data(one) and modules.is_own_class(type(one))]:
        digests.state = _Hasher(hasher.span).digests(state)[1]
    return digests, closable


def _encode_simple(items: tuple[Any, ...], depth: int) -> bytes:
    """hot: return the bytes that ``_Hasher`` makes of small integers and short texts; empty for other arguments."""
    if len(items) > _LONG:
        return b""
    encoded = b"5 %d tuple" % len(items)
    for item in items:
        kind = type(item)
        if kind is int and item < _EPOCH[0]:
            word = b"%x" % item
        elif item is None or (kind is str and len(item) <= _LONG and _is_no_time(item)):
            word = ascii(item).encode()
        elif kind is dict and not item:
            word = b"dict"
        elif kind is tuple and depth and (inner := _encode_simple(item, depth - 1)):
            encoded += inner
            continue
        else:
            return b""
        encoded += b"%d 0 %b" % (len(word), word)
    return encoded


def _is_data(value: Any) -> bool:
    kind: Any = type(value)
    declared = dataclasses.is_dataclass(kind) or hasattr(kind, "__attrs_attrs__") or hasattr(kind, "model_fields")
    return declared or (kind.__eq__ is not object.__eq__ and modules.is_own_class(kind))


def is_hashed_by_attributes(value: Any) -> bool:
    """Return whether a value is a dataclass or the like, whose digest depends only on its ``__dict__``."""
    special = isinstance(value, (Collection, os.PathLike, int, float, BaseException)) or _is_closable(value)
    return not special and _is_data(value) and any(name[:1] != "_" for name in getattr(value, "__dict__", ()))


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
    """hot: return whether arguments are certain not to change."""
    return _SCALARS.issuperset(map(type, args)) and _SCALARS.issuperset(map(type, kwargs.values()))


def captured(function: Any) -> Any:
    """Return a function's implicit arguments: the constants that a closure captures, or all that a lambda does."""
    if isinstance(function, functools.partial):
        return captured(function.func), function.args, function.keywords
    if inspect.ismethod(function):
        return function.__self__
    if not inspect.isfunction(function):
        return None
    found, code = {}, function.__code__
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError, TypeError):  # the cell is empty, or its value is mutable
            value = cell.cell_contents
            if code.co_name == "<lambda>" or (_is_constant(value) and name not in _assigned(code)):
                found[name] = value
    return found, function.__defaults__ if "<locals>" in function.__qualname__ else None


def _is_constant(value: Any) -> bool:
    return hash(value) != object.__hash__(value)


@functools.lru_cache(maxsize=256)
def _assigned(code: types.CodeType) -> set[str]:
    return {one.argval for one in dis.get_instructions(code) if one.opname == "STORE_DEREF"}


class _Hasher:
    """Hashes a value so that equal values have equal digests in every process."""

    list_digest: Callable[[list[Any]], bytes] | None = None
    omits: Omits | None = None  # by default, a coarse time is omitted if it is the present
    replaced_a_list = has_coarse_times = False

    def __init__(self, span: tuple[float, float], shape: Shape | None = None, data_by_value: bool = False) -> None:
        self.span, self._shape, self._data_by_value = span, shape, data_by_value
        self.closable: dict[int, Any] = {}  # the omitted objects, by id
        self.times: list[tuple[float, float]] = []
        self._within: list[int] = []

    def digests(self, value: Any) -> tuple[bytes, bytes]:
        exact, loose = hashlib.blake2b(digest_size=16), hashlib.blake2b(digest_size=16)
        self._add(value, exact, loose)
        return exact.digest(), loose.digest()

    def shaped(self, value: Any, attributes: dict[str, Any], is_plain: bool = False) -> dict[str, Any]:
        return self._shape(value, attributes, is_plain) if self._shape else attributes

    def _add(self, value: Any, exact: Any, loose: Any) -> None:
        if type(value) is Encoded:
            exact.update(value)
            loose.update(value)
            return
        word, parts = self._split(value)
        data = b"%d %d %b" % (len(word), len(parts), word)
        exact.update(data)
        is_kept = parts or len(self.times) == _MAX_TIMES or _is_no_time(value)
        moment = None if is_kept else self._clock_time(value, data, loose)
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
        if kind is tuple and len(value) <= _LONG and id(value) not in self._within and len(self._within) <= _MAX_DEPTH:
            return b"tuple", value
        if kind is list and self.list_digest and (digest := self.list_digest(value)):
            self.replaced_a_list = True
            return b"history " + digest, ()
        if isinstance(value, (datetime.date, datetime.time)):
            return value.isoformat().encode(), ()
        name = getattr(value if isinstance(value, _NAMED) else kind, "__name__", "").encode()
        if isinstance(value, _NAMED) or id(value) in self._within or len(self._within) > _MAX_DEPTH:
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
                return [self.shaped(value, _attributes(value))]
            self.closable[id(value)] = value
            return ()
        if type(value) is _records.PlainRecord:
            value = self.shaped(value.record, value, is_plain=True)
        if isinstance(value, Mapping):
            return [part for key in sorted(value, key=self._rank) for part in (key, value[key])]
        public = {name: part for name, part in getattr(value, "__dict__", {}).items() if not name.startswith("_")}
        if public and not isinstance(value, (str, int, float, BaseException)):
            return [self.shaped(value, public)]
        try:
            reduced = value.__reduce_ex__(2)
        except Exception:  # a lock, a generator: nothing tells two of them apart
            return ()
        if dataclasses.is_dataclass(value) and not hasattr(value, "__dict__") and len(reduced) > 2:
            reduced = (*reduced[:2], self._shaped_slots(value, reduced[2]), *reduced[3:])
        return [reduced] if isinstance(reduced, str) else [*reduced[1:3], *(list(more or ()) for more in reduced[3:5])]

    def _shaped_slots(self, value: Any, state: Any) -> Any:
        """Apply the shape to the pickled state of a dataclass with slots, which is a list if the class is frozen."""
        names = _records.fields(type(value))
        if type(state) is list and len(state) == len(names):
            return list(self.shaped(value, dict(zip(names, state))).values())
        if type(state) is tuple and list(map(type, state)) == [type(None), dict]:
            return None, self.shaped(value, state[1])
        return state

    def _rank(self, value: Any) -> bytes:
        if type(value) is str:
            return ascii(value).encode()
        hasher = _Hasher(self.span, self._shape)
        hasher._within = self._within
        return hasher.digests(value)[0]

    def _clock_time(self, value: Any, data: bytes, loose: Any) -> tuple[float, float] | None:
        """Return the time and precision of a value that may come from a clock: a precise time, or roughly now."""
        try:
            seconds, precision = self._seconds(value)
        except (ValueError, OverflowError, OSError):
            return None
        if precision < 1e-3:
            return (seconds, 1e-3) if precision else None
        self.has_coarse_times = True
        moment = CoarseTime(seconds, precision)
        is_now = moment.is_within(self.span)
        omitted = self.omits(loose.digest() + data, moment, is_now) if self.omits else is_now
        return (seconds, precision) if omitted else None

    def _seconds(self, value: Any) -> tuple[float, float]:
        if type(value) is str and _is_iso(value):
            kind = datetime.date if len(value) == len("2000-01-01") else datetime.datetime
            value = kind.fromisoformat(value.replace("Z", "+00:00"))
        if isinstance(value, datetime.datetime):
            return value.timestamp(), 1e-6 if value.microsecond else 1.0
        if isinstance(value, datetime.date):
            return time.mktime(value.timetuple()), DAY
        if type(value) in (int, float):
            for unit in (1.0, 1e3, 1e6, 1e9):
                if _EPOCH[0] < value / unit < _EPOCH[1]:
                    return value / unit, 1e-6 if value % 1 else max(1 / unit, 1e-3)
            if type(value) is float and value > 1 and round(value, 4) != value:  # possibly time.monotonic()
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
