"""The handle of a started task, with which a program waits for the task, inspects it and controls it."""

from __future__ import annotations

import asyncio
import dataclasses
import datetime
import math
import os
import re
from collections.abc import Generator, Iterable, Iterator
from datetime import timedelta
from typing import Any, Generic, TypeVar
from urllib.parse import urlencode

from yr._base import units as _units
from yr._workloads.tasks.data import client, errors, values
from yr._workloads.tasks.handles import messages
from yr._workloads.tasks.steps import branches, waits
from yr._workloads.tasks.steps.calls import observed
from yr._workloads.tasks.steps.outputs import Handle, Outputs, decode, poll
from yr._workloads.tasks.steps.steps import once
from yr._workloads.tasks.steps.streams import LONG_POLL, Stream
from yr.exception import YRValueError

R = TypeVar("R")

_OPEN = ("waiting", "running")
# The pages of a search double in size, so that it reads about as many tasks as its caller takes.
_FIRST_PAGE, _LARGEST_PAGE = 50, 400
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


class Run(Handle, Generic[R]):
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

    def __await__(self) -> Generator[Any, None, R]:
        return self._result().__await__()

    async def _result(self) -> Any:
        if branch := branches.outside_steps():
            return await waits.result_of(branch, self)
        return await poll(self.id)

    def progress(self) -> Iterator[Any]:
        """Yield the task's progress values until it ends. Of values in quick succession, only the latest is seen."""
        seen = 0
        while True:
            with client.blocking():
                request = {"ids": [self.id], "seconds": LONG_POLL, "outputs": seen, **client.lender()}
                response = client.post("/wait", request)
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

        In a task this is a step, and keeps the worker.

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


def search(text: str = "", *, project: str = "", name: str = "", state: str = "", parent: str = "") -> Iterator[Status]:
    """Go through tasks, the newest first: all, or those that match and have ``text`` in their key or last error."""
    query = {"search": text, "project": project, "name": name, "state": state, "parent": parent}
    limit = _FIRST_PAGE
    while True:
        page = client.get("", **query, limit=limit)
        yield from map(_status, page["items"])
        if "next" not in page:
            return
        query["from"], limit = page["next"], min(2 * limit, _LARGEST_PAGE)
