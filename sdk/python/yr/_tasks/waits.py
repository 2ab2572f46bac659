"""Waiting for a time, an event or other tasks. When nothing else of the attempt runs, it gives its worker up."""

from __future__ import annotations

import asyncio
import datetime
import math
import time
from collections.abc import Iterable
from typing import Any

from yr.exception import YRValueError

from . import branches, door, errors, likeness, stops, values
from .branches import Branch
from .journal import WAITING
from .run import AT_ONCE, Run, results
from .steps import PAUSE, Call, branch_for_step

_SHORT = 0.1  # seconds that are not worth giving a worker up for
_SELDOM = 0.25  # seconds between the looks of a wait that keeps its worker
_LONGEST = 10 * 365 * 86400
_MAX_NAME = 1024
_JOINS = ("_wait", "_wait_for_one", "__aexit__", "_aexit")  # where asyncio waits for its own tasks


class Wait:
    """One for a time. In a coroutine it is awaited."""

    def __init__(self, branch: Branch, function: str, given: Any, shown: str, seconds: float) -> None:
        self.call = Call(branch, function, given, shown, keyed=True)
        self.call.record.until = time.time() + seconds if seconds < math.inf else 0.0
        self.steps = self.call.steps

    def look(self) -> bool:
        """Say whether it is over. Then ``conclude`` follows."""
        return self.left() <= 0

    def conclude(self) -> Any:
        """Store how it came out."""
        return self.call.succeed(None)

    def finish(self, value: Any) -> Any:
        """Make the result of what is stored."""
        return value

    def describe(self, sleep: dict[str, Any]) -> None:
        """Add what would end it, besides its time."""

    def left(self) -> float:
        """Seconds until its time."""
        return self.call.record.until - time.time() if self.call.record.until else math.inf

    def outcome(self) -> Any:
        """Wait, or return what a coroutine awaits."""
        if branches.running_loop():
            self.steps.awaitable[self] = self._await()
            return self.steps.awaitable[self]
        self.call.decide()
        for pause in self._pauses():
            if self.call.branch.path == "" and self._is_alone([self]):
                raise stops.Halt("the task has gone to sleep")
            with door.blocking():
                time.sleep(pause)
        return self._result()

    async def _await(self) -> Any:
        waits, task, loop = self.steps.waits, asyncio.current_task(), asyncio.get_running_loop()
        del self.steps.awaitable[self]
        self.call.branch = branches.current() or self.call.branch
        self.call.record.branch = self.call.branch.path
        while self.call.undecided():
            await asyncio.sleep(PAUSE)
        waits[task] = self
        try:
            for pause in self._pauses():
                if _all_wait(loop, waits) and self._is_alone(list(waits.values())):
                    for other in asyncio.all_tasks():
                        other.cancel()
                    raise asyncio.CancelledError
                rung = loop.create_future()
                timer = loop.call_later(pause, _ring, rung)
                try:
                    await rung
                finally:
                    timer.cancel()
        finally:
            del waits[task]
        return self._result()

    def _pauses(self) -> Iterable[float]:
        record, pause = self.call.record, PAUSE
        while not self.call.replayed and not self.look():
            if not record.outcome:
                record.outcome = WAITING
                self.steps.note(record)
            yield max(0.0, min(pause, self.left()))
            pause = min(2 * pause, _SELDOM)
            stops.check(self.call.branch)

    def _result(self) -> Any:
        return self.finish(self.call.replay() if self.call.replayed else self.conclude())

    def _is_alone(self, waits: list[Wait]) -> bool:
        """Say whether the attempt goes to sleep, given all its waits."""
        steps, left = self.steps, min(wait.left() for wait in waits)
        if left < _SHORT or steps.running or steps.attempt._stop or branches.has_threads(steps.attempt):
            return False
        steps.sleep = {"seconds": left if left < math.inf else 0, "events": [], "tasks": []}
        for wait in waits:
            wait.describe(steps.sleep)
        return True


def _ring(rung: asyncio.Future[None]) -> None:
    if not rung.done():
        rung.set_result(None)


def _all_wait(loop: Any, waits: dict[Any, Wait]) -> bool:
    """Say whether nothing can happen in a loop until one of the waits ends. In doubt something can."""
    timers = getattr(loop, "_scheduled", None)
    return (
        timers is not None
        and all(task in waits or _joins(task) for task in asyncio.all_tasks(loop))
        and all(timer.cancelled() or timer._callback is _ring for timer in timers)
    )


