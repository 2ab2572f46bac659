"""The caller's side of events: sending one and waiting for the reply."""

from __future__ import annotations

import hashlib
import json
import os
import time
from typing import Any

from yr._base import idempotency as _idempotency
from yr._workloads.tasks.data import client, errors, fingerprint, values
from yr._workloads.tasks.steps.steps import once
from yr._workloads.tasks.steps.streams import LONG_POLL
from yr.exception import GetTimeoutError, YRRuntimeError, YRValueError

_MAX_EVENT = 1 << 20  # bytes


def encode(target: Any, event: str, value: Any, key: str | None) -> dict[str, Any]:
    """Return the request that sends an event. Its field ``request`` is empty if the event has no key."""
    if key is not None and not (isinstance(key, str) and key):
        raise YRValueError(errors.INVALID, message=f"the key of an event is text, and not empty: {key!r:.60}")
    _idempotency.check_caller(YRRuntimeError)
    _idempotency.note_change()
    key = key or _idempotency.next_key("send", target, event, value) or ""
    request = key and hashlib.sha256(ascii((event, key)).encode()).hexdigest()  # 0.1.0 ignores "key"
    data = values.dumps(value, f"event {event}", _MAX_EVENT)
    return {"name": event, "value": data, "shown": fingerprint.show(value), "key": key, "request": request}


def with_key(message: dict[str, Any], step_key: str | None) -> dict[str, Any]:
    """Give an event without a key the key of its step, or a random one."""
    key = step_key or os.urandom(16).hex()
    return message if message["key"] else {**message, "key": key, "request": key}


def ask(id: str, event: str, value: Any, key: str | None, timeout: float) -> Any:
    """Implement ``Run.ask``."""
    message = encode(id, event, value, key)

    def request(step_key: str | None) -> tuple[Any, bool]:
        keyed = with_key(message, step_key)
        client.post(f"/{id}/events", keyed)
        with client.blocking():
            return _wait_for_reply(id, event, keyed["key"], timeout), True

    reply = once("ask", (id, event, value), request)
    if text := _idempotency.may_be_swapped(message["key"], f"the question {event!r}", reply):
        raise YRRuntimeError(_idempotency.USAGE, message=text)
    return reply


def _wait_for_reply(id: str, event: str, key: str, timeout: float) -> Any:
    deadline = time.monotonic() + timeout
    while True:
        seconds = max(0.0, timeout if client.local else min(deadline - time.monotonic(), LONG_POLL))
        reply = client.get(f"/{id}/reply", name=event, key=key, seconds=seconds)
        if reply["value"]:
            return json.loads(reply["value"])
        if reply["state"]:
            text = f"task {id} has ended ({reply['state']}) without a reply to {event!r}; see `yr tasks show {id}`"
            raise errors.NoReply(errors.CONFLICT, message=text)
        if client.local or time.monotonic() >= deadline:
            text = f"task {id} has not replied to {event!r} within {timeout:g} s; ask with key={key!r} to wait on"
            raise GetTimeoutError(4005, message=text)
