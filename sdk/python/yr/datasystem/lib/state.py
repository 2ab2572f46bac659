"""The requests behind counters, conditional writes, times to live and listings."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from yr._core.keys import COMMUNICATION, MAX_KEY, TIMEOUT
from yr._core.session import SessionLost

from . import status
from .connection import Connection
from .keys import NO_VALUE, encoded
from .status import Failed, Status, of_code

MAX_VALUE = 4096  # bytes that a conditional write compares or stores


class OutcomeUnknownError(RuntimeError):
    """An increment or a conditional write got no response. It was applied once or not at all, and is not repeated."""


def update(connection: Connection, key: str, **fields: Any) -> dict[str, Any]:
    """Send a ``KeyUpdate`` at most once, and return its ``KeyAnswer``."""
    with _public_errors(connection):
        fields["key"] = _name(key)
        _check_value(fields.get("expected"))
        _check_value(fields.get("value"))
        keys = connection.ready()
        try:
            answer = keys.update(fields, connection.options.request_ms)
        except SessionLost as e:
            raise _unknown(key, connection.status_of(e)) from None
        result = answer["status"]
        if result and result["code"] in (COMMUNICATION, TIMEOUT):
            raise _unknown(key, Status(of_code(result["code"]), result["message"]))
        return _checked(answer)


def time_to_live(connection: Connection, key: str) -> float | None:
    """Return the seconds until a key expires, or ``None`` if it never does."""
    with _public_errors(connection):
        answer = connection.ready().ask({"time_to_live": _name(key)}, connection.options.request_ms)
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


@contextmanager
def _public_errors(connection: Connection) -> Iterator[None]:
    try:
        yield
    except Exception as e:
        raise RuntimeError(connection.status_of(e).to_string()) from None


def _unknown(key: str, cause: Status) -> OutcomeUnknownError:
    return OutcomeUnknownError(f"{cause}; the outcome is unknown, so read {key!r} before you repeat the call")


def _checked(answer: dict[str, Any]) -> dict[str, Any]:
    result = answer["status"]
    if result and result["code"]:
        raise Failed(of_code(result["code"]), result["message"])
    return answer


def _name(key: str) -> bytes:
    return _short(encoded([key])[0])


def _short(name: bytes) -> bytes:
    if len(name) > MAX_KEY:
        raise Failed(status.INVALID, f"a key has at most {MAX_KEY} bytes, not {len(name)}")
    return name


def _check_value(value: bytes | None) -> None:
    if value is None:
        return
    if not value:
        raise Failed(status.INVALID, NO_VALUE)
    if len(value) > MAX_VALUE:
        remedy = "store it under another key, and use that key's name as the value"
        raise Failed(status.INVALID, f"a value of {len(value)} bytes is over the limit of {MAX_VALUE}; {remedy}")