def _joins(task: Any) -> bool:
    awaited = getattr(task, "_fut_waiter", None)
    if awaited is None or awaited.done():
        return False
    if isinstance(awaited, asyncio.Task):
        return True
    if (members := getattr(awaited, "_children", None)) is not None:  # gather
        return not all(member.done() for member in members) and all(isinstance(m, asyncio.Task) for m in members)
    inner = task.get_coro()
    while hasattr(getattr(inner, "cr_await", None), "cr_code"):
        inner = inner.cr_await
    frame = getattr(inner, "cr_frame", None)
    return bool(frame and frame.f_code.co_name in _JOINS and frame.f_globals["__name__"].startswith("asyncio."))


class _Event(Wait):
    def __init__(self, branch: Branch, name: str, seconds: float) -> None:
        super().__init__(branch, "wait_for", name, likeness.show_call("wait_for", (name,), {}), seconds)
        self._name, self._seconds = name, seconds
        self._found: list[bytes] = []

    def _event(self) -> dict[str, Any]:
        return {"name": self._name, "number": self.call.record.number}

    def look(self) -> bool:
        over = super().look()
        self._found = door.get(f"/{self.steps.attempt.id}/events", **self._event())
        return over or bool(self._found)

    def conclude(self) -> Any:
        if self._found:
            return self.call.succeed(values.loads(self._found[0] or b""), self._found[0])
        error = errors.NoEvent(errors.NO_EVENT, message=f"event {self._name!r} has not come within {self._seconds:g} s")
        self.call.fail(error)
        raise error

    def describe(self, sleep: dict[str, Any]) -> None:
        sleep["events"].append(self._event())


class _Join(Wait):
    def __init__(self, branch: Branch, runs: list[Run[Any]]) -> None:
        self._runs, self._missing = runs, [run.id for run in runs]
        super().__init__(branch, "join", self._missing, likeness.show_call("join", (runs,), {}), math.inf)

    def look(self) -> bool:
        while self._missing:  # from the last, which is likely to end last
            last = self._missing[-AT_ONCE:]
            ended = {one["id"] for one in door.post("/wait", {"ids": last, "seconds": 0})}
            if not ended:
                return False
            self._missing[-AT_ONCE:] = [one for one in last if one not in ended]
        return True

    def finish(self, value: Any) -> Any:
        return results(self._runs)

    def describe(self, sleep: dict[str, Any]) -> None:
        sleep["tasks"].append(self._missing[-AT_ONCE:])


def _seconds(given: float | datetime.timedelta) -> float:
    seconds = given.total_seconds() if isinstance(given, datetime.timedelta) else given
    if not seconds <= _LONGEST:
        raise YRValueError(errors.INVALID, message=f"cannot wait for {given!r}; give seconds, up to ten years")
    return max(0.0, seconds)


def sleep(seconds: float | datetime.timedelta) -> Any:
    """Wait without a worker. Afterwards the task runs from its top again, with its steps replayed.

    Await it in a coroutine. Outside of a task, and inside of a step, it is a plain sleep.
    """
    seconds = _seconds(seconds)
    if branch := branch_for_step():
        return Wait(branch, "sleep", None, f"sleep({seconds:g})", seconds).outcome()
    return asyncio.sleep(seconds) if branches.running_loop() else time.sleep(seconds)


def wait_for(event: str, timeout: float | datetime.timedelta | None = None) -> Any:
    """Return the value of the next event of this name that ``Run.send`` has sent, or sends. It waits as ``sleep`` does.

    Raises:
        NoEvent: none has come within ``timeout``.
    """
    if not (isinstance(event, str) and 0 < len(event) <= _MAX_NAME and event.isprintable()):
        raise YRValueError(errors.INVALID, message=f"event {event!r:.80}: give 1 to {_MAX_NAME} printable characters")
    if not (branch := branch_for_step()):
        raise YRValueError(errors.INVALID, message="only a task can wait for an event, and not inside of a step")
    return _Event(branch, event, math.inf if timeout is None else _seconds(timeout)).outcome()


def join(runs: Iterable[Run[Any]]) -> Any:
    """Return the list of ``results``. It waits as ``sleep`` does."""
    runs = list(runs)
    if branch := branch_for_step():
        return _Join(branch, runs).outcome()
    return asyncio.to_thread(results, runs) if branches.running_loop() else results(runs)
