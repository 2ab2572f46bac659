"""Delivers decisions to an event loop one at a time, so that a replay can repeat their order.

A decision is the end of an async step, of a wait, of a timer or of a job in an executor. The next one is delivered only
when the task's own code has nothing left to run. That code is then a function of the order of decisions, which the
journal has.
"""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import functools
import math
import threading
import time
from collections.abc import Iterator
from types import FrameType
from typing import Any, Callable, Protocol

from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data.errors import Halt
from yr._workloads.tasks.data.fingerprint import Fingerprint
from yr._workloads.tasks.data.journal import CANCELLED, RACE, RUNNING, SUCCEEDED, Record
from yr._workloads.tasks.steps import branches, loops, nondeterminism
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import (
    DRY_RUN_PASSED,
    POLL_INTERVAL,
    QUIET_PERIOD,
    Call,
    Steps,
    running_call,
    steps_of,
)

Release = Callable[[], None]

_MAX_SPINS = 200  # iterations of a loop that is never idle, after which a decision is delivered anyway
# Seconds for which a replay waits for code outside of steps to reach the next recorded call: while a new call is held
# back, and otherwise.
_STALL_HOLDING, _STALL = 5.0, 30.0
_LONG_TIMER = 0.5  # seconds that a replay does not spend again
_MIN_TIMERS = 16  # tracked timers, below which the finished ones are not dropped


class Wait(Protocol):
    """What a sequencer needs of ``waits.Wait``."""

    call: Call
    stop_raised: bool

    def deadline(self) -> float: ...
    def ends_at(self) -> float: ...
    def is_over(self) -> bool: ...
    def refresh(self, since: float) -> None: ...
    def forget_if_taken_by(self, other: Any) -> None: ...
    def suspend(self, waits: list[Any]) -> bool: ...


def _by_loop(_: RunningAttempt) -> dict[Any, Sequencer]:
    return {}


def find(attempt: RunningAttempt, loop: Any) -> Sequencer | None:
    """Return an attempt's sequencer on a loop, if it has one."""
    return attempt.part(_by_loop).get(loop)


def of(attempt: RunningAttempt) -> Sequencer:
    """Return the sequencer of the running loop."""
    loop, known = asyncio.get_running_loop(), attempt.part(_by_loop)
    if loop not in known:
        known[loop] = Sequencer(attempt, loop)
        attempt.loops.add(loop)
        attempt.host.adopt(attempt)
    return known[loop]


def for_step(branch: Branch) -> Sequencer:
    """Like ``of``, but a nested step does not make the attempt adopt a loop that the step around it runs."""
    if not branch.in_step():
        return of(branch.attempt)
    loop = asyncio.get_running_loop()
    return find(branch.attempt, loop) or Sequencer(branch.attempt, loop)


def _sequencer_for(branch: Branch, loop: Any) -> Sequencer | None:
    """``None`` inside of a step, and for a loop that a library runs in a thread of its own."""
    attempt = branch.attempt
    ours = loop in attempt.loops or threading.get_ident() == attempt.thread
    if not ours or loop is not interpreter.running_loop() or branch.in_step():
        return None
    if not loops.is_tracked(attempt, loop):
        return None
    return of(attempt)


@interpreter.hook("loop.call_at")
def _call_at(
    branch: Branch, call_at: Any, loop: Any, when: float, callback: Any, *args: Any, context: Any = None
) -> Any:
    if isinstance(getattr(callback, "__self__", None), Sequencer):
        return call_at(loop, when, callback, *args, context=context)
    if branches.running_step.get() or not (sequencer := _sequencer_for(branch, loop)):
        schedule = functools.partial(call_at, loop, when, context=context)
        tracker = find(branch.attempt, loop)
        return tracker.track(schedule, functools.partial(callback, *args)) if tracker else schedule(callback, *args)
    timer = _Timer(sequencer, branch, when - loop.time(), functools.partial(callback, *args), context)
    timer.handle = sequencer.track(functools.partial(call_at, loop, when), timer)
    sequencer.add_timer(timer)
    return timer.handle


