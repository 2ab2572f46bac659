"""Fingerprints for arguments that grow, such as the messages of a chat, which each turn passes to a step.

A stored fingerprint hashes a list from its length on, so it cannot be extended. A record therefore has a second digest,
``quick``, in which a list is a running hash of its items. A replay extends that hash by the new items only, and takes
the stored fingerprint of the record with the same quick digest. Earlier items are compared with copies that share their
strings, so a changed item is still noticed.
"""

from __future__ import annotations

import contextlib
import datetime
import enum
import hashlib
import operator
import threading
from collections.abc import Iterable
from typing import Any

from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.data.fingerprint import Fingerprint
from yr._workloads.tasks.data.journal import Record

_MIN_ITEMS, _MAX_ITEMS = 4, 10_000  # of a list that is treated as a history
_MAX_LISTS = 16  # for each attempt; the least recently used list is forgotten
_MAX_DEPTH = 12  # of an item
_IMMUTABLE = frozenset((str, bytes, int, float, bool, type(None), datetime.datetime, datetime.date))


class _NotData(Exception):
    """A value may change in ways that a comparison does not show."""


class _ObjectCopy:
    """Equals a dataclass or model for as long as its attributes are unchanged."""

    __hash__: Any = None

    def __init__(self, kind: type, attributes: dict[str, Any]) -> None:
        self._kind, self._attributes = kind, attributes

    def __eq__(self, other: object) -> bool:
        return type(other) is self._kind and self._attributes == vars(other)


def _copy(value: Any, depth: int = 0) -> Any:
    kind = type(value)
    if kind in _IMMUTABLE or isinstance(value, enum.Enum):
        return value
    if depth > _MAX_DEPTH:
        raise _NotData
    if kind is dict and _IMMUTABLE.issuperset(map(type, value)):
        return {key: _copy(part, depth + 1) for key, part in value.items()}
    if kind in (list, tuple):
        return kind([_copy(part, depth + 1) for part in value])
    if fingerprint.is_hashed_by_attributes(value):
        return _ObjectCopy(kind, _copy(vars(value), depth + 1))
    raise _NotData


class _History:
    """The items of a list that have been hashed."""

    def __init__(self) -> None:
        self._items: list[Any] = []
        self._copies: list[Any] = []
        self._hash = hashlib.blake2b(digest_size=16)

    def is_prefix_of(self, items: list[Any]) -> bool:
        with contextlib.suppress(Exception):  # an item has got a part that cannot be compared, such as an array
            same = len(items) >= len(self._items) and all(map(operator.is_, self._items, items))
            return same and self._copies == self._items
        return False

    def extend_to(self, items: list[Any]) -> bytes:
        new = items[len(self._items) :]
        self._copies += _copy(new)
        self._items += new
        for item in new:
            _add(item, self._hash)
        return self._hash.digest()


def _add(item: Any, running: Any) -> None:
    """hot: hash an item. Texts and flat messages of texts take a shorter way."""
    if type(item) is dict and {str}.issuperset(map(type, texts := [*item, *item.values()])):
        running.update(f"dict {list(map(len, texts))}{''.join(texts)}".encode(errors="surrogatepass"))
    elif type(item) is str:
        running.update(f"text {len(item)} {item}".encode(errors="surrogatepass"))
    else:
        running.update(b"other" + fingerprint.of(item, 0).exact)


class Histories:
    """Makes the fingerprints of one attempt."""

    def __init__(self, stored: Iterable[Record], begun: float, shape: fingerprint.Shape | None = None) -> None:
        self._stored = {one.fingerprint.quick: one for one in stored if one.fingerprint.quick}
        self._begun, self._shape, self._lock = begun, shape, threading.Lock()
        self._lists: dict[int, _History] = {}  # by the id of the first item, which `history + [message]` keeps

    def fingerprint(self, given: Any) -> Fingerprint:
        """hot: return what ``fingerprint.of`` does, with the quick digest if the arguments hold a history."""
        digests = self.examine(given)[0]
        if digests.quick:
            record = self._stored.get(digests.quick)
            whole = record.fingerprint if record else fingerprint.of(given, self._begun, self._shape)
            digests.exact, digests.loose, digests.times = whole.exact, whole.loose, whole.times
            digests.has_coarse_times = whole.has_coarse_times
        return digests

    def recorded_text(self, call: Record) -> str:
        """hot: return the displayed form of an equal stored call with a history; empty if there is none."""
        record = self._stored.get(call.fingerprint.quick)
        return record.call if record and record.function == call.function and not call.keyed else ""

    def examine(self, given: Any) -> tuple[Fingerprint, list[Any]]:
        """Like ``fingerprint.examine``, but the digests are comparable only with others of this method."""
        return fingerprint.examine(given, self._begun, self._digest, shape=self._shape)

    def _digest(self, items: list[Any]) -> bytes:
        """Return the running hash of a list; empty if the list is no history."""
        if not _MIN_ITEMS <= len(items) <= _MAX_ITEMS or isinstance(items[0], (int, float)):
            return b""
        with self._lock:
            history = self._lists.pop(id(items[0]), None)
            if not (history and history.is_prefix_of(items)):
                history = _History()
            try:
                digest = history.extend_to(items)
            except _NotData:
                return b""
            self._lists[id(items[0])] = history
            if len(self._lists) > _MAX_LISTS:
                del self._lists[next(iter(self._lists))]
            return digest
