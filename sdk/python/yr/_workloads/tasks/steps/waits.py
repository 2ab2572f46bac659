"""Waiting for a time, an event or other tasks. When nothing else of the attempt runs, it gives its worker up."""

from __future__ import annotations

import asyncio
import contextlib
import datetime
import math
import sys
import time
import zlib
from collections.abc import Iterable
from typing import Any, NamedTuple, NoReturn

from yr._base import edition as _edition, modules
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import client, errors, fingerprint, values
from yr._workloads.tasks.data.journal import WAIT, WAITING, Record
from yr._workloads.tasks.steps import attempt as attempts, branches, plain_steps, sequencer, stops, undo
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import POLL_INTERVAL, Call, running_call
from yr._workloads.tasks.steps.outputs import MAX_PER_REQUEST, Handle, Outputs, decode, poll
from yr.exception import YRTypeError, YRValueError

_MAX_SECONDS = 10 * 365 * 86400
_MAX_NAME = 1024
_MAX_INPUT = 1 << 20  # bytes of the arguments of restart
_SAME_DEADLINE = 1.0  # seconds by which two computations of one deadline may differ


class _Arrival(NamedTuple):
    """An event, or the end of tasks, that ends a wait before its deadline."""

    at: float  # seconds since 1970; 0: unknown
    source: int  # index among the wait's sources
    event: str = ""
    number: int = 0
    value: bytes = b""


class Wait:
    """A wait for a deadline. Subclasses also wait for events and other tasks. A coroutine awaits it."""

    suspends = True

    def __init__(self, branch: Branch, function: str, given: Any, shown: str, seconds: float) -> None:
        self.call = Call(branch, function, given, shown, keyed=True, kind=WAIT)
        self.steps, self.host = self.call.steps, self.call.steps.host
        self.call.record.until = self.host.now() + seconds if seconds < math.inf else 0.0
        self.stop_raised = False  # the wait has handled the request to stop
        self._seconds = seconds
        self._arrival: _Arrival | None = None
        self._polled_at, self._waited = -math.inf, False
        self._error: Exception | None = None  # of the last poll

    def poll(self) -> _Arrival | None:
        """Fetch the earliest arrival from the owner."""
        return None

    def conclude(self, arrival: _Arrival | None) -> Any:
        """Store the outcome of the wait."""
        return self.call.succeed(None)

    def finish(self, value: Any) -> Any:
        """Convert the stored value into the caller's result."""
        return value

    def describe(self, sleep: dict[str, Any]) -> None:
        """Add the events and tasks that end this wait to a sleep request."""

    def deadline(self) -> float:
        """Return the time at which the wait ends without an arrival."""
        return self.call.record.until or math.inf

    def refresh(self, since: float) -> None:
        """Poll, unless there is an arrival or a poll since ``since``. Arrivals after the deadline are ignored."""
        if self._arrival or self._polled_at >= since:
            return
        at_once, self._polled_at = self.call.is_new and not self._waited, self.host.now()
        try:
            arrival = self.poll()
        except Exception as e:
            self._error, arrival = e, _Arrival(0.0, 0)
        if arrival and at_once:  # it was already there, whatever the owner's clock says
            arrival = arrival._replace(at=min(arrival.at, self.deadline()))
        self._arrival = arrival if arrival and arrival.at <= self.deadline() else None
        self._waited = True

    def forget_if_taken_by(self, other: Wait) -> None:
        """Drop this wait's arrival if another wait consumes the same event."""
        if self._arrival and other._arrival and self._arrival.event and self._arrival.event == other._arrival.event:
            self._arrival, self._polled_at = None, -math.inf

    def ends_at(self) -> float:
        """Return the time of the arrival, or else the deadline."""
        return self._arrival.at if self._arrival else self.deadline()

    def is_over(self) -> bool:
        """Return whether ``conclude`` may follow."""
        return self._arrival is not None or self.deadline() <= self._polled_at

    def outcome(self) -> Any:
        """Wait, or return what a coroutine awaits."""
        if interpreter.running_loop():
            self.steps.awaitable[self.call] = self._await()
            return self.steps.awaitable[self.call]
        self.call.decide()
        interval = POLL_INTERVAL
        while not self.call.replayed:
            is_root = self.call.branch.path == "" and not self.call.branch.call
            if self.host.replays_every_wait and self.call.is_new and is_root and self.suspend([self]):
                raise errors.Halt("the task has gone to sleep")
            self.refresh(math.inf)
            if self.is_over():
                if self._reserve():
                    break
                continue
            self._note_waiting()
            if is_root and self.suspend([self]):
                raise errors.Halt("the task has gone to sleep")
            with client.blocking():
                self.host.pause(max(0.0, min(interval, self.deadline() - self.host.now())), until_update=True)
            interval = self.host.next_poll(interval)
            stops.check(self.call.branch)
            self.call.check_try()
        return self._result()

    async def _await(self) -> Any:
        call, order = self.call, sequencer.of(self.call.attempt)
        del self.steps.awaitable[self.call]
        call.branch = branches.current() or call.branch
        call.record.branch = call.branch.path_in(call.outer)
        await order.enter(call)
        while not call.replayed:
            self._note_waiting()
            try:
                await order.wait(self)
            except asyncio.CancelledError as e:
                order.cancel(call, e)
                raise
            if call.attempt.stop and not self.stop_raised:
                self.stop_raised = True
                stops.check(call.branch)
            else:
                break
        async with order.saving():
            return self._result()

    def _reserve(self) -> bool:
        """Reserve the event that has arrived. Return ``False`` if another thread consumed it first."""
        if not (arrival := self._arrival) or not arrival.event:
            return True
        with self.steps.lock:
            taken = self.steps.journal.taken_events(arrival.event)
            if arrival.number in taken:
                self._arrival = None
            taken.add(arrival.number)
        return self._arrival is not None

    def _note_waiting(self) -> None:
        record = self.call.record
        if not record.outcome or record.aside:
            record.outcome = WAITING
            with self.steps.lock:
                self.steps.journal.restore(record)
            self.steps.enqueue(record)

    def _result(self) -> Any:
        if self._error:
            raise self._error
        return self.finish(self.call.replay() if self.call.replayed else self.conclude(self._arrival))

    def suspend(self, waits: list[Wait]) -> bool:
        """Put the attempt to sleep if it is idle and all its ``waits`` are long enough. Return whether it sleeps."""
        steps, attempt = self.steps, self.steps.attempt
        left = min(wait.deadline() for wait in waits) - self.host.now()
        waiting_steps = {step for wait in waits for step in wait.call.outer_steps() if step.runs and step.may_sleep}
        busy = steps.running > len(waiting_steps) or attempt.stop or branches.has_threads(attempt)
        if busy or not self.host.is_worth_sleeping(left) or not all(wait.suspends for wait in waits):
            return False
        sleep: dict[str, Any] = {"seconds": max(left, 1e-6) if left < math.inf else 0, "events": [], "tasks": []}
        for wait in waits:
            wait._note_waiting()
            wait.describe(sleep)
        steps.attempt.end({"sleep": sleep})
        return True

    def _take(self, arrival: _Arrival) -> Any:
        """Return the value of an event. Storing this wait's record removes the event from the pending ones."""
        value = values.loads(arrival.value)
        self.call.record.event, self.call.record.number = arrival.event, arrival.number
        self.steps.journal.taken_events(arrival.event).add(arrival.number)
        return value

    def _time_out(self, what: str) -> NoReturn:
        error = errors.NoEvent(errors.NO_EVENT, message=f"{what} has not come within {self._seconds:g} s")
        self.call.fail(error)
        raise error


