"""Waits for tasks to end, and fetches their results."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Iterable, Iterator
from typing import Any

from yr._base.backoff import Backoff
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import client, errors, values
from yr._workloads.tasks.data.door import Away
from yr._workloads.tasks.steps import attempt
from yr._workloads.tasks.steps.streams import LONG_POLL
from yr.exception import GetTimeoutError, YRValueError

MAX_PER_REQUEST = 1000  # tasks per request
_MAX_RECORDED = 4 << 20  # bytes of other tasks' results in one record
_PICKLE_OVERHEAD = 8  # bytes for each item of a list
_SLACK = 2.0  # seconds by which a response may exceed the caller's timeout


class Handle:
    """The part of ``Run`` that waits need."""

    id: str


async def poll(id: str) -> Any:
    """Return a task's result, without blocking the loop."""
    if client.local:
        return decode([id], None)[0]
    backoff = Backoff(0.005, 0.5, factor=1.2)  # short requests, so that many runs share a loop's few threads
    with client.blocking():
        request, ended = {"ids": [id], "seconds": 0.01, **client.lender()}, None
        while not ended:
            if not attempt.host:  # in a task, the jobs of threads are part of the journal
                ended = await client.try_post("/wait", {**request, "seconds": LONG_POLL})
            if ended is None and not (ended := await asyncio.to_thread(client.post, "/wait", request) or None):
                await asyncio.sleep(backoff.next())
    return values.loads(_outputs(ended)[0])


class Outputs:
    """Waits for tasks, and holds their encoded results. The constructor raises if a task has not succeeded."""

    def __init__(self, ids: list[str], timeout: float = math.inf) -> None:
        ended: dict[str, Any] = {}
        _collect(ids, ended, timeout)
        self._outputs = _outputs([ended[id] for id in ids])

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._outputs)

    def __repr__(self) -> str:
        return f"{len(self._outputs)} succeeded"

    def __reduce__(self) -> tuple[Any, ...]:
        """A journal stores a plain list, which is empty if the results are too large."""
        size = sum(len(output) + _PICKLE_OVERHEAD for output in self._outputs)
        return list, (self._outputs if size <= _MAX_RECORDED else [],)


def decode(ids: list[str], outputs: Iterable[bytes] | None) -> list[Any]:
    """Decode the results of tasks. They are fetched again if the journal has recorded only their success."""
    return list(map(values.loads, outputs or Outputs(ids)))


def _collect(ids: list[str], ended: dict[str, Any], timeout: float) -> None:
    clock = attempt.host.now if client.local and attempt.host else time.monotonic
    deadline = clock() + timeout
    with client.blocking():
        for at in range(0, len(ids), MAX_PER_REQUEST):
            while missing := [id for id in ids[at : at + MAX_PER_REQUEST] if id not in ended]:
                finished = _wait(missing, max(0.0, deadline - clock()))
                if not finished and clock() >= deadline:
                    text = f"task {missing[0]} has not ended within {timeout} s; see `yr why {missing[0]}`"
                    raise GetTimeoutError(4005, message=text)
                ended.update((now["id"], now) for now in finished)


def _wait(ids: list[str], left: float) -> Any:
    if client.local:
        return client.post("/wait", {"ids": ids, "seconds": left})
    shared_loop = attempt.host and attempt.host.shared_loop
    if left and shared_loop and interpreter.running_loop() is shared_loop:
        if ended := client.post("/wait", {"ids": ids, "seconds": 0}):
            return ended
        text = f"waiting for task {ids[0]} would block all tasks of this worker; use `await run` or yr.tasks.join"
        raise YRValueError(errors.INVALID, message=text)
    try:
        request = {"ids": ids, "seconds": min(left, LONG_POLL), **client.lender()}
        return client.post("/wait", request, min(left + _SLACK, client.RETRY_TIMEOUT))
    except Away:
        if left + _SLACK > client.RETRY_TIMEOUT:
            raise
        return []


def _outputs(ended: list[dict[str, Any]]) -> list[bytes]:
    try:
        return list(map(_output, ended))
    except errors.TaskError as e:
        vars(e)["_yr_children"] = [one["id"] for one in ended if one["state"] != "succeeded"]  # for a parent's retry
        raise


def _output(ended: dict[str, Any]) -> bytes:
    state = ended["state"]
    if state == "succeeded":
        return ended["output"] or b""
    text = f"task {ended['id']} {state.replace('_', ' ')}"
    raise errors.of_state(state, f"{text}: {ended['error']}" if "error" in ended else text)
