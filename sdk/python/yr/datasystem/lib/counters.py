"""Increments and conditional writes that are applied once, however often they are sent.

An update has a caller, which is a random number, and that caller's next sequence number. A key remembers the last
update of its recent callers, so the process reuses as few callers as it can.
"""

from __future__ import annotations

import os
import time
from typing import Any

from yr._base import edition as _edition
from yr.datasystem.errors import OutcomeUnknownError, error_of

from . import status
from .connection import Connection
from .keys import NO_VALUE
from .state import NoResponse, key_name, may_pass, pauses, update
from .status import Failed

MAX_VALUE = 4096  # bytes that a conditional write compares or stores

# The callers without an update under way, each with its last sequence number. A caller whose update got no response
# never returns here, because that update may be repeated at any time.
_idle: list[tuple[int, int]] = []
os.register_at_fork(after_in_child=_idle.clear)


def increment(connection: Connection, key: str, amount: int, options: dict[str, Any]) -> int:
    """hot: add to a counter, and return the sum."""
    total: int = _apply_once(connection, key, {"increment": True, "amount": amount, **options}, "number")
    return total


def compare_and_set(
    connection: Connection, key: str, expected: bytes | None, value: bytes | None, options: dict[str, Any]
) -> bool:
    """Make a conditional write, and return whether it was applied."""
    fields = {"expected": _checked_copy(expected), "value": _checked_copy(value), **options}
    applied: bool = _apply_once(connection, key, fields, "applied")
    return applied


def _checked_copy(value: bytes | None) -> bytes | None:
    """Return a value for a conditional write. The program may change its buffer before a repetition."""
    if value is None:
        return None
    if not value:
        raise error_of(status.Status(status.INVALID, NO_VALUE))
    if len(value) > MAX_VALUE:
        remedy = "store it under another key, and use that key's name as the value"
        text = f"a value of {len(value)} bytes is over the limit of {MAX_VALUE}; {remedy}"
        raise error_of(status.Status(status.INVALID, text))
    return bytes(value)


def _apply_once(connection: Connection, key: str, fields: dict[str, Any], result: str) -> Any:
    """hot: send a ``KeyUpdate``, and return the field ``result`` of its ``KeyAnswer``."""
    try:
        caller, sequence = _idle.pop()
    except IndexError:
        caller, sequence = int.from_bytes(os.urandom(8), "little") | 1, 0
    sequence += 1
    began = time.monotonic(), time.time()
    try:
        fields["key"] = key_name(key)
        keys = connection.keys or connection.ready()
        if keys.can_repeat(fields):
            fields["caller"], fields["sequence"] = caller, sequence
        answer = update(connection, keys, fields, connection.options.request_ms)
    except NoResponse as e:
        cause = e.status
    except Failed as e:
        _idle.append((caller, sequence))
        raise error_of(e.status) from None
    else:
        _idle.append((caller, sequence))
        return answer[result]

    if "caller" not in fields:
        raise OutcomeUnknownError(f"{cause}; the outcome is unknown, so read {key!r} before you repeat the call")
    unanswered = _Unanswered(connection, fields, result, began, cause)
    if not connection.options.edition.has(_edition.Rule.DURABLE_UPDATES):
        raise unanswered.error()
    return unanswered.repeat(began[0])


class _Unanswered:
    """An update that got no response."""

    def __init__(
        self,
        connection: Connection,
        fields: dict[str, Any],
        result: str,
        began: tuple[float, float],
        cause: status.Status,
    ) -> None:
        self._connection = connection
        self._fields = fields
        self._result = result  # the field of the answer that the program gets
        self._began = began  # before the first attempt, on the monotonic clock and on the wall clock
        self._cause = cause  # of the latest failure

    def repeat(self, since: float = 0) -> Any:
        """Repeat the update until the client's timeout, which counts from ``since`` or from now."""
        deadline = (since or time.monotonic()) + self._connection.options.request_ms / 1000
        for pause in pauses(deadline):
            time.sleep(pause)
            try:
                return self._send(deadline)
            except Failed as e:
                self._cause = e.status
                if not may_pass(e):
                    break
        raise self.error()

    def error(self) -> OutcomeUnknownError:
        """Return the error from which the program can repeat the update."""
        advice = f"call this error's retry(), which changes {self._fields['key'].decode()!r} at most once in all"
        error = OutcomeUnknownError(f"{self._cause}; the outcome is unknown, so {advice}")
        error._repeat = self.repeat
        return error

    def _send(self, deadline: float) -> Any:
        keys = self._connection.ready()
        if not keys.can_repeat(self._fields):
            raise Failed(status.RUNTIME_ERROR, "this node is too old to repeat the call; upgrade all nodes")
        # Too low an age could apply the update twice, and the monotonic clock stops while the machine is suspended.
        now = time.monotonic()
        age = max(now - self._began[0], time.time() - self._began[1])
        fields = {**self._fields, "age_ms": int(age * 1000) + 1}
        return update(self._connection, keys, fields, max(int((deadline - now) * 1000), 1))[self._result]
