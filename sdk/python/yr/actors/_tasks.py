"""Connects actors with durable tasks: an actor starts a task, and a task calls an actor."""

from __future__ import annotations

import os
import time
from typing import Any, Callable

import msgpack

from yr._core.process import tracing
from yr._workloads.tasks.data import client
from yr._workloads.tasks.handles.task import Task
from yr._workloads.tasks.steps import branches, calls, steps

from ._encoding import Payload
from ._node import COMMUNICATION, ActorError

__all__ = ["Task", "as_step", "request"]

_HOST_DIED, _RETRY_DELAY = 3001, 0.1
_VERSION_TTL = 60.0  # seconds for which a version is assumed to exist; unused versions are eventually deleted
_declared: dict[str, float] = {}  # time of the last declaration, by task name


def request(task: Task[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[str, bytes]:
    """Register the task's version. Return its name, and a body that starts it once however often it is posted."""
    origin, now = task._origin, time.monotonic()
    if now - _declared.setdefault(origin.name, now) > _VERSION_TTL:
        origin.found, _declared[origin.name] = None, now
    queue, inputs = origin.find()["queue"], task._inputs()
    batch = [inputs.of(args, kwargs)]
    for value in inputs.values.values():
        client.post("/values", {"queue": queue, "value": value})
    key = f"actor-{os.urandom(16).hex()}"
    body = {"key": key, **task._options, "queue": queue, "inputs": batch, "values": list(inputs.values)}
    body.pop("on_commit", None)  # the start follows the end of the method
    body["shown"] = inputs.shown
    if traceparent := tracing.traceparent():
        body["traceparent"] = traceparent
    return origin.name, msgpack.packb(body, unicode_errors="backslashreplace")


def as_step(name: str, shown: tuple[str, Payload | None], key: str | None, send: Callable[..., Any]) -> Any:
    """Send a request as a step. Its idempotency key is ``key``, or the step's.

    A request with a key is retried after a fault, so the task always learns whether its call has run.
    """

    def request(step_key: str | None) -> Any:
        deadline = time.monotonic() + client.RETRY_TIMEOUT
        while True:
            try:
                return send(key or step_key)
            except ActorError as e:
                if e.code not in (COMMUNICATION, _HOST_DIED) or not (step := calls.running_call()):
                    raise
                can_repeat = key or step_key
                if not can_repeat or time.monotonic() > deadline:
                    step.interrupted = True  # the method may have run
                    raise
            time.sleep(_RETRY_DELAY)

    if not branches.outside_steps():  # hot: only a step needs the decoded arguments
        return request(None)[0]
    actor, payload = shown
    return steps.once(name, (actor, payload.plain()) if payload else (actor,), request)