class _Sleep(Wait):
    """Sleeps have no arguments that tell them apart, so each is known by the place in the code that calls it."""

    def __init__(self, branch: Branch, seconds: float) -> None:
        super().__init__(branch, "sleep", None, f"sleep({seconds:g})", seconds)
        self.call.record.site, self.call.record.seconds = _call_site(), seconds
        self.call.find_own, self.call.may_change_branch = self._find, False

    def _find(self, call: Record) -> Record | None:
        attempt, same_site = self.steps.attempt, None
        other_code = attempt.work.get("moved") or self.steps.dry_run
        for record in self.steps.journal.candidates(call):
            if record.site in ("", call.site):
                same_site = record
                break
            if other_code and self._is_as_long(call, record):
                return record
        if same_site and not self._is_as_long(call, same_site):
            text = (
                f"it called {same_site.call} before, and now {call.call} in the same place, which keeps the first end"
            )
            self.steps.report_path(text)
        return same_site

    def _is_as_long(self, call: Record, record: Record) -> bool:
        same_deadline = abs(call.until - max(record.until, self.host.now())) < _SAME_DEADLINE
        return call.call == record.call or (same_deadline and call.seconds < (record.seconds or math.inf))


def _call_site() -> str:
    """A digest of the user's frames, with lines counted from the top of each function."""
    frame: Any = sys._getframe(1)
    places = []
    outermost = ("asyncio.events", "yr._tasks.execution", "yr._workloads.tasks.worker.execution")
    while frame and frame.f_globals.get("__name__") not in outermost:
        if modules.is_own(frame.f_code.co_filename):
            places.append((frame.f_code.co_name, frame.f_lineno - frame.f_code.co_firstlineno))
        frame = frame.f_back
    return f"{zlib.crc32(ascii(places).encode()):x}"


