"""All that actors know of durable tasks: how the start of one is written down, for the node to send."""

from __future__ import annotations

import os
import time
from typing import Any

import msgpack

from yr._tasks import door
from yr._tasks.task import Task

__all__ = ["Task", "request"]

_TRUSTED = 60.0  # seconds for which a version is taken to exist: one that is not used is removed in the end
_declared: dict[str, float] = {}  # when, by the task's name


def request(task: Task[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[str, bytes]:
    """Register the task's version. Return its name, and a body that starts it once however often it is posted."""
    origin, now = task._origin, time.monotonic()
    if now - _declared.setdefault(origin.name, now) > _TRUSTED:
        origin.found, _declared[origin.name] = None, now
    queue, inputs = origin.find()["queue"], task._inputs()
    batch = [inputs.of(args, kwargs)]
    for value in inputs.values.values():
        door.post("/values", {"queue": queue, "value": value})
    key = f"actor-{os.urandom(16).hex()}"
    body = {"key": key, **task._options, "queue": queue, "inputs": batch, "values": list(inputs.values)}
    return origin.name, msgpack.packb(body, unicode_errors="backslashreplace")
