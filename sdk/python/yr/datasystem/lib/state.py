"""The requests behind times to live and listings, and what updates and locks share."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from yr._core.services.keys import COMMUNICATION, MAX_KEY, NO_PROMISES, TIMEOUT, Keys
from yr._core.transport.session import SessionLost
from yr.datasystem.errors import error_of

from . import status
from .connection import Connection
from .keys import encoded
from .status import Failed, of_code

FIRST_PAUSE, LONGEST_PAUSE = 0.002, 0.1  # seconds

_jitter = random.SystemRandom().uniform  # the program's seeded generator is left alone


class NoResponse(Failed):
    """An update may have been applied or not."""


def update(connection: Connection, keys: Keys, fields: dict[str, Any], timeout_ms: int) -> dict[str, Any]:
    """hot: send a ``KeyUpdate`` once, and return its ``KeyAnswer``. Raises ``NoResponse`` or another ``Failed``."""
    try:
        answer = keys.update(fields, timeout_ms)
    except SessionLost as e:
        if connection.keys is keys:  # otherwise another thread has connected again
            connection.close()
        raise NoResponse(status.UNAVAILABLE, str(e)) from None
    result = answer["status"]
    if result and result["code"] in (COMMUNICATION, TIMEOUT):
        raise NoResponse(of_code(result["code"]), result["message"])
    return _checked(answer)


def may_pass(failure: Failed) -> bool:
    """Return whether a failure can end by itself, so that a later attempt may succeed."""
    return failure.status.code in (status.UNAVAILABLE, status.DEADLINE_EXCEEDED)


def pauses(deadline: float) -> Iterator[float]:
    """Yield the growing pauses between attempts, in seconds, until a time on the monotonic clock."""
    longest = FIRST_PAUSE
    while (left := deadline - time.monotonic()) > 0:
        yield min(_jitter(longest / 2, longest), left)
        longest = min(2 * longest, LONGEST_PAUSE)


def accept_loss(connection: Connection) -> None:
    """Let the tenant's lost keys count as missing."""
    with _public_errors(connection):
        keys = connection.ready()
        if not keys.has_promises():
            raise Failed(status.RUNTIME_ERROR, NO_PROMISES)
        _checked(keys.ask({"accept_loss": True}, connection.options.request_ms))


def time_to_live(connection: Connection, key: str) -> float | None:
    """Return the seconds until a key expires, or ``None`` if it never does."""
    with _public_errors(connection):
        answer = connection.ready().ask({"time_to_live": key_name(key)}, connection.options.request_ms)
        return _checked(answer)["number"] / 1000 or None


def list_keys(connection: Connection, prefix: str) -> list[str]:
    """Return the keys with a prefix, sorted."""
    found: set[str] = set()
    with _public_errors(connection):
        page = {"prefix": _short(prefix.encode()), "limit": 10_000}
        while True:
            answer = _checked(connection.ready().ask({"list": page}, connection.options.request_ms))
            found.update(stat["key"].decode() for stat in answer["keys"])
            if not answer["cursor"]:
                return sorted(found)
            page["cursor"] = answer["cursor"]


def has_keys(connection: Connection, prefix: str) -> bool:
    """Return whether any key has a prefix. A page may be empty without being the last."""
    with _public_errors(connection):
        page = {"prefix": _short(prefix.encode()), "limit": 16}
        while True:
            answer = _checked(connection.ready().ask({"list": page}, connection.options.request_ms))
            if answer["keys"] or not answer["cursor"]:
                return bool(answer["keys"])
            page["cursor"] = answer["cursor"]


@contextmanager
def _public_errors(connection: Connection) -> Iterator[None]:
    try:
        yield
    except Exception as e:
        raise error_of(connection.status_of(e)) from None


def _checked(answer: dict[str, Any]) -> dict[str, Any]:
    result = answer["status"]
    if result and result["code"]:
        raise Failed(of_code(result["code"]), result["message"])
    return answer


def key_name(key: str) -> bytes:
    """Return a key as it is sent, or raise ``Failed``."""
    return _short(encoded([key])[0])


def _short(name: bytes) -> bytes:
    if len(name) > MAX_KEY:
        raise Failed(status.INVALID, f"a key has at most {MAX_KEY} bytes, not {len(name)}")
    return name
