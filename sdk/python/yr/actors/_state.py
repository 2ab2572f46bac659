"""An actor's state during one call. It may have been stored by a release whose classes had other fields."""

from __future__ import annotations

import copy
import functools
import hashlib
import inspect
import json
from typing import Any

from yr._base import records as _records

from . import _encoding
from ._classes import Actor, first_state
from ._encoding import Encoded
from ._load import Tolerant, load


@functools.lru_cache(256)
def _migration_of(cls: Any) -> str:
    """Return a digest of the code of a class's ``migrate``; empty if it has none."""
    if inspect.getattr_static(cls, "migrate") is vars(Actor)["migrate"]:
        return ""
    code = getattr(inspect.unwrap(cls.migrate), "__code__", None)
    return hashlib.sha256(ascii(_instructions(code)).encode()).hexdigest()[:12]


def _instructions(code: Any) -> Any:
    if inspect.iscode(code):
        return code.co_code, code.co_names, list(map(_instructions, code.co_consts))
    return sorted(map(ascii, code)) if isinstance(code, frozenset) else code


class State:
    """Loads a stored state into ``value``, and encodes what the call leaves."""

    def __init__(self, cls: Any, hint: Any, stored: Encoded) -> None:
        self._cls, self._hint, self._stored, self._migration = cls, hint, stored, _migration_of(cls)
        self._is_adapted = False  # encoding the unchanged value would give other bytes than the stored ones
        self.value = self._load() if stored.data else first_state(hint)

    def _load(self) -> Any:
        reader = Tolerant()
        try:
            value = self._read(reader)
        except ValueError:
            if not self._migration:
                raise
            return self._convert(self._migrate())
        has_other_migration = self._stored.note().get("migration", "") != self._migration
        if reader.found_unknown and self._migration and has_other_migration:
            migrated = self._migrate()
            if migrated != json.loads(self._stored.data):  # otherwise the migration is not about these fields
                return self._convert(migrated)
        self._is_adapted = reader.found_difference or has_other_migration
        return value

    def _read(self, reader: Tolerant) -> Any:
        return reader.load(self._hint, json.loads(self._stored.data), self._stored.note(), "state")

    def _migrate(self) -> Any:
        return self._cls.migrate(json.loads(self._stored.data))

    def _convert(self, migrated: Any) -> Any:
        return load(self._hint, *_encoding.dump(self._hint, migrated, "state"), "state")

    def encode(self, value: Any, rewrite: bool) -> Encoded:
        """Return the state to store. Without ``rewrite``, an unchanged state keeps its stored form."""
        is_replaced = value is not self.value and type(value) is type(self.value)  # as by dataclasses.replace
        if is_replaced and not _records.unknown_fields(value) and (unknown := _records.unknown_fields(self.value)):
            value = copy.copy(value)  # it may be a constant that other actors use
            _records.keep(value, unknown)
        encoded = self._encode(value, exact=True)
        # A second load differs from the first if a default is random, and such a default must be stored.
        if self._is_adapted and not rewrite and encoded == self._encode(self._read(Tolerant()), exact=False):
            return self._stored
        return encoded

    def _encode(self, value: Any, exact: bool) -> Encoded:
        plain, note = _encoding.dump(self._hint, value, "state", exact=exact)
        return _encoding.pack(plain, {**note, "migration": self._migration} if self._migration else note)