@interpreter.hook("loop.run_in_executor")
def _run_in_executor(branch: Branch, run: Any, loop: Any, executor: Any, func: Any, *args: Any) -> Any:
    running = run(loop, executor, func, *args)
    sequencer = _sequencer_for(branch, loop)
    if sequencer:
        return sequencer.add_job(branch, running)
    if sequencer := find(branch.attempt, loop):
        sequencer.jobs_of_steps.add(running)
        running.add_done_callback(sequencer.jobs_of_steps.discard)
    return running


def _race(branch: Branch, function: str, label: str, shown: str) -> Record:
    digests = Fingerprint(label.encode(), b"", [], (0, 0))
    return Record(function, digests, branch.path, True, kind=RACE, read=True, call=shown)


class _Timer:
    """A callback of ``loop.call_at``. The loop calls this object in its place."""

    handle: asyncio.TimerHandle

    def __init__(self, sequencer: Sequencer, branch: Branch, delay: float, callback: Any, context: Any) -> None:
        self._sequencer, self._callback, self._context = sequencer, callback, context or contextvars.copy_context()
        self.record = _race(branch, "timer", branch.label(callback.func, "timer "), f"timer({max(delay, 0):.3g})")
        self.at = branch.attempt.host.now() + delay
        self.branch, self.recorded, self.is_long = branch, False, delay >= _LONG_TIMER

    def __call__(self) -> None:
        if not self.recorded:
            self._sequencer.timer_is_due(self)

    def fire(self) -> None:
        if not self.handle.cancelled():
            self.handle.cancel()
            self._sequencer.loop.call_soon(self._callback, context=self._context)


class _Saving:
    """See ``Sequencer.saving``."""

    def __init__(self, sequencer: Sequencer) -> None:
        self._sequencer = sequencer

    async def __aenter__(self) -> None:
        self._sequencer.defers_saves = True

    async def __aexit__(self, *_: object) -> None:
        self._sequencer.defers_saves = False
        if self._sequencer.attempt.saving:
            await self._sequencer.saved()