class _EventSource:
    """The next event of a name."""

    def __init__(self, wait: Wait, name: str) -> None:
        self._id, self._name, self._number = wait.steps.attempt.id, name, 0
        self._taken = wait.steps.journal.taken_events(name)

    def next_number(self) -> int:
        while self._number in self._taken:
            self._number += 1
        return self._number

    def poll(self, index: int) -> _Arrival | None:
        while True:
            self.next_number()
            found = self._fetch()
            self._number = found["number"]
            if self._number not in self._taken:
                break
        if not found["sent"]:
            return None
        return _Arrival(found["at"] / 1e6, index, self._name, self._number, found["value"] or b"")

    def _fetch(self) -> Any:
        with contextlib.suppress(errors.NotFound):
            return client.get(f"/{self._id}/next-event", name=self._name, number=self._number)
        found = client.get(f"/{self._id}/events", name=self._name, number=self._number)  # a master of 0.1.0
        return {"number": self._number, "sent": bool(found), "at": 0, "value": found[0] if found else b""}

    def describe(self, sleep: dict[str, Any]) -> None:
        sleep["events"].append({"name": self._name, "number": self.next_number()})


class _TaskSource:
    """The end of every task in a list."""

    def __init__(self, runs: list[Handle]) -> None:
        self._missing, self._ended = [run.id for run in runs], 0.0
        self._all = self._missing.copy()

    def poll(self, index: int) -> _Arrival | None:
        while self._missing:  # from the last, which is likely to end last
            last = self._missing[-MAX_PER_REQUEST:]
            ended = {one["id"]: one.get("ended", 0) for one in client.post("/wait", {"ids": last, "seconds": 0})}
            if not ended:
                return None
            self._missing[-MAX_PER_REQUEST:] = [one for one in last if one not in ended]
            self._ended = max(self._ended, max(ended.values()) / 1e6)
        return _Arrival(self._ended, index)

    def describe(self, sleep: dict[str, Any]) -> None:
        # The owner keeps the tasks that a sleep names beyond their retention, also those that have already ended.
        sleep["tasks"].append(self._all if len(self._all) <= MAX_PER_REQUEST else self._missing[-MAX_PER_REQUEST:])


class _SourceWait(Wait):
    sources: list[_EventSource | _TaskSource]

    def poll(self) -> _Arrival | None:
        return min(filter(None, (source.poll(index) for index, source in enumerate(self.sources))), default=None)

    def describe(self, sleep: dict[str, Any]) -> None:
        for source in self.sources:
            source.describe(sleep)

    def _results(self, runs: list[Handle]) -> Outputs:
        """Return the results. A failure is recorded, because the failed task may be retried later."""
        try:
            return Outputs([run.id for run in runs])
        except errors.TaskError as e:
            self.call.fail(e)
            raise


class _Event(_SourceWait):
    def __init__(self, branch: Branch, name: str, seconds: float) -> None:
        super().__init__(branch, "wait_for", name, fingerprint.show_call("wait_for", (name,), {}), seconds)
        self._name, self._source = name, _EventSource(self, name)
        self.sources = [self._source]

    def _note_waiting(self) -> None:
        self.call.record.number = self._source.next_number()  # a worker of 0.1.0 waits for this one
        super()._note_waiting()

    def finish(self, value: Any) -> Any:
        self.call.record.event = self._name  # which a record of 0.1.0 lacks
        return value

    def conclude(self, arrival: _Arrival | None) -> Any:
        if not arrival:
            self._time_out(f"event {self._name!r}")
        return self.call.succeed(self._take(arrival), arrival.value)


class _Join(_SourceWait):
    def __init__(self, branch: Branch, runs: list[Handle], function: str = "join") -> None:
        super().__init__(
            branch, function, [run.id for run in runs], fingerprint.show_call(function, (runs,), {}), math.inf
        )
        self._runs, self.sources = runs, [_TaskSource(runs)]

    def conclude(self, arrival: _Arrival | None) -> Any:
        return self.call.succeed(self._results(self._runs))

    def finish(self, value: Any) -> Any:
        return decode([run.id for run in self._runs], value)


class _First(_SourceWait):
    def __init__(self, branch: Branch, things: tuple[str | Handle, ...], seconds: float) -> None:
        given = [one if isinstance(one, str) else (one.id,) for one in things]
        super().__init__(branch, "first", given, fingerprint.show_call("first", things, {}), seconds)
        self._things = things
        self.sources = [_EventSource(self, one) if isinstance(one, str) else _TaskSource([one]) for one in things]

    def conclude(self, arrival: _Arrival | None) -> Any:
        if not arrival:
            self._time_out(f"any of {fingerprint.show(self._things)}")
        winner = self._things[arrival.source]
        value = self._take(arrival) if isinstance(winner, str) else decode([winner.id], self._results([winner]))[0]
        return self.call.succeed((arrival.source, value))

    def finish(self, value: Any) -> Any:
        return self._things[value[0]], value[1]


