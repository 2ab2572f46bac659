"""The handle of a started task, with which a program waits for the task, inspects it and controls it."""

from __future__ import annotations

import asyncio
import dataclasses
import datetime
import math
import os
import re
import time
from collections.abc import Awaitable, Generator, Iterable, Iterator
from datetime import timedelta
from typing import Any, Callable, ClassVar, Generic, TypeVar
from urllib.parse import urlencode

from yr import _units
from yr._core.backoff import Backoff
from yr.exception import GetTimeoutError, YRValueError

from . import attempt, branches, client, errors, messages, values
from .calls import observed
from .door import Away
from .steps import once
from .streams import Stream

R = TypeVar("R")

MAX_PER_REQUEST = 1000  # tasks per request
_MAX_RECORDED = 4 << 20  # bytes of other tasks' results in one record
_PICKLE_OVERHEAD = 8  # bytes for each item of a list
_LONG_POLL = 10.0  # seconds that one request waits
_SLACK = 2.0  # seconds by which a response may exceed the caller's timeout
_OPEN = ("waiting", "running")
_is_id = re.compile("inv-[0-9a-f]{32}").fullmatch


@dataclasses.dataclass(frozen=True)
class Status:
    """The status of a task."""

    id: str
    project: str
    name: str
    state: str  # waiting, running, succeeded, failed, cancelled, timed_out
    reason: str
    attempts: int
    error: str  # of the last attempt
    key: str
    started: datetime.datetime
    version: str = ""
    paused: bool = False
    warnings: tuple[str, ...] = ()  # signs that the task may not replay correctly
    pending_events: tuple[str, ...] = ()  # names of events that no wait has consumed; empty in a search


def _status(view: dict[str, Any]) -> Status:
    task = view["invocation"]
    attempts = [one for one in task.get("attempts", []) if not one.get("undo")]
    return Status(
        id=task["id"],
        project=view["project"],
        name=view["function"],
        state=task["state"],
        reason=view["reason"],
        attempts=len(attempts),
        error=attempts[-1].get("error", "") if attempts else "",
        key=task.get("key", ""),
        started=datetime.datetime.fromtimestamp(task["created"] / 1e6, datetime.timezone.utc),
        version=view["version"],
        paused=task.get("paused", False),
        warnings=tuple(task.get("warnings", ())),
        pending_events=tuple(event["name"] for event in view.get("pending", ())),
    )


