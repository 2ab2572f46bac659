"""The numbers by which calls name functions and instances. One is reused only when nothing can send it any more."""

from __future__ import annotations

import struct
import weakref
from collections.abc import Hashable

from yr._core.transport.session import Session

SWEEP_AT = 256  # numbers of one table; the limit grows if most of them are in use
_TARGET = struct.Struct("<36xI")  # of a CALL frame


class _Use:
    """Lives as long as any ``_Number`` of a target. An int cannot be weakly referenced itself."""


class _Number(int):
    use: _Use


class Holders:
    """Knows which targets the program holds a number of. The caller has a lock."""

    def __init__(self) -> None:
        # Not a WeakValueDictionary: its callbacks would swallow the exception of a signal handler.
        self._uses: dict[Hashable, weakref.ref[_Use]] = {}

    def hold(self, key: Hashable, number: int) -> int:
        """Return ``number`` as an object that holds the target ``key`` while it lives."""
        held = _Number(number)
        held.use = (self._uses[key]() if key in self._uses else None) or _Use()
        self._uses[key] = weakref.ref(held.use)
        return held

    def held(self) -> set[Hashable]:
        """Return the keys of the targets that are held."""
        self._uses = {key: use for key, use in self._uses.items() if use()}
        return set(self._uses)


def called(session: Session) -> set[int]:
    """Return the numbers that unfinished calls would be resent with. Ask for the held targets first."""
    return {_TARGET.unpack_from(frame)[0] for frame in list(session.calls.values())}
