"""Runs attempts with the code of real workers, but on the simulated clock."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import math
import threading
from typing import TYPE_CHECKING, Any, Callable, NoReturn

from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.data.journal import STEP, Record
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.steps import attempt as attempts, branches, sequencer as sequencers
from yr._workloads.tasks.steps.attempt import RunningAttempt, Worker
from yr._workloads.tasks.steps.calls import Steps
from yr._workloads.tasks.steps.sequencer import Sequencer
from yr._workloads.tasks.worker import execution

from ._controller import Controller, Invocation
from ._scheduler import Activity, Scheduler

if TYPE_CHECKING:
    import selectors

_CRASHED: Update = {"outcome": "lost", "error": "its worker has crashed"}
_TICK = 1e-6  # seconds: the least by which the clock moves
_THREAD_WAIT = 0.0005  # real seconds for which a loop waits for its threads
_SOCKET_WAIT = 0.05  # real seconds for which a loop waits for a step's connections

# Set in the context of an actor's method that an attempt has called.
on_behalf_of: contextvars.ContextVar[Execution | None] = contextvars.ContextVar("yr_testing", default=None)


class Execution(Activity):
    """An attempt, from its beginning or waking until it sleeps or ends."""

    def __init__(self, task: Invocation, attempt: RunningAttempt) -> None:
        super().__init__()
        self.task, self.attempt = task, attempt
        self.queued: list[Update] = []
        self.crashed = False
        self._seen_stop = attempt.stop

    def stop(self, why: str) -> None:
        """Tell the attempt to stop, when one of its threads next blocks."""
        self.attempt.stop = self.attempt.stop or why

    def crash(self) -> None:
        """Let nothing more of the attempt be stored, and no further step of it run."""
        self.crashed, self.attempt.final_update = True, _CRASHED

    def is_interrupted(self) -> bool:
        """Return whether a blocked thread must wake up for a crash or a request to stop."""
        return self.crashed or self._seen_stop != self.attempt.stop

    def take_stop_error(self) -> errors.TaskError | None:
        """Return the exception that a signal would raise in a worker's main thread now."""
        if self._seen_stop == self.attempt.stop or threading.current_thread() is not self.thread:
            self._seen_stop = self.attempt.stop
            return None
        self._seen_stop = self.attempt.stop
        return execution.interrupt(self.attempt)


class _Stored:
    """Refers to an undo function by index, so that pickling does not copy the test's closure."""

    def __init__(self, index: int) -> None:
        self.index = index

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        worker = attempts.host
        assert isinstance(worker, SimulatedWorker)
        return worker.substitute(worker.declared(self))(*args, **kwargs)