async def result_of(branch: Branch, run: Handle) -> Any:
    """``await run`` in a task. Like ``result``, it keeps the worker."""
    wait = _Join(branch, [run], "await")
    wait.suspends, wait.call.record.read = False, True
    journal = wait.steps.journal
    with wait.steps.lock:  # 0.1.0 has not recorded this wait
        unrecorded = not journal.find_in_branch(wait.call.record) and not all(
            record.began for record in journal.history
        )
    if unrecorded:
        return await poll(run.id)
    with client.blocking():
        return (await wait.outcome())[0]


def _seconds(given: float | datetime.timedelta | None) -> float:
    if given is None:
        return math.inf
    seconds = given.total_seconds() if isinstance(given, datetime.timedelta) else given
    if not seconds <= _MAX_SECONDS:
        raise YRValueError(errors.INVALID, message=f"cannot wait for {given!r}; give seconds, up to ten years")
    return max(0.0, seconds)


def _check_event(event: str) -> None:
    if not (isinstance(event, str) and 0 < len(event) <= _MAX_NAME and event.isprintable()):
        raise YRValueError(errors.INVALID, message=f"event {event!r:.80}: give 1 to {_MAX_NAME} printable characters")


def _task_branch(to: str) -> Branch:
    if not (branch := branches.recording()):
        exception = "unless the task has nested_steps=True and the step is no transaction"
        if (outer := running_call()) and (rule := plain_steps.old_rule(outer)):
            _edition.report(rule)
            exception += f". {_edition.advice(rule)}"
        raise YRValueError(errors.INVALID, message=f"only a task can {to}, and not inside of a step, {exception}")
    return branch


def sleep(seconds: float | datetime.timedelta) -> Any:
    """Wait without a worker. Afterwards the task runs from its top again, with its steps replayed.

    Await it in a coroutine. Outside of a task, and inside of a step without ``nested_steps``, it is a plain sleep.
    """
    if seconds is None:
        raise YRTypeError(errors.INVALID, message="sleep needs seconds or a timedelta")
    seconds = _seconds(seconds)
    if branch := branches.recording():
        return _Sleep(branch, seconds).outcome()
    if interpreter.running_loop():
        return asyncio.sleep(seconds)
    return attempts.host.pause(seconds) if attempts.host else time.sleep(seconds)


def wait_for(event: str, timeout: float | datetime.timedelta | None = None) -> Any:
    """Return the value of the next event of this name that ``Run.send`` has sent, or sends. It waits as ``sleep`` does.

    Raises:
        NoEvent: none has come within ``timeout``.
    """
    _check_event(event)
    return _Event(_task_branch("wait for an event"), event, _seconds(timeout)).outcome()


def join(runs: Iterable[Handle]) -> Any:
    """Return the list of ``results``. It waits as ``sleep`` does."""
    runs = list(runs)
    if branch := branches.recording():
        return _Join(branch, runs).outcome()
    ids = [run.id for run in runs]
    return asyncio.to_thread(decode, ids, None) if interpreter.running_loop() else decode(ids, None)


def first(*things: str | Handle, timeout: float | datetime.timedelta | None = None) -> Any:
    """Wait for the first of several events and runs. It waits as ``sleep`` does.

    Return the name or the run that came first, and its value or result. The other events stay pending, and the other
    runs go on.

    Raises:
        NoEvent: nothing has come within ``timeout``.
        Failed, Cancelled, TimedOut: the first run has ended so.
    """
    if not things:
        raise YRValueError(errors.INVALID, message="first() needs the names of events, or runs")
    for one in things:
        if not isinstance(one, Handle):
            _check_event(one)
    return _First(_task_branch("call first()"), things, _seconds(timeout)).outcome()


def restart(*args: Any, **kwargs: Any) -> NoReturn:
    """End this run of the task's function, and call it again with these arguments and an empty journal.

    The task keeps its ID, its pending events and, without ``upgrade_on_restart``, its version.
    Steps taken so far can no longer be undone.
    """
    if not (branch := branches.outside_steps()):
        raise YRValueError(errors.INVALID, message="only a task can restart, and not inside of a step")
    call = Call(branch, "restart", None, "restart()", kind=WAIT)
    attempt, steps = call.attempt, call.steps
    given, what = attempt.work["input"], "the input of restart"
    if given and not values.is_pickle(given):
        data = values.as_json([args, kwargs], what, _MAX_INPUT)
    else:
        data = values.dumps((args, kwargs), what, _MAX_INPUT)
    call.admit()
    steps.check_path("restarts", None)
    call.go_live()
    undo.report_interrupted(attempt)
    for record in steps.journal.stored:  # a master or a worker of 0.1.0 has left these events pending
        if record.event:
            steps.enqueue(record)
    raise steps.attempt.end({"restart": {"input": data, "call": fingerprint.show_arguments(args, kwargs)}})
