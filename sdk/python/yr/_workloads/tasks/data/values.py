"""Encodes arguments and results: as pickles, or as JSON if another client than ``yr.task`` started the task."""

from __future__ import annotations

import functools
import hashlib
import json
import pickle
from typing import Any, Callable

from yr import apis
from yr._core.encoding.serialization import SCALARS
from yr._workloads.tasks.data import classes, client, errors, fingerprint, stored_fields
from yr.exception import YRValueError
from yr.object_ref import ObjectRef

INLINE = 64 << 10  # bytes of arguments; larger ones are a stored value
MAX_VALUE = 60 << 20
MAX_OUTPUT = 8 << 20
_SMALL_PARTS = 200


def is_pickle(data: bytes) -> bool:
    """Return whether stored data is a pickle, and not JSON."""
    return data[:1] == pickle.PROTO


def dumps(value: Any, what: str, limit: int) -> bytes:
    """Pickle ``value``, with the definitions that it needs."""
    if type(value) in SCALARS:
        return bounded(pickle.dumps(value, 5), what, limit)
    data, references = stored_fields.dumps(value)
    if references:
        advice = "objects end with their program; give a task an ObjectRef as an argument of its own, or its value"
        raise YRValueError(errors.INVALID, message=f"{what} holds an ObjectRef: {advice}")
    return bounded(data, what, limit)


def is_small_data(value: Any) -> bool:
    """hot: return whether a value has only a few scalars, lists, tuples and dicts, whose encoding runs no code."""
    parts = [value]
    for part in parts:
        if type(part) in (list, tuple, dict):
            if len(parts) + len(part) > _SMALL_PARTS:
                return False
            parts += (*part, *part.values()) if type(part) is dict else part
        elif type(part) not in SCALARS:
            return False
    return True


def as_json(value: Any, what: str, limit: int, convert: Callable[[Any], Any] | None = None) -> bytes:
    """Encode plain data for clients that cannot read pickles."""
    return bounded(json.dumps(value, default=convert).encode(), what, limit)


def plain_data(value: Any) -> Any:
    """Convert a dataclass, model, enum, time or the like as the JSON API of actors does."""
    from yr.actors._dump import Dump

    try:
        return Dump().value(type(value), value)[0]
    except (TypeError, ValueError) as e:
        raise TypeError(f"the task was started with JSON, and its result is not JSON serializable: {e}") from None


def bounded(data: bytes, what: str, limit: int) -> bytes:
    """Return ``data`` if it fits."""
    if len(data) > limit:
        advice = "keep it in a file or under a key, and pass the name"
        raise YRValueError(errors.INVALID, message=f"{what} has {len(data)} bytes, and at most {limit} fit; {advice}")
    return data


def loads(data: bytes) -> Any:
    """Read a result."""
    return classes.loads(data) if is_pickle(data) else json.loads(data or b"null")


class Inputs:
    """Makes the inputs of tasks, and collects the values that they refer to."""

    def __init__(self, plain: bool) -> None:
        self.plain = plain  # JSON, for a function of multinode
        self.values: dict[str, bytes] = {}  # by SHA-256
        self.shown: list[str] = []  # the inputs, formatted for display
        self._objects: dict[ObjectRef, Stored] = {}

    def of(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes:
        """hot: encode the arguments of one task."""
        self.shown.append(fingerprint.show_arguments(args, kwargs))
        if self.plain:
            return as_json([args, kwargs], "the input of a task", MAX_VALUE)
        if not kwargs and SCALARS.issuperset(map(type, args)):
            data = pickle.dumps((args, kwargs), 5)
            if len(data) <= INLINE:
                return data
        both = tuple(map(self._kept, args)), {name: self._kept(arg) for name, arg in kwargs.items()}
        data = dumps(both, "the input of a task", MAX_VALUE)
        return data if len(data) <= INLINE else pickle.dumps(self._store(data), 5)

    def _kept(self, arg: Any) -> Any:
        if not isinstance(arg, ObjectRef):
            return arg
        if arg not in self._objects:
            self._objects[arg] = self._store(dumps(apis.get(arg), "an object for a task", MAX_VALUE))
        return self._objects[arg]

    def _store(self, data: bytes) -> Stored:
        digest = hashlib.sha256(data).hexdigest()
        self.values[digest] = data
        return Stored(digest)


class Stored:
    """A reference to a large value stored in the task's queue. Unpickling it fetches the value."""

    task = ""  # the ID of the running task, which contains its original queue

    def __init__(self, digest: str) -> None:
        self._digest = digest

    def __reduce__(self) -> tuple[Any, ...]:
        return _stored, (self._digest,)


def _stored(digest: str) -> Any:
    # The owner finds the values that a task needs by this function's name and the digests in its input.
    return classes.loads(_fetch(digest))


@functools.lru_cache(maxsize=2)
def _fetch(digest: str) -> Any:
    return client.get("/values", queue=int(Stored.task[4:12], 16), sha256=digest)