class Sequencer:
    """Orders the decisions of one attempt on one loop. Only the loop's thread uses it."""

    def __init__(self, attempt: RunningAttempt, loop: asyncio.AbstractEventLoop) -> None:
        self.attempt, self.loop = attempt, loop
        self._branches = branches.of(attempt)
        # The loop that a step runs may already have timers.
        self._sees_loop = loops.is_tracked(attempt, loop) and not running_call()
        self._replays: dict[Record, Release] = {}  # outcomes that wait for their place in the history
        self._uncancelled: dict[Record, Release] = {}  # calls recorded as cancelled, until the replay cancels them
        self._held: dict[Call, Release] = {}  # new calls, until the history is over
        self._finished: dict[Any, Release] = collections.OrderedDict()  # new outcomes of steps
        self._waits: dict[Wait, Release] = {}
        self._due: collections.deque[_Timer] = collections.deque()
        self._done_jobs: collections.deque[tuple[Record, Release]] = collections.deque()
        self._running_jobs = self._recorded_jobs = 0  # recorded jobs are the running jobs that have a record
        self.jobs_of_steps: set[asyncio.Future[Any]] = set()  # running; their ends are no decisions
        self._parked: set[Any] = set()  # the asyncio tasks that wait here
        self._last_timer: Record | None = None  # set if the last decision was a timer
        self._woken, self._unwinding, self._spins, self._poll_interval = False, False, 0, POLL_INTERVAL
        self._alarm: asyncio.TimerHandle | None = None
        self._stale_before = 0.0  # waits last polled before this time are polled again
        self.defers_saves = False  # the running code is inside of ``saving``
        self._savers = 0  # asyncio tasks that wait for the disk
        self._skipped_tick = False  # the next decision waits for them
        self._timers: dict[Release, asyncio.TimerHandle] = {}  # not yet due; some are cancelled
        self._max_timers = _MIN_TIMERS
        self._callbacks_at_wake = 0
        self._own_context = contextvars.Context()
        if not loop.get_exception_handler():
            loop.set_exception_handler(_log_unless_halted)

    # Entry points for calls, timers and jobs.

    async def enter(self, call: Call) -> None:
        """Return when a call is to be made, or its recorded outcome is next."""
        if call.outer:  # the task observes only the outer step's end, so nested calls need no order
            call.decide()
            return
        call.admit()
        if not call.claim():
            if call.steps.journal.history or self.attempt.waking:
                await self._hold(call)
            if not call.record.name:
                call.settle()
        record = call.record
        if record.outcome == CANCELLED:
            await self._replay_cancellation(call)
            call.go_live()
        elif record.outcome == RUNNING:
            await self._hold(call)
            call.go_live()
        elif call.replayed:
            await self._replay(call)

    async def _hold(self, call: Call) -> None:
        try:
            await self._park(self._held, call)
        except asyncio.CancelledError as e:
            if not call.record.name:
                call.name()
                self.cancel(call, e)
            raise

    async def _replay(self, call: Call) -> None:
        record, steps = call.record, call.steps
        if record not in steps.journal.history:  # a retry has reached an optional record, perhaps out of order
            await self._park(self._finished, record)
            with steps.lock:
                steps.journal.stamp(record)
            steps.enqueue(record)
            return None
        while True:
            try:
                return await self._park(self._replays, record)
            except asyncio.CancelledError:
                if self._is_ending():
                    raise
                if not record.started:  # a step may have caught its cancellation, but no wait does
                    self._deliver(record)
                    steps.report_path(f"{record.call} ended before, and now it is cancelled")
                    raise

    async def _replay_cancellation(self, call: Call) -> None:
        """Raise when the task cancels the call again. Return if it does not."""
        record = call.record
        if record not in call.steps.journal.history:
            return
        try:
            await self._park(self._uncancelled, record)
        except asyncio.CancelledError as e:
            if record.started:
                await self._park_uncancellable(self._replays, record)
            self._deliver(record)
            self._link_to_timeout(call, e)
            raise

    async def finish(self, call: Call) -> asyncio.CancelledError | None:
        """Wait until the end of a step may be delivered. Return the cancellation that has come meanwhile."""
        call.leave_step()
        if call.outer and self._waits:
            self.wake()  # the attempt may now be able to sleep
        if call.outer or self._is_only_decision(call):
            return None
        return await self._park_uncancellable(self._finished, call)

    def _is_only_decision(self, call: Call) -> bool:
        """hot: return whether nothing can race with the end of a step, whose save then yields to the shared loop."""
        attempt, own = self.attempt, self._branches
        if self.loop is not attempt.host.shared_loop:
            return False
        is_alone = len(own.tasks) == 1 and attempt.main in own.tasks and not own.threads
        return is_alone and call.branch.is_sequential() and not (attempt.resumed or self._parked)

    def ends_task(self, call: Call, caller: FrameType) -> bool:
        """hot: return whether the task returns when a step does, and no code can act on the result before that."""
        if call.outer or not self._is_only_decision(call) or self.attempt.is_ending():
            return False
        main = self.attempt.main and self.attempt.main.get_coro()  # a task factory may have put any object there
        return interpreter.only_returns(caller, getattr(main, "cr_code", None))

    def cancel(self, call: Call, error: BaseException) -> None:
        """Record that the task has cancelled a call."""
        if not self._is_ending() or (call.record.undo and not call.record.unknown):
            call.end(CANCELLED)
            call.steps.enqueue(call.record)
            self._link_to_timeout(call, error)

    def _link_to_timeout(self, call: Call, error: BaseException) -> None:
        """Make a retry repeat the call and its timer, if this cancellation becomes a timeout that fails the attempt."""
        if self._last_timer and not call.outer:
            call.steps.raised += [(error, call.record), (error, self._last_timer)]

    async def wait(self, wait: Wait) -> None:
        """Return when the end of a wait is the next decision, or when the attempt must stop."""
        self._poll_interval = POLL_INTERVAL
        await self._park(self._waits, wait)

    def saving(self) -> _Saving:
        """Return an ``async with`` block whose saves do not block other attempts. The block itself must not await.

        Its end waits for the disk. No other decision is delivered meanwhile, so a replay has the same order.
        """
        return _Saving(self)

    @contextlib.contextmanager
    def deferring_saves(self) -> Iterator[None]:
        """Like ``saving``, for a caller that awaits ``saved`` itself."""
        self.defers_saves = True
        try:
            yield
        finally:
            self.defers_saves = False

    async def saved(self) -> None:
        """Wait until the saves of ``saving`` are on disk."""
        saved = self.attempt.saving
        if not saved or saved.get_loop() is not self.loop:
            return
        self._savers += 1
        try:
            await saved
        finally:
            self._savers -= 1
            if self.attempt.saving is saved:
                self.attempt.saving = None
            if self._skipped_tick:
                self.wake()

    def track(self, schedule: Callable[..., asyncio.TimerHandle], callback: Release) -> asyncio.TimerHandle:
        """Schedule a timer, and note it as this attempt's until it is due. The loop also has the timers of others."""
        if len(self._timers) >= self._max_timers:
            self._max_timers = max(_MIN_TIMERS, 2 * len(self._scheduled_timers()))
        self._timers[callback] = schedule(self._run_timer, callback)
        return self._timers[callback]

    def _run_timer(self, callback: Release) -> None:
        self._timers.pop(callback, None)
        callback()

    def _scheduled_timers(self) -> dict[Release, asyncio.TimerHandle]:
        self._timers = {timer: handle for timer, handle in self._timers.items() if not handle.cancelled()}
        return self._timers

    def close(self) -> None:
        """Cancel the timers that the ended attempt set outside of steps. Clients get their timers and jobs."""
        for timer in (*self._timers, *self._due):
            if isinstance(timer, _Timer) and not timer.branch.detached:
                timer.handle.cancel()
            elif isinstance(timer, _Timer):
                timer.recorded = False
        self._release_races()
        if self._alarm:
            self._alarm.cancel()

    def add_timer(self, timer: _Timer) -> None:
        """If a timer has a record, schedule it for its position in the history."""
        if record := self._claim(timer.record):
            timer.recorded = True
            self._replays[record] = timer.fire
            self.wake()

    def timer_is_due(self, timer: _Timer) -> None:
        """Queue a timer."""
        if self._is_recording():
            self._due.append(timer)
            self.wake()
        else:
            timer.fire()

    def add_job(self, branch: Branch, running: asyncio.Future[Any]) -> asyncio.Future[Any]:
        """Return a future that ends as ``running`` does, but as a decision."""
        label = branch.label(None, "job ")
        delivered, new = loops.Future(branch, label), _race(branch, "thread", label, "thread()")
        record = self._claim(new)
        release = functools.partial(_copy, running, delivered)
        self._running_jobs += 1
        self._recorded_jobs += bool(record)

        def ended(_: Any) -> None:
            self._running_jobs -= 1
            self._recorded_jobs -= bool(record)
            if running.cancelled() or not self._is_recording():
                release()
            elif record:
                self._replays[record] = release
            else:
                self._done_jobs.append((new, release))
            self.wake()

        running.add_done_callback(ended)
        delivered.add_done_callback(lambda _: running.cancel())
        return delivered

    def _claim(self, race: Record) -> Record | None:
        if not self.attempt.resumed:
            return None
        steps = steps_of(self.attempt)
        with steps.lock:
            found = steps.journal.find_in_branch(race)
            return steps.journal.claim(found) if found and found in steps.journal.history else None

    async def _park(self, table: dict[Any, Release], key: Any) -> None:
        released, task = self.loop.create_future(), asyncio.current_task()
        table[key] = functools.partial(_resolve, released)
        self._parked.add(task)
        self.wake()
        nondeterminism.watch(self.attempt)
        try:
            await released
        finally:
            table.pop(key, None)
            self._parked.discard(task)
            self.wake()

    async def _park_uncancellable(self, table: dict[Any, Release], key: Any) -> asyncio.CancelledError | None:
        cancelled = None
        while not self._is_ending():
            try:
                await self._park(table, key)
                break
            except asyncio.CancelledError as e:
                cancelled = e
        return cancelled

    def _is_recording(self) -> bool:
        return not self._is_ending() and steps_of(self.attempt).records_races()

    def _is_ending(self) -> bool:
        """Return whether cancellations come from the end of the attempt, and are no decisions of the task."""
        return self.attempt.is_ending() or (self.attempt.main is not None and self.attempt.main.done())

    # Choosing the next decision.

    def wake(self) -> None:
        """Schedule the next decision for when the loop has run its ready callbacks."""
        if not self._woken and not self.loop.is_closed():
            self._woken, self._callbacks_at_wake = True, self._branches.callbacks
            self.loop.call_soon(self._tick, context=self._own_context)

    def poll(self) -> None:
        """Like ``wake``, and also poll for events and for the ends of other tasks."""
        self._stale_before = math.inf
        self.wake()

    def has_jobs(self) -> bool:
        """Return whether the loop waits for a job in an executor."""
        return bool(self._running_jobs or self.jobs_of_steps)

    def _tick(self) -> None:
        self._woken = False
        if not (steps := self.attempt.find(Steps)) or self.attempt.finished:
            return
        self._skipped_tick = self._savers > 0
        if self._skipped_tick:
            return
        if self._spins < _MAX_SPINS and self._is_busy():
            self._spins += 1
            self.wake()
            return
        self._spins = 0
        if self._alarm:
            self._alarm.cancel()
        with branches.within(self._branches.root):
            nondeterminism.stop_watching(self.attempt)
            if self._unwind():
                return
            try:
                if self._replay_next(steps) if steps.journal.history else self._decide_next(steps):
                    self.wake()
            except Exception as error:
                self.attempt.fail(f"yr could not continue the attempt: {error!r}")
                self._unwind()  # or the task would wait forever for the decision
                raise  # the loop logs the traceback
            nondeterminism.watch(self.attempt)

    def _is_busy(self) -> bool:
        """Return whether task code outside of steps is ready to run; true if that is unknown."""
        if not self._sees_loop:
            return self._spins < _MAX_SPINS // 10
        return self._branches.callbacks != self._callbacks_at_wake  # the callbacks from before ``wake`` have run

    def _unwind(self) -> bool:
        """Cancel all asyncio tasks if the attempt is to sleep, or has a fault. Return whether that is so."""
        if not (self.attempt.final_update or self.attempt.fault):
            return False
        for task in self._parked if self._unwinding else loops.tasks_to_cancel(self.attempt, self.loop):
            task.cancel()
        self._unwinding = True
        self._release_races()
        return True

    def _release_races(self) -> None:
        while self._due:
            self._due.popleft().fire()
        while self._done_jobs:
            self._done_jobs.popleft()[1]()

    def _deliver(self, record: Record) -> None:
        steps = steps_of(self.attempt)
        with steps.lock:
            steps.journal.deliver(record)
            steps.last_activity = time.monotonic()

    def _replay_next(self, steps: Steps) -> bool:
        with steps.lock:
            head = next(iter(steps.journal.history), None)
        if head is None:
            return True
        if release := self._replays.pop(head, None):
            self._deliver(head)
            self._last_timer = head if head.function == "timer" else None
            release()
            return True
        # Timers and jobs have no record if they raced with nothing, or ran under 0.1.0.
        timers_count = not self._held or not head.began
        if not self._recorded_jobs and (self._done_jobs or (self._due and timers_count)):
            release = self._done_jobs.popleft()[1] if self._done_jobs else self._due.popleft().fire
            release()
            steps.last_activity = time.monotonic()
            return True
        if not (self._parked or self._replays or self._due or self._done_jobs):
            return False
        return self._resolve_stall(steps, head, self._is_idle(timers_count))

    def _resolve_stall(self, steps: Steps, head: Record, stuck: bool) -> bool:
        """The next record has no call. Wait for one, let held calls take records of other branches, or skip it."""
        quiet = 0.0 if self._recorded_jobs else time.monotonic() - steps.last_activity
        if stuck or quiet > QUIET_PERIOD or steps.journal.shuffled:
            moved = [call for call in self._held if not call.record.name and call.claim(any_branch=True)]
            for call in moved:
                self._held.pop(call)()
            if moved:
                return True
        if not stuck and quiet < (_STALL_HOLDING if self._held and not self.attempt.waking else _STALL):
            self._alarm = self.loop.call_later(10 * POLL_INTERVAL, self.wake, context=self._own_context)
            return False
        if release := self._uncancelled.pop(head, None):
            self._deliver(head)
            steps.report_path(f"it cancelled {head.call} before, and now it does not")
            release()
        else:
            steps.skip([head], f"calls {next(iter(self._held)).record.call}" if self._held else "does not")
        return True

    def _decide_next(self, steps: Steps) -> bool:
        if not (self._parked or self._due or self._done_jobs):
            return False
        if steps.dry_run:
            steps.attempt.end(DRY_RUN_PASSED)
            return self._unwind()
        self.attempt.end_replay()
        stopping = [wait for wait in self._waits if self.attempt.stop and not wait.stop_raised]
        if self._held or stopping:
            for release in [*self._held.values(), *map(self._waits.pop, stopping)]:
                release()
            self._held.clear()
        elif self._finished:
            self._last_timer = None
            self._finished.pop(next(iter(self._finished)))()
        elif self._done_jobs:
            record, release = self._done_jobs.popleft()
            self._record_race(steps, record)
            release()
        else:
            return self._decide_by_time(steps)
        return True

    def _decide_by_time(self, steps: Steps) -> bool:
        """Deliver the wait or timer that ended first, however late the worker learns of it."""
        now = steps.host.now()
        while self._due and self._due[0].handle.cancelled():
            self._due.popleft()
        new = next((wait for wait in self._waits if wait.call.is_new), None) if steps.host.replays_every_wait else None
        if new and not self._due and self._is_idle(True) and new.suspend(list(self._waits)):
            return self._unwind()
        deadlines = [*(wait.deadline() for wait in self._waits), *([self._due[0].at] if self._due else ())]
        passed = min(deadlines, default=math.inf)
        fresh, self._stale_before = max(self._stale_before, passed if passed <= now or self._due else 0.0), 0.0
        for wait in self._waits:
            wait.refresh(fresh)
        first = min(self._waits, key=lambda wait: wait.ends_at(), default=None)
        if first and first.is_over() and not (self._due and self._due[0].at < first.ends_at()):
            self._last_timer = None
            self._waits.pop(first)()
            for wait in self._waits:
                wait.forget_if_taken_by(first)
        elif self._due:
            timer = self._due.popleft()
            self._record_race(steps, timer.record, timer.is_long)
            timer.fire()
        elif first and self._is_idle(True) and first.suspend(list(self._waits)):
            return self._unwind()
        elif first:
            self._poll_interval = steps.host.next_poll(self._poll_interval)
            delay = min(self._poll_interval, max(0.0, first.ends_at() - now))
            if delay < math.inf:
                self._alarm = self.loop.call_later(delay, self.poll, context=self._own_context)
            return False
        else:
            return False
        return True

    def _record_race(self, steps: Steps, record: Record, is_long: bool = False) -> None:
        """Record a timer or job, unless nothing else could have come first and a replay may as well wait for it."""
        self._last_timer = None
        others = self._running_jobs or self._done_jobs or self._parked or steps.running or self._due
        if is_long or others or self._has_timers():
            record.round, record.began = steps.round, steps.host.now()
            record.finished = record.began
            with steps.lock:
                steps.journal.end(steps.journal.begin(record), SUCCEEDED)
            steps.enqueue(record)
            self._last_timer = record if record.function == "timer" else None

    def _has_timers(self) -> bool:
        return not self._sees_loop or bool(self._scheduled_timers())

    def _is_idle(self, timers_count: bool) -> bool:
        """Return whether the loop is blocked until the next decision; false if that is unknown."""
        if self._running_jobs or branches.has_threads(self.attempt) or not self._sees_loop:
            return False
        if timers_count and not all(getattr(timer, "recorded", False) for timer in self._scheduled_timers()):
            return False
        if not loops.are_blocked(self.attempt, self.loop, self._parked):
            return False
        if self._is_busy():  # checked last, because a thread may have queued a callback and ended during this tick
            self.wake()
            return False
        return True


def _log_unless_halted(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    if not isinstance(context.get("exception"), Halt):
        loop.default_exception_handler(context)


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


def _copy(source: asyncio.Future[Any], target: asyncio.Future[Any]) -> None:
    with contextlib.suppress(asyncio.InvalidStateError):  # the task has cancelled it
        if source.cancelled():
            target.cancel()
        elif (error := source.exception()) is not None:
            target.set_exception(error)
        else:
            target.set_result(source.result())
