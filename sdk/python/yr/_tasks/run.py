"""A task that was started: waiting for it, looking at it, changing it."""

from __future__ import annotations

import asyncio
import dataclasses
import datetime
import hashlib
import math
import os
import re
import time
from collections.abc import Awaitable, Generator, Iterable, Iterator
from typing import Any, Callable, ClassVar, Generic, TypeVar
from urllib.parse import urlencode

from yr import _idempotency
from yr.exception import GetTimeoutError, YRValueError

from . import attempt, branches, door, errors, likeness, values
from .calls import observed
from .steps import once

R = TypeVar("R")

AT_ONCE = 1000  # tasks of one request
_MAX_EVENT = 1 << 20  # bytes
_LONGEST = 10.0  # seconds that one request waits
_SLACK = 2.0  # seconds beyond a caller's timeout that an answer may take
_OPEN = ("waiting", "running")
_is_id = re.compile("inv-[0-9a-f]{32}").fullmatch


@dataclasses.dataclass(frozen=True)
class Status:
    """How far a task is."""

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
    pending_events: tuple[str, ...] = ()  # the names of those that no wait has taken; empty in a search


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

    def result(self, timeout: float | None = None) -> R:
        """Wait for the end, and return what the function has returned.

        Raises:
            Failed, Cancelled, TimedOut: it has ended so.
            yr.GetTimeoutError: it has not ended within ``timeout`` seconds, and goes on.
        """
        return results([self], timeout)[0]

    # How a task awaits a run. execution.follow sets it, because waits.py needs this module.
    _recorded_result: ClassVar[Callable[[branches.Branch, Run[Any]], Awaitable[Any]]]

    def __await__(self) -> Generator[Any, None, R]:
        return self._result().__await__()

    async def _result(self) -> Any:
        if branch := branches.outside_steps():
            return await Run._recorded_result(branch, self)
        return await self._poll()

    async def _poll(self) -> Any:
        if door.local:
            return self.result()
        pause = 0.0  # short requests, so that many can wait on the few threads of a loop
        with door.blocking():
            while not (ended := await asyncio.to_thread(door.post, "/wait", {"ids": [self.id], "seconds": 0.01})):
                await asyncio.sleep(pause)
                pause = min(0.5, 1.2 * pause + 0.005)
        return _values(ended)[0]

    def progress(self) -> Iterator[Any]:
        """Go through what the task yields or gives to ``progress``, until it ends. Of quick values the latest comes."""
        seen = 0
        while True:
            with door.blocking():
                answer = door.post("/wait", {"ids": [self.id], "seconds": _LONGEST, "outputs": seen})
            for now in answer:
                if now["state"] not in _OPEN:
                    return
                seen = now["outputs"]
                if now["output"]:
                    yield values.loads(now["output"])

    def status(self) -> Status:
        """Say how far it is."""
        status: Status = observed("status", (self.id,), lambda: _status(door.get(f"/{self.id}")))
        return status

    def logs(self) -> str:
        """Return what its attempts have printed until now."""
        parts, part = [], door.get(f"/{self.id}/log")
        while part["text"]:
            parts.append(part["text"])
            part = door.get(f"/{self.id}/log", **{"attempt": part["attempt"], "from": part["from"]})
        return b"".join(parts).decode(errors="replace")

    def cancel(self) -> bool:
        """Ask for its end, and for that of the tasks that it has started. ``False``: it has ended before."""
        return bool(observed("cancel", (self.id,), self._cancel, read=False))

    def _cancel(self) -> bool:
        try:
            door.post(f"/{self.id}/cancel", {})
        except errors.TaskError as e:
            if e.code != errors.CONFLICT:
                raise
            return False
        return True

    def retry(self, from_step: str = "") -> Run[R]:
        """Begin again after a bad end, with all retries. Steps that were taken stay so, up to ``from_step``."""
        return Run(door.post(f"/{self.id}/retry?{urlencode({'from': from_step})}", {})["invocation"]["id"])

    def pause(self) -> None:
        """Keep it from getting a worker until ``resume``. An attempt that runs goes on until it sleeps or ends."""
        door.post(f"/{self.id}/pause", {})

    def resume(self) -> None:
        """Undo ``pause``."""
        door.post(f"/{self.id}/resume", {})

    def move(self, version: str = "", *, dry_run: bool = False, force: bool = False) -> None:
        """Have a waiting or failed task go on with another version of its function, by default the latest.

        Its journal is first replayed against that code, unless ``force`` is set. With ``dry_run`` nothing else is done.

        Raises:
            TaskError: the replay differs, or the task runs or has succeeded.
        """
        (moved,) = door.post("/move", {"ids": [self.id], "to": version, "dry_run": dry_run, "force": force})
        if moved.get("error"):
            raise errors.TaskError(errors.CONFLICT, message=f"task {self.id} is not moved: {moved['error']}")

    def send(self, event: str, value: Any = None, *, key: str | None = None) -> None:
        """Store an event for the task's ``wait_for``, which may come later. Raises ``TaskError`` if it has ended.

        A further event of this name with the same ``key`` is dropped, as long as the task is kept.
        """
        if key is not None and not (isinstance(key, str) and key):
            raise YRValueError(errors.INVALID, message=f"the key of an event is text, and not empty: {key!r:.60}")
        _idempotency.note_change()
        key = key or _idempotency.next_key("send", self.id, event, value)
        data, shown = values.dumps(value, f"event {event}", _MAX_EVENT), likeness.show(value)
        of_key = key and hashlib.sha256(ascii((event, key)).encode()).hexdigest()  # a home of 7e3a5e4 knows no keys

        def post(of_step: str | None) -> tuple[None, bool]:
            body = {"name": event, "value": data, "shown": shown, "key": key or ""}
            door.post(f"/{self.id}/events", {**body, "request": of_key or of_step or os.urandom(16).hex()})
            return None, True

        once("send", (self.id, event, value), post)

    async def send_async(self, event: str, value: Any = None, *, key: str | None = None) -> None:
        """``send`` for a coroutine."""
        await asyncio.to_thread(self.send, event, value, key=key)