class Run(Generic[R]):
    """A task that was started. ``Run(id)`` is the same one in any program; ``await run`` is its result."""

    def __init__(self, id: str) -> None:
        if not _is_id(id):
            raise YRValueError(errors.INVALID, message=f"{id!r:.80} is no ID of a task; `yr tasks list` shows them")
        self.id = id

    def __repr__(self) -> str:
        return f"Run({self.id!r})"

    def result(self, timeout: float | timedelta | None = None) -> R:
        """Wait for the end, and return what the function has returned.

        Raises:
            Failed, Cancelled, TimedOut: it has ended so.
            yr.GetTimeoutError: it has not ended within ``timeout`` seconds, and goes on.
        """
        return results([self], timeout)[0]

    # How a task awaits a run. execution.install_hooks sets it, because waits.py imports this module.
    _recorded_result: ClassVar[Callable[[branches.Branch, Run[Any]], Awaitable[Any]]]

    def __await__(self) -> Generator[Any, None, R]:
        return self._result().__await__()

    async def _result(self) -> Any:
        if branch := branches.outside_steps():
            return await Run._recorded_result(branch, self)
        return await self._poll()

    async def _poll(self) -> Any:
        if client.local:
            return self.result()
        backoff = Backoff(0.005, 0.5, factor=1.2)  # short requests, so that many runs share a loop's few threads
        with client.blocking():
            while not (ended := await asyncio.to_thread(client.post, "/wait", {"ids": [self.id], "seconds": 0.01})):
                await asyncio.sleep(backoff.next())
        return values.loads(_outputs(ended)[0])

    def progress(self) -> Iterator[Any]:
        """Yield the task's progress values until it ends. Of values in quick succession, only the latest is seen."""
        seen = 0
        while True:
            with client.blocking():
                response = client.post("/wait", {"ids": [self.id], "seconds": _LONG_POLL, "outputs": seen})
            for now in response:
                if now["state"] not in _OPEN:
                    return
                seen = now["outputs"]
                if now["output"]:
                    yield values.loads(now["output"])

    def status(self) -> Status:
        """Return the task's current status."""
        status: Status = observed("status", (self.id,), lambda: _status(client.get(f"/{self.id}")))
        return status

    def logs(self) -> str:
        """Return what its attempts have printed until now."""
        parts, part = [], client.get(f"/{self.id}/log")
        while part["text"]:
            parts.append(part["text"])
            part = client.get(f"/{self.id}/log", **{"attempt": part["attempt"], "from": part["from"]})
        return b"".join(parts).decode(errors="replace")

    def cancel(self) -> bool:
        """Request cancellation of the task and its children. Return ``False`` if the task had already ended."""
        return bool(observed("cancel", (self.id,), self._cancel, read=False))

    def _cancel(self) -> bool:
        try:
            client.post(f"/{self.id}/cancel", {})
        except errors.TaskError as e:
            if e.code != errors.CONFLICT:
                raise
            return False
        return True

    def retry(self, from_step: str = "") -> Run[R]:
        """Retry an unsuccessful task, with a new budget of retries. Completed steps before ``from_step`` are kept."""
        return Run(client.post(f"/{self.id}/retry?{urlencode({'from': from_step})}", {})["invocation"]["id"])

    def undo(self) -> None:
        """Run the undo calls that an unsuccessful task has left: after ``UndoFailed``, or to give up a halted task.

        If only the interrupted steps of ``NotUndone`` are left, it calls their undo functions with ``UNKNOWN``.
        The task is open until they have run, and then ends as before.

        Raises:
            TaskError: the task is open, has succeeded, or has nothing to undo.
        """
        client.post(f"/{self.id}/undo", {})

    def pause(self) -> None:
        """Keep the task from getting a worker until ``resume``. A running attempt continues until it sleeps or ends."""
        client.post(f"/{self.id}/pause", {})

    def resume(self) -> None:
        """Undo ``pause``."""
        client.post(f"/{self.id}/resume", {})

    def move(self, version: str = "", *, dry_run: bool = False, force: bool = False) -> None:
        """Have a waiting or failed task go on with another version of its function, by default the latest.

        Its journal is first replayed against that code, unless ``force`` is set. With ``dry_run`` nothing else is done.

        Raises:
            TaskError: the replay differs, or the task runs or has succeeded.
        """
        (moved,) = client.post("/move", {"ids": [self.id], "to": version, "dry_run": dry_run, "force": force})
        if moved.get("error"):
            raise errors.TaskError(errors.CONFLICT, message=f"task {self.id} is not moved: {moved['error']}")

    def send(self, event: str, value: Any = None, *, key: str | None = None) -> None:
        """Store an event for the task's ``wait_for``, which may come later. Raises ``TaskError`` if it has ended.

        A further event of this name with the same ``key`` is dropped, as long as the task is kept.
        """
        body = messages.encode(self.id, event, value, key)

        def post(step_key: str | None) -> tuple[None, bool]:
            client.post(f"/{self.id}/events", {**body, "request": body["request"] or step_key or os.urandom(16).hex()})
            return None, True

        once("send", (self.id, event, value), post)

    async def send_async(self, event: str, value: Any = None, *, key: str | None = None) -> None:
        """``send`` for a coroutine."""
        await asyncio.to_thread(self.send, event, value, key=key)

    def ask(
        self, event: str, value: Any = None, *, key: str | None = None, timeout: float | timedelta | None = None
    ) -> Any:
        """Send an event that the task takes with ``receive``, and return the task's reply.

        A further call with the same ``key`` sends nothing, and returns the same reply.

        Raises:
            NoReply: the task has ended without a reply.
            yr.GetTimeoutError: there is no reply within ``timeout`` seconds. The event stays sent.
        """
        return messages.ask(self.id, event, value, key, math.inf if timeout is None else _units.seconds(timeout))

    async def ask_async(
        self, event: str, value: Any = None, *, key: str | None = None, timeout: float | timedelta | None = None
    ) -> Any:
        """``ask`` for a coroutine. It occupies a thread of the loop's executor while it waits."""
        return await asyncio.to_thread(self.ask, event, value, key=key, timeout=timeout)

    def stream(self, after: int = 0) -> Stream:
        """Return the items that the task has emitted and will emit, behind the position ``after``."""
        return Stream(self.id, after)


def results(runs: Iterable[Run[R]], timeout: float | timedelta | None = None) -> list[R]:
    """Return the results of many runs, in order, with few requests."""
    ids = [run.id for run in runs]
    if timeout is None:
        found = observed("outcome", (ids,), lambda: Outputs(ids), read=False, optional=True)
    else:
        found = observed("result", (ids,), lambda: Outputs(ids, _units.seconds(timeout)), read=False)
    return decode(ids, found)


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
    if left and attempt.host and not attempt.host.may_block():
        if ended := client.post("/wait", {"ids": ids, "seconds": 0}):
            return ended
        text = f"waiting for task {ids[0]} would block all tasks of this worker; use `await run` or yr.tasks.join"
        raise YRValueError(errors.INVALID, message=text)
    try:
        return client.post(
            "/wait", {"ids": ids, "seconds": min(left, _LONG_POLL)}, min(left + _SLACK, client.RETRY_TIMEOUT)
        )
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


def search(text: str = "", *, project: str = "", name: str = "", state: str = "", parent: str = "") -> Iterator[Status]:
    """Go through tasks, the newest first: all, or those that match and have ``text`` in their key or last error."""
    query = {"search": text, "project": project, "name": name, "state": state, "parent": parent}
    while True:
        page = client.get("", **query)
        yield from map(_status, page["items"])
        if "next" not in page:
            return
        query["from"] = page["next"]
