"""Increments that count once, however often they are sent.

An increment has a caller, which is a random number, and that caller's next sequence number. A counter remembers the
last increment of its recent callers, so the process reuses as few callers as it can.
"""

from __future__ import annotations

import os
import time
from typing import Any

from yr._base import edition as _edition
from yr._core.services.keys import NO_PROMISES
from yr.datasystem.errors import OutcomeUnknownError, error_of

from . import status
from .connection import Connection
from .state import NoResponse, key_name, may_pass, pauses, unknown_outcome, update
from .status import Failed

# The callers without an increment under way, each with its last sequence number. A caller whose increment got no
# response never returns here, because that increment may be repeated at any time.
_idle: list[tuple[int, int]] = []
os.register_at_fork(after_in_child=_idle.clear)


def increment(connection: Connection, key: str, amount: int, options: dict[str, Any]) -> int:
    """hot: add to a counter, and return the sum."""
    try:
        caller, sequence = _idle.pop()
    except IndexError:
        caller, sequence = int.from_bytes(os.urandom(8), "little") | 1, 0
    sequence += 1
    began = time.monotonic(), time.time()
    try:
        fields = {"key": key_name(key), "increment": True, "amount": amount, **options}
        keys = connection.keys or connection.ready()
        if keys.has_promises():
            fields["caller"], fields["sequence"] = caller, sequence
        total: int = update(connection, keys, fields, connection.options.request_ms)["number"]
    except NoResponse as e:
        cause = e.status
    except Failed as e:
        _idle.append((caller, sequence))
        raise error_of(e.status) from None
    else:
        _idle.append((caller, sequence))
        return total

    if "caller" not in fields:
        raise unknown_outcome(key, cause)
    unanswered = _Unanswered(connection, fields, began, cause)
    if not connection.options.edition.has(_edition.Rule.DURABLE_UPDATES):
        raise unanswered.error()
    return unanswered.repeat(began[0])


class _Unanswered:
    """An increment that got no response."""

    def __init__(
        self, connection: Connection, fields: dict[str, Any], began: tuple[float, float], cause: status.Status
    ) -> None:
        self._connection = connection
        self._fields = fields
        self._began = began  # before the first attempt, on the monotonic clock and on the wall clock
        self._cause = cause  # of the latest failure

    def repeat(self, since: float = 0) -> int:
        """Repeat the increment until the client's timeout, which counts from ``since`` or from now."""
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
        """Return the error from which the program can repeat the increment."""
        advice = f"call this error's retry(), which increments {self._fields['key'].decode()!r} at most once in all"
        error = OutcomeUnknownError(f"{self._cause}; the outcome is unknown, so {advice}")
        error._repeat = self.repeat
        return error

    def _send(self, deadline: float) -> int:
        keys = self._connection.ready()
        if not keys.has_promises():
            raise Failed(status.RUNTIME_ERROR, NO_PROMISES)
        # Too low an age could count twice, and the monotonic clock stops while the machine is suspended.
        now = time.monotonic()
        age = max(now - self._began[0], time.time() - self._began[1])
        fields = {**self._fields, "age_ms": int(age * 1000) + 1}
        return int(update(self._connection, keys, fields, max(int((deadline - now) * 1000), 1))["number"])