def results(runs: Iterable[Run[R]], timeout: float | None = None) -> list[R]:
    """``Run.result`` of many, in their order and with few requests."""
    ids, ended = [run.id for run in runs], dict[str, Any]()
    if timeout is not None:  # in a task, whether they ended in time is a decision
        observed("result", (ids,), lambda: _collect(ids, ended, timeout))
    _collect(ids, ended, math.inf)
    return _values([ended[id] for id in ids])


def _collect(ids: list[str], ended: dict[str, Any], timeout: float) -> None:
    clock = attempt.host.now if door.local and attempt.host else time.monotonic
    deadline = clock() + timeout
    with door.blocking():
        for at in range(0, len(ids), AT_ONCE):
            while missing := [id for id in ids[at : at + AT_ONCE] if id not in ended]:
                news = _wait(missing, max(0.0, deadline - clock()))
                if not news and clock() >= deadline:
                    text = f"task {missing[0]} has not ended within {timeout} s; see `yr why {missing[0]}`"
                    raise GetTimeoutError(4005, message=text)
                ended.update((now["id"], now) for now in news)


def _wait(ids: list[str], left: float) -> Any:
    if door.local:
        return door.post("/wait", {"ids": ids, "seconds": left})
    try:
        return door.post("/wait", {"ids": ids, "seconds": min(left, _LONGEST)}, min(left + _SLACK, door.PATIENCE))
    except door.Away:
        if left + _SLACK > door.PATIENCE:
            raise
        return []


def _values(ended: list[dict[str, Any]]) -> list[Any]:
    try:
        return list(map(_value, ended))
    except errors.TaskError as e:
        vars(e)["_yr_children"] = [one["id"] for one in ended if one["state"] != "succeeded"]  # for a parent's retry
        raise


def _value(ended: dict[str, Any]) -> Any:
    state = ended["state"]
    if state == "succeeded":
        return values.loads(ended["output"])
    text = f"task {ended['id']} {state.replace('_', ' ')}"
    raise errors.of_state(state, f"{text}: {ended['error']}" if "error" in ended else text)


def search(text: str = "", *, project: str = "", name: str = "", state: str = "", parent: str = "") -> Iterator[Status]:
    """Go through tasks, the newest first: all, or those that match and have ``text`` in their key or last error."""
    query = {"search": text, "project": project, "name": name, "state": state, "parent": parent}
    while True:
        page = door.get("", **query)
        yield from map(_status, page["items"])
        if "next" not in page:
            return
        query["from"] = page["next"]
