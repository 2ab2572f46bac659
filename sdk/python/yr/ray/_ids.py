"""Ray's identifier classes. An identifier is a hash of yr's own, with the length that it has in Ray."""

from __future__ import annotations

import hashlib
import os
from dataclasses import dataclass
from typing import ClassVar, TypeVar

_ID = TypeVar("_ID", bound="BaseID")


@dataclass(frozen=True, repr=False)
class BaseID:
    """An immutable string of bytes."""

    _bytes: bytes
    _SIZE: ClassVar[int] = 28

    @classmethod
    def of(cls: type[_ID], yr_id: str) -> _ID:
        """Return the identifier that stands for one of yr's."""
        return cls(hashlib.sha256(yr_id.encode()).digest()[: cls._SIZE])

    @classmethod
    def from_hex(cls: type[_ID], text: str) -> _ID:
        """Return the identifier whose :meth:`hex` is the text."""
        return cls(bytes.fromhex(text))

    @classmethod
    def from_random(cls: type[_ID]) -> _ID:
        """Return a new identifier."""
        return cls(os.urandom(cls._SIZE))

    @classmethod
    def nil(cls: type[_ID]) -> _ID:
        """Return the identifier that names nothing."""
        return cls(b"\xff" * cls._SIZE)

    def is_nil(self) -> bool:
        """Return whether the identifier names nothing."""
        return self == self.nil()

    def binary(self) -> bytes:
        """Return the bytes."""
        return self._bytes

    def hex(self) -> str:
        """Return the bytes as hexadecimal digits."""
        return self._bytes.hex()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.hex()})"


class NodeID(BaseID):
    """Identifies a node."""


class WorkerID(BaseID):
    """Identifies a worker or a driver."""


class JobID(BaseID):
    """Identifies a driver and all its work."""

    _SIZE = 4


class ActorID(BaseID):
    """Identifies an actor."""

    _SIZE = 16


class TaskID(BaseID):
    """Identifies a call."""

    _SIZE = 24


class PlacementGroupID(BaseID):
    """Identifies a placement group."""

    _SIZE = 18
