"""All that actors know of durable tasks: how the start of one is written down, and how one calls an actor."""

from __future__ import annotations

import json
import os
import time
from typing import Any, Callable

import msgpack

from yr._core import tracing
from yr._tasks import door, steps
from yr._tasks.task import Task

from ._node import COMMUNICATION, ActorError
from ._shapes import Encoded

__all__ = ["Task", "as_step", "request"]

_HOST_DIED, _PAUSE = 3001, 0.1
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
    body["shown"] = inputs.shown
    if traceparent := tracing.traceparent():
        body["traceparent"] = traceparent
    return origin.name, msgpack.packb(body, unicode_errors="backslashreplace")


def as_step(name: str, shown: tuple[str, Encoded | None], key: str | None, ask: Callable[..., Any]) -> Any:
    """Make a request with the step's key, unless it has its own; an empty one says that keys do not count.

    With a key it is safe to ask again after a fault, so a task need not wonder whether its call has run.
    """

    def request(of_step: str | None) -> Any:
        deadline = time.monotonic() + door.PATIENCE
        while True:
            try:
                return ask(key or of_step)
            except ActorError as e:
                if e.code not in (COMMUNICATION, _HOST_DIED) or not of_step or key == "" or time.monotonic() > deadline:
                    raise
            time.sleep(_PAUSE)

    actor, payload = shown
    return steps.once(name, (actor, json.loads(payload.data)) if payload else (actor,), request)
