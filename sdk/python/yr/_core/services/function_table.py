"""The functions that a session has defined, and their numbers.

The node keeps a function until its number is defined again. So the numbers of unused functions are recycled, and a
program that defines new functions for months keeps only a bounded number of them, here and on the node.
"""

from __future__ import annotations

from typing import Any, Callable

from yr._base.switching import RLock
from yr._core.encoding.code import Code, Codes, Symbol
from yr._core.protocol import control, wire
from yr._core.services.target_numbers import SWEEP_AT, Holders, called
from yr._core.transport.session import Session

_Key = tuple[bytes, bytes, bytes]  # the code's ID, the options and the initializer


class Definitions:
    """Kept by the runtime. ``frames`` holds the number and the DEFINE frame of each function, for a resumed session."""

    def __init__(self, session: Session, codes: Codes, next_number: Callable[[], int]) -> None:
        self.frames: dict[_Key, tuple[int, bytes]] = {}
        self._session, self._codes, self._next_number = session, codes, next_number
        self._lock = RLock()
        self._holders = Holders()
        self._free: list[int] = []
        self._sweep_at = SWEEP_AT

    def define(self, code: Code | Symbol, options: dict[str, Any]) -> int:
        """Return the number of a function with options. It stays valid while the caller keeps the returned object."""
        options = dict(options)
        initializer = options.pop("initializer", b"")
        key = (code.code_id, control.encode(control.OPTIONS, options), initializer)
        with self._lock:
            if key not in self.frames:
                if len(self.frames) >= self._sweep_at:
                    self._sweep()
                new = self._free.pop() if self._free else self._next_number()
                message = {"number": new, "options": options, "initializer": initializer, **self._codes.fields(code)}
                frame = wire.frame(wire.DEFINE, control.encode(control.FUNCTION, message))
                self.frames[key] = (new, frame)
                self._session.out.append(frame)
            return self._holders.hold(key, self.frames[key][0])

    def _sweep(self) -> None:
        """Free the numbers that the program does not hold, and that no unfinished call would be resent with."""
        held = self._holders.held()
        unused = [key for key in self.frames if key not in held]
        busy = called(self._session)
        for key in unused:
            if self.frames[key][0] not in busy:
                self._free.append(self.frames.pop(key)[0])
        self._codes.forget({key[0] for key in unused} - {key[0] for key in self.frames})
        self._sweep_at = max(SWEEP_AT, 2 * len(self.frames))