class SimulatedWorker(Worker):
    """The one worker of a simulator. It runs any number of attempts."""

    controller: Controller

    def __init__(self, scheduler: Scheduler, replay: bool) -> None:
        self.function, self.runner, self.lock = {"project": "default"}, None, threading.Lock()
        self.replays_every_wait = replay
        self.replacements: dict[Any, Callable[..., Any]] = {}
        self.undo_functions: list[Callable[..., Any]] = []
        # Gets each record that ends a step or a wait, and whether that is stored yet. Says whether the worker crashes.
        self.crashes: Callable[[Execution, Record, bool], bool] | None = None
        self._scheduler = scheduler
        self._executions: dict[RunningAttempt, Execution] = {}

    @property
    def attempt(self) -> RunningAttempt | None:  # type: ignore[override]
        """The attempt of the calling code."""
        return branches.attempt_of_context()

    def current(self) -> Execution | None:
        """The execution that the calling thread belongs to; ``None`` in the test's thread."""
        return self._executions.get(self.attempt) if self.attempt else on_behalf_of.get()

    def execute(self, task: Invocation, work: Any) -> None:
        """Begin an attempt."""
        task.execution = running = Execution(task, RunningAttempt(work, self))
        self._executions[running.attempt] = running
        if timeout := task.origin.policy["timeout"]:
            self._scheduler.at(self.now() + timeout, functools.partial(running.stop, "timed_out"))
        self._scheduler.spawn(running, functools.partial(self._run, running))

    def _run(self, running: Execution) -> None:
        attempt, origin, value, error = running.attempt, running.task.origin, None, None
        assert origin.function
        execution.enter(attempt, origin.nested_steps_in_edition(), accepts_warnings=True)  # or it would be strict
        try:
            value = execution.call(attempt, origin.function)
        except BaseException as e:
            error = e
        update = execution.conclude(attempt, value, error, origin.no_retry)
        with self._scheduler.lock:
            self._store(running, [])
            self.controller.finish(running.task, dict(_CRASHED if running.crashed else update), attempt.stop)
            running.crashed = True  # for threads that it has left behind
            del self._executions[attempt]

    def _store(self, running: Execution, updates: list[Update]) -> None:
        with self._scheduler.lock:
            updates, running.queued = [*running.queued, *updates, {"output": running.attempt.progress}], []
            running.attempt.progress = b""
            for one in () if running.crashed else updates:
                self.controller.apply_update(running.task, dict(one))

    def crash_all(self) -> None:
        """End every attempt that runs."""
        for running in list(self._executions.values()):
            running.crash()

    def wait(self, done: Callable[[], bool], seconds: float) -> None:
        """Return when a condition holds or the time is over. In the test's thread, run the simulation until then."""
        deadline = self.now() + (max(seconds, _TICK) if seconds else 0.0)
        if not (running := self.current()):
            if self.attempt:
                raise errors.Halt("the attempt of this thread has ended")
            self._scheduler.drive(done, deadline)
            return
        while seconds and not done() and self.now() < deadline:
            self._store(running, [])
            self._scheduler.block(running, lambda: done() or running.is_interrupted(), deadline)
            if running.crashed:
                raise errors.Halt("the worker has crashed")
            if error := running.take_stop_error():
                raise error

    # The methods of Worker.

    def save_updates(self, updates: list[Update]) -> None:
        """Store updates, unless the test wants a crash here."""
        if not (running := self.current()):
            raise errors.Halt("the attempt of this thread has ended")
        ended = [Record.unpack(one["described"]) for one in updates[-1:] if self.crashes and "described" in one]
        for stored in (False, True):
            if stored:
                self._store(running, updates)
            if not running.crashed and self.crashes and ended and self.crashes(running, ended[0], stored):
                running.crash()
        if running.crashed:
            raise errors.Halt("the worker has crashed")

    def enqueue(self, update: Update) -> None:
        """Queue an update."""
        if running := self.current():
            with self._scheduler.lock:
                running.queued.append(update)

    def abort(self, why: str) -> NoReturn:
        """Fail the attempt. A thread cannot be killed, so this one blocks for good."""
        running = self.current()
        assert running
        with self._scheduler.lock:
            self.controller.finish(running.task, {"outcome": "failed", "error": why, "final": True, "halted": True}, "")
        while True:
            self._scheduler.block(running, lambda: False, math.inf)

    def now(self) -> float:
        """The simulated time."""
        return self._scheduler.now

    def pause(self, seconds: float, until_update: bool = False) -> None:
        """Let simulated time pass."""
        changes, running = self.controller.changes, self.current()
        stop = running and running.attempt.stop
        self.wait(
            lambda: until_update and (self.controller.changes != changes or stop != (running and running.attempt.stop)),
            seconds,
        )

    def next_poll(self, last: float) -> float:
        """Never poll, because the scheduler wakes the waits."""
        return math.inf

    def is_worth_sleeping(self, seconds: float) -> bool:
        """Sleep at every wait or at none, whatever its length."""
        return self.replays_every_wait

    def substitute(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """The test's replacement, if it has one."""
        replacement = self.replacements.get(function) if self.replacements else None
        if not replacement or not inspect.iscoroutinefunction(function):
            return replacement or function

        async def awaited(*args: Any, **kwargs: Any) -> Any:
            value = replacement(*args, **kwargs)
            return await value if inspect.isawaitable(value) else value

        return awaited

    def storable(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """A reference to the function."""
        if function not in self.undo_functions:
            self.undo_functions.append(function)
        return _Stored(self.undo_functions.index(function))

    def declared(self, stored: Any) -> Any:
        return self.undo_functions[stored.index]

    def adopt(self, attempt: RunningAttempt) -> None:
        """Put an event loop on the simulated clock."""
        select = functools.partial(self._select, self._executions[attempt], sequencers.of(attempt))
        interpreter.simulate_time(asyncio.get_running_loop(), self.now, _TICK, select)

    def _select(
        self,
        running: Execution,
        sequencer: Sequencer,
        selector: selectors.BaseSelector,
        select: Callable[[float], list[Any]],
        timeout: float | None,
    ) -> list[Any]:
        attempt = running.attempt
        if (ready := select(0)) or timeout == 0:
            return ready
        threads, blocked = (
            len(branches.of(attempt).threads) + interpreter.anyio_jobs(sequencer.loop),
            self._scheduler.blocked_threads(running),
        )
        if threads > blocked or (sequencer.has_jobs() and not blocked) or _is_closing(attempt):
            return select(_THREAD_WAIT)
        if running.crashed:
            for task in asyncio.all_tasks(sequencer.loop):
                task.cancel()
            return []
        seconds, changes = math.inf if timeout is None else max(timeout, _TICK), self.controller.changes
        steps = attempt.find(Steps)
        if len(selector.get_map()) > 1 and steps and steps.running:  # one is the loop's own socket
            seconds = min(seconds, _SOCKET_WAIT)
            if ready := select(seconds):
                return ready

        def is_woken() -> bool:
            changed = self.controller.changes != changes or running.is_interrupted()
            return changed or self._scheduler.blocked_threads(running) <= blocked

        self._store(running, [])
        self._scheduler.block(running, is_woken, self.now() + seconds)
        running.take_stop_error()
        sequencer.poll()
        return []


def _is_closing(attempt: RunningAttempt) -> bool:
    """Return whether asyncio waits for the threads of its executor to end."""
    main = attempt.main
    return bool(main and main.done() and interpreter.is_closing(main.get_loop()))


def is_step(record: Record, function: Callable[..., Any] | None) -> bool:
    """Return whether a record is of a call of a step function, or without one of any step."""
    return record.kind == STEP and (function is None or record.function == function.__qualname__)
