"""One attempt's use of its journal: each call is replayed from a record, or made and recorded."""

from __future__ import annotations

import contextlib
import dataclasses
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any, Callable, cast

from yr._base import idempotency as _idempotency
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.data import client, errors, exceptions, fingerprint, rows, values
from yr._workloads.tasks.data.histories import Histories
from yr._workloads.tasks.data.journal import (
    CANCELLED,
    FAILED,
    RUNNING,
    STEP,
    SUCCEEDED,
    VALUE,
    WAIT,
    WAITING,
    Journal,
    Record,
)
from yr._workloads.tasks.data.nesting import NestedCalls, reopen_outer_steps
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.data.rematch import Rematcher
from yr._workloads.tasks.data.shapes import TaskShapes
from yr._workloads.tasks.data.step_keys import StepKeys
from yr._workloads.tasks.data.transactions import OPEN, ROLLED_BACK, Transactions
from yr._workloads.tasks.steps import attempt as attempts, branches, nondeterminism, stops
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch

POLL_INTERVAL = 0.002  # seconds between checks of a call that may belong to another branch
QUIET_PERIOD = 2.0  # seconds without any step, after which no other branch is expected to claim an outcome
LONG_JOURNAL = 1000  # records
_INLINE = 32 << 10  # bytes of an exception or an observed value; a larger one is stored beside its record
_MAX_HALTS, _MAX_EARLY_RACES = 20_000, 10_000
DRY_RUN_PASSED: Update = {"outcome": "succeeded"}


class Steps:
    """The journal and the running steps of one attempt. ``lock`` protects the journal and the counters."""

    def __init__(self, attempt: RunningAttempt) -> None:
        self.host, self.attempt = attempt.host, attempt
        self.round: int = attempt.work.get("round", 0)
        self.dry_run: bool = attempt.work.get("dry_run", False)
        stored = []
        if attempt.resumed:
            with contextlib.suppress(errors.NotFound):  # a master of early 0.1.0 stores results, but no records
                stored = client.get(f"/{attempt.id}/steps", results=1)
        records = [one for one in map(Record.unpack, stored) if one.round == self.round]
        reopened = list(reopen_outer_steps(records)) if records and not attempt.work.get("undo") else []
        self.journal = attempt.journal = Journal(records, attempt.number, attempt.work.get("wakes", 0))
        self.results = {one["name"]: one["returned"] for one in stored if one.get("returned")}  # until replayed
        self.shapes = TaskShapes(attempt.work, attempt.enqueue)
        self.histories = Histories(self.journal.stored, attempt.begun, self.shapes)
        self.keys = StepKeys(attempt.work, attempt.begun, self.journal.stored, attempt.enqueue, self.shapes)
        self.transactions = Transactions(self.enqueue)
        self.lock = threading.Lock()
        self.nesting_lock = threading.Lock()  # no try ends while a nested call is entered; taken before ``lock``
        is_moved = self.dry_run or attempt.work.get("moved", False)
        self.rematcher = Rematcher(self.journal, self.lock, self.shapes, is_moved=is_moved)
        self.running = 0
        self.last_activity = time.monotonic()  # when a step last began or ended
        self.raised: list[tuple[BaseException, Record]] = []
        self.handling: list[tuple[BaseException, Record]] = []  # steps that were called in `except` or `finally`
        self.fatal: list[BaseException] = []  # exceptions that match a step's no_retry
        self.starts: dict[str, Record] = {}  # the records that started child tasks, by child ID
        self.awaitable: dict[Call, Any] = {}  # the coroutines of waits that have not begun
        self.halts = 0
        self._unsaved = False  # the task has observed a decision that is not on disk
        # Timers and jobs are stored only once the task takes a step or waits; then this is None.
        self._early_races: dict[Record, None] | None = None if self.journal.stored else {}
        self._cleanup = [one for one in self.journal.stored if one.cleanup and not one.again]
        if self.journal.nested:  # its steps keep their keys, even if it was moved to code without the option
            attempt.nested_steps = True
        for record in reopened:
            self.enqueue(record)

    def enqueue(self, record: Record) -> None:
        """Queue a record. It is stored with the next update, at the latest before another step runs."""
        if record.is_race() and self._early_races is not None:
            self._early_races[record] = None
            return
        self.save_later({"described": record.pack()})

    def save_later(self, *updates: Update) -> None:
        """Queue updates, as ``enqueue`` does."""
        self._unsaved = True
        for update in updates:
            self.attempt.enqueue(update)

    def records_races(self) -> bool:
        """Return whether to record another timer or job. The limit bounds the memory of a task without steps."""
        return self._early_races is None or len(self._early_races) < _MAX_EARLY_RACES

    def enqueue_early_races(self) -> None:
        """hot: queue the held records of timers and jobs, because the task makes a call that a replay must reach."""
        if self._early_races is not None:
            with self.lock:
                races, self._early_races = self._early_races, None
            for record in races or ():
                self.enqueue(record)

    def save(self, *updates: Update) -> None:
        """Store these updates and all queued ones, and wait until they are on disk."""
        with interpreter.defer_timeout():
            self._unsaved, shapes = False, self.shapes.queued
            self.host.save_updates([{"id": self.attempt.id, **one} for one in updates])
            self.shapes.saved = shapes

    def before_effect(self, must_save: bool = False) -> None:
        """Make sure that a replay reaches the step that is about to run."""
        if must_save or self._unsaved or self.attempt.saving or self.shapes.saved < self.shapes.queued:
            self.save()

    def request_digest(self, step_key: str, request: Any, begun: float) -> bytes:
        """Return the digest for the key of a request inside of a step, which is the same in all tries of the step."""
        with self.host.defer_stop():
            digests, must_save = self.keys.digests(step_key, request, begun)
        if must_save or self.shapes.saved < self.shapes.queued or (self.shapes.queued and self.attempt.saving):
            self.save()
        return digests.loose

    def check_path(self, instead: str, branch: str | None) -> None:
        """Report the recorded calls that the replay has skipped, in one branch or (``None``) in all."""
        if self.journal.history:
            with self.lock:
                missed = self.journal.missed(branch)
            self.skip(missed, instead)

    def skip(self, missed: list[Record], instead: str) -> None:
        """Go on without records that the replay has not asked for, unless the task is strict."""
        if significant := [one for one in missed if self._is_significant(one)]:
            names = ", ".join(one.call[:200] for one in significant[:3]) + (" and more" if len(significant) > 3 else "")
            looks_equal = any(one.keyed and one.kind == STEP and instead.endswith(one.call) for one in significant)
            hint = " with another key, as an agent does whose prompt has changed" if looks_equal else ""
            self.report_path(f"it called {names} before, and now it {instead[:250]}{hint}")
        if not self.attempt.fault:
            for record in missed:
                with self.lock:
                    self.journal.skip(record)
                self.enqueue(record)

    def report_path(self, difference: str) -> None:
        """Report that the replay differs from what is recorded. A dry run fails."""
        text = (
            f"DifferentPath: the task does not replay as it ran: {difference}. Decide only by arguments, results of"
            " steps, and yr.tasks.now(), random() and uuid()."
        )
        if self.dry_run:
            self.attempt.fail(text)
        self.attempt.report(text)

    def _is_significant(self, record: Record) -> bool:
        if record.kind == WAIT:
            return True
        left_by_retry = record.keyed and record.attempt < self.attempt.number  # as in a loop over what is still to do
        return (record.has_effect() or record.outcome == RUNNING) and (self.dry_run or not left_by_retry)

    def check_cleanup(self) -> None:
        """Report a retry that builds on steps which the cleanup of an earlier attempt may have reversed."""
        cleanup, self._cleanup = self._cleanup, []
        first = min((one.order for one in cleanup), default=0)
        kept = [one for one in self.journal.stored if one.order < first and one.has_effect() and not one.again]
        if kept:
            self.attempt.report(
                f"RetryAfterCleanup: attempt {cleanup[0].attempt} called {_names(cleanup)} while it failed, and the"
                f" retry does not repeat {_names(kept)}. If the cleanup reverses a step, declare it with"
                f" @yr.step(undo=...). `yr tasks retry ID --from '{kept[0].name}'` repeats the steps.",
            )
        for record in () if self.attempt.fault else cleanup:
            record.cleanup = False
            self.enqueue(record)

    def reopen(self, error: BaseException | None) -> None:
        """Mark the records that the next attempt must repeat after this attempt has failed."""
        chain = list(stops.chain(error))
        causes = set(map(id, chain))
        with self.lock:
            changed = self.journal.reopen(
                (record for raised, record in self.raised if id(raised) in causes and not record.parent),
                (record for handled, record in self.handling if id(handled) in causes and not record.parent),
            )
        children = [child for cause in chain for child in vars(cause).get("_yr_children", ())]
        for child in list(self.starts) if self.attempt.stop == "cancelled" else children:
            if start := self.starts.get(child):
                start.revive.append(child)
                changed.append(start)
        for record in dict.fromkeys(changed):
            self.enqueue(record)


def _names(records: list[Record]) -> str:
    return ", ".join(list(dict.fromkeys(record.function for record in records))[:5])


def steps_of(attempt: RunningAttempt) -> Steps:
    """Return an attempt's ``Steps``, loading its journal on first use."""
    return attempt.part(Steps)


class Call(branches.StepCall):
    """A call of a step or wait. ``decide`` or ``Sequencer.enter`` sets ``replayed``; ``close`` ends the call."""

    outer: Call | None  # the step around this call
    nested: NestedCalls | None = None  # of the current try, from its first nested call
    key_user: tuple[str, object] | None = None  # see plain_steps.py
    may_sleep = True  # a wait inside of the step may give the worker up
    ends_task = False  # no code follows the step, so its result is stored together with the task's

    def __init__(
        self, branch: Branch, function: str, given: Any, shown: str, keyed: bool = False, kind: str = STEP
    ) -> None:
        self.attempt = attempt = branch.attempt
        nondeterminism.stop_watching(attempt)
        self.steps = steps = steps_of(attempt)
        self.branch, branch.blocks_sleep = branch, True
        digests = steps.histories.fingerprint(given)
        self.outer, self.forks = cast("Call | None", branch.step()), {}
        self.record = Record(
            function, digests, branch.path_in(self.outer), keyed, kind=kind, round=steps.round, call=shown
        )
        steps.rematcher.adjust(self.record, given)
        self._has_newer_rows = not self.outer and steps.rematcher.adjust_rows(self.record, given)
        if not self.record.is_race():
            steps.enqueue_early_races()
        self.replayed = self.runs = self.is_new = False
        self.may_change_branch = kind != VALUE  # the call may claim another branch's record
        self.find_own: Callable[[Record], Record | None] = steps.journal.find_in_branch
        self._handled = sys.exc_info()[1]
        self.transactions_of_try: dict[bytes, int] = {}  # how many equal ones have begun; see database_steps.py
        self._entered: Any = None
        self._given = given
        self._must_save_key = False  # its key depends on decisions that may not be on disk yet
        self.scope: _idempotency.Scope | None = None  # of the requests that the step's code sends
        self.interrupted = False  # a try of the step has timed out or crashed, and may have had its effect
        self.undoes: Record | None = self.outer.undoes if self.outer else None  # in an undo call: the undone step

    def outer_steps(self) -> Iterator[Call]:
        """Yield the steps around this call, innermost first."""
        if self.outer:
            yield self.outer
            yield from self.outer.outer_steps()

    def admit(self) -> None:
        """Raise if the attempt may make no further call."""
        steps, attempt = self.steps, self.attempt
        if attempt.fault or attempt.final_update or attempt is not attempts.running():
            steps.halts += 1
            if steps.halts > _MAX_HALTS:
                attempt.host.abort("the task catches BaseException in a loop, so it can neither sleep nor end")
            raise errors.Halt(attempt.fault or f"attempt {attempt.number} has given its worker up")
        if not attempt.waking and self.record.kind != VALUE:
            stops.check(self.branch)
        if not self._handled:
            steps.transactions.settle()

    def claim(self, any_branch: bool = False) -> bool:
        """Claim the record of the same call in this branch, or in any branch. Return whether there was one."""
        journal = self.steps.journal
        with self.steps.lock:
            found = self.find_own(self.record)
            if (
                not found
                and any_branch
                and self.may_change_branch
                and (found := journal.find_in_any_branch(self.record))
            ):
                journal.shuffled = True
            if found:
                self._take(found)
        return found is not None

    def _take(self, found: Record) -> None:
        called, journal = self.record, self.steps.journal
        self.record, self.steps.last_activity = journal.claim(found), time.monotonic()
        self.replayed = found.outcome in (SUCCEEDED, FAILED)
        if found.outcome in (WAITING, RUNNING):
            journal.deliver(found)
        if found.fingerprint.state and called.fingerprint.state not in (b"", found.fingerprint.state):
            self.attempt.report(
                f"ChangedArgument: step {found.name} gets its recorded result, although an argument with a close method"
                " has other attributes now. If that argument is data, make it a dataclass; if it is a connection, give"
                " the step a key.",
            )
        if found.outcome == RUNNING:  # it keeps its key, and later replays pass the times that it gets now
            found.key_digests, found.fingerprint, found.call = list(found.key_parts()), called.fingerprint, called.call

    def decide(self) -> None:
        """Find the call's record, or make the call a new one. The outcome is delivered at once."""
        self.admit()
        if self.outer:
            with interpreter.defer_timeout(), self.steps.nesting_lock:
                self.check_try()
                self._decide_nested(self.outer)
            return
        claimed = False
        if self.steps.journal.stored:
            with self.steps.host.defer_stop(), interpreter.defer_timeout():
                claimed = self.claim()
            while not claimed and not interpreter.running_loop() and self._may_be_claimed_elsewhere():
                time.sleep(POLL_INTERVAL)  # never in an event loop, where it would block the other branches
                self.admit()
        if not claimed:
            self.settle()
        if not self.is_new:
            with self.steps.lock:
                self.steps.journal.deliver(self.record)
            if self.record.transaction == ROLLED_BACK and not self.steps.dry_run:
                self._repeat_rolled_back()
            elif not self.replayed:
                self.go_live()

    def check_try(self) -> None:
        """Raise in a thread or asyncio task that a failed try of the outer step has left."""
        if self.outer and self.branch.try_in(self.outer) is not self.outer.forks:
            raise errors.Halt(f"the try of step {self.outer.record.name} that started this code has ended")

    def has_running_nested(self) -> bool:
        """hot: return whether a nested step of an earlier try still runs. The next try must wait for it."""
        nested = self.steps.journal.nested
        records = nested.get(self.record.key(""), ()) if nested and not self.attempt.is_ending() else ()
        return any(one.kind == STEP and not (one.outcome or one.finished) for one in records)

    def _abandon_try(self) -> None:
        with self.steps.nesting_lock:
            self.forks = {}
        for task, branch in branches.of(self.attempt).tasks.copy().items():
            if branch.call is self and branch.blocks_sleep and task.get_loop() is interpreter.running_loop():
                task.cancel()

    def _decide_nested(self, outer: Call) -> None:
        steps, record = self.steps, self.record
        record.parent = outer.record.key("")
        with steps.host.defer_stop(), steps.lock:
            if not outer.nested:
                outer.nested, outer.record.encloses = NestedCalls(steps.journal.nested[record.parent]), True
                if outer.runs:  # a replay must reach that step
                    steps.enqueue(dataclasses.replace(outer.record, outcome=RUNNING))
            unclaimed = outer.nested.unclaimed(record.function)
            self._has_newer_rows = rows.adjust(record, self._given, steps.shapes, unclaimed)
            found = outer.nested.claim(record)
            conflict = None if found else outer.nested.find_conflict(record)
        if conflict:
            self.attempt.halt(_mismatch(record, conflict))
        if not found:
            self.name()
            return
        self.record, self.replayed = found, found.outcome in (SUCCEEDED, FAILED)
        if not self.replayed:
            found.outcome, found.finished = found.outcome or CANCELLED, 0.0
            self.go_live()

    def _may_be_claimed_elsewhere(self) -> bool:
        """Return whether a call without a record must wait to see which records other threads claim."""
        steps, journal = self.steps, self.steps.journal
        if not self.may_change_branch:
            return False
        with steps.lock:
            alone = not self.branch.path and not branches.of(self.attempt).threads
            settled = alone or (not steps.running and time.monotonic() - steps.last_activity > QUIET_PERIOD)
            if foreign := journal.find_in_any_branch(self.record):
                if not (settled or journal.shuffled):
                    journal.wanted.add(foreign)
                return not (settled or journal.shuffled)
            conflict = journal.find_conflict(self.record)
            if conflict in journal.wanted:
                journal.shuffled, steps.last_activity = True, time.monotonic()
                journal.wanted.remove(conflict)
                return True
            return conflict is not None and not settled

    def settle(self) -> None:
        """Take the record of another branch, or else make the call a new one, if the path so far allows that."""
        steps, attempt, record = self.steps, self.attempt, self.record
        if steps.journal.stored and self.claim(any_branch=True):
            return
        if conflict := steps.journal.find_conflict(record):
            attempt.halt(_mismatch(record, conflict) + steps.shapes.differences(self._given))
        if record.kind != VALUE and steps.journal.history:
            alone = not (self.branch.path or branches.of(attempt).threads or interpreter.running_loop())
            steps.check_path(f"calls {record.call}", None if attempt.waking or alone else record.branch)
        self.go_live()
        self.name()

    def name(self) -> None:
        """Enter the call into the journal as a new one."""
        self.record.rows = self.row_digests()
        if self.record.kind == STEP and self.record.fingerprint.has_coarse_times:
            with self.steps.host.defer_stop(), interpreter.defer_timeout():
                self._must_save_key = self.steps.keys.assign(self.record, self._given)
        with self.steps.host.defer_stop(), self.steps.lock:
            self.steps.journal.begin(self.record)
            self.is_new, self.steps.last_activity, self.record.began = True, time.monotonic(), self.steps.host.now()

    def row_digests(self) -> list[Any] | None:
        """hot: return ``rows.digests`` of the arguments as they are now."""
        return rows.digests(self.record, self._given, self.steps.shapes)

    def go_live(self) -> None:
        """Raise unless the call may be made, or a recorded wait be continued."""
        steps, attempt, record = self.steps, self.attempt, self.record
        if steps.dry_run:
            steps.check_path(f"reaches {record.call}", None)
            raise steps.attempt.end(DRY_RUN_PASSED)
        if record.kind == STEP:
            steps.check_cleanup()
        attempt.check()
        if record.kind != VALUE and attempt.waking:
            attempt.end_replay()
            stops.check(self.branch)
        if record.outcome == RUNNING:
            record.tries = record.tries if record.attempt == attempt.number else 0
            record.outcome, record.attempt = "", attempt.number
        elif record.outcome == CANCELLED:
            with steps.lock:
                record.outcome, record.tries = "", 0
                steps.journal.assign_number(record)

    def _repeat_rolled_back(self) -> None:
        record = self.record
        self.attempt.report(
            f"RolledBack: step {record.call[:200]} wrote in a transaction that was rolled back when the task slept or"
            " failed, so the step has to run again. Begin and commit a transaction inside of one step.",
        )
        self.attempt.check()
        self.replayed, record.outcome, record.transaction, record.value = False, "", "", b""

    def replay(self) -> Any:
        """Return or raise what the call did before."""
        record, steps = self.record, self.steps
        has_loaded_change = record.changes_only_rows and self._has_newer_rows
        if record.hazard and not (has_loaded_change and record.hazard.startswith("ChangedArgument")):
            self.attempt.report(record.hazard)
        if record.transaction in (OPEN, ROLLED_BACK):
            self.attempt.report(
                f"OpenTransaction: step {record.call[:200]} returned inside of a database transaction that may have"
                " been rolled back, and is not repeated. Begin and commit a transaction inside of one step.",
            )
        self.attempt.check()
        if steps.dry_run and not steps.journal.history:
            raise steps.attempt.end(DRY_RUN_PASSED)
        if self._handled:
            steps.handling.append((self._handled, record))
        try:
            if record.outcome == SUCCEEDED:
                return values.loads(record.value or steps.results.pop(record.name, b"") or self._stored(record.name))
            error = self._recorded_error()
        finally:
            nondeterminism.watch(self.attempt)
        steps.raised.append((error, record))
        raise error

    def _recorded_error(self) -> BaseException:
        record = self.record
        try:
            return exceptions.loads(record.value or self._stored(f"error of {record.name}"))
        except Exception as e:
            text = f"LostException: step {record.name} raised {record.result}, which cannot be raised again: {e}"
            self.attempt.halt(f"{text}. `yr tasks retry ID --from '{record.name}'` runs the step anew.")

    def _stored(self, name: str) -> bytes:
        return client.get(f"/{self.attempt.id}/step", name=name) or b""

    def use_legacy_result(self) -> None:
        """Use the result that early 0.1.0 stored under a new call's name. That version wrote no records."""
        may_be_legacy = self.attempt.number > 1 and not (self.steps.round or self.attempt.nested_steps)
        if self.is_new and may_be_legacy and self._stored(self.record.name):
            self.replayed, self.record.result = True, "stored by an earlier version"
            self.end(SUCCEEDED)
            self.steps.enqueue(self.record)

    def begin(self) -> None:
        """Mark the step as running."""
        self.steps.before_effect(self._must_save_key)
        if self._handled:
            self.steps.handling.append((self._handled, self.record))
        with interpreter.defer_timeout(), self.steps.lock:
            self.runs = self.record.started = True
            self.steps.running += 1
            self._entered = branches.running_step.set(self)

    def key(self) -> str:
        """Return the idempotency key, which is the same in all tries of the call."""
        return self.record.key(self.attempt.id)

    def begin_try(self) -> None:
        """Give the actor calls, starts and events of the next try the same keys as those of earlier tries."""
        self.nested, self.key_user, self.forks = None, None, {}
        self.scope = _idempotency.Scope(self.key(), self.steps.request_digest)
        self.transactions_of_try.clear()

    def end_try(self, error: BaseException | None = None) -> None:
        """Check the nested calls of a try that has returned, or prepare them for the try after one that has raised."""
        attempt, steps = self.attempt, self.steps
        if not attempt.nested_steps:
            return
        if error is not None:
            self._abandon_try()
        if not self.nested and (earlier := steps.journal.nested.get(self.record.key(""))):
            self.nested, self.record.encloses = NestedCalls(earlier), True
        if not self.nested or (error is not None and not isinstance(error, Exception)):
            return
        if attempt.final_update or attempt.fault:  # the step's code has caught the exception that ends the attempt
            raise errors.Halt(attempt.fault or "the task has given its worker up")
        if error is None:
            if missed := self.nested.missed():
                steps.report_path(f"step {self.record.name} called {missed[0].call[:200]} before, and now it does not")
                attempt.check()
            return
        chain = set(map(id, stops.chain(error)))
        causes, cleanup = ({one for e, one in pairs if id(e) in chain} for pairs in (steps.raised, steps.handling))
        with steps.lock:
            changed = self.nested.reopen(causes, cleanup)
        for record in changed:
            steps.enqueue(record)

    def succeed(self, value: Any, stored: bytes = b"", *before: Update) -> Any:
        """Store a result, after the updates in ``before``, and return the result once it is on disk."""
        record = self.record
        stored = stored or values.dumps(value, f"the result of step {record.name}", values.MAX_OUTPUT)
        record.result, record.value = fingerprint.show(value), b""
        with self.steps.host.defer_stop(), interpreter.defer_timeout():
            self.end(SUCCEEDED)
            store = self.steps.save_later if self.ends_task else self.steps.save
            store(*before, {"described": record.pack(), "step": record.name, "returned": stored})
        return value

    def observe(self, value: Any) -> Any:
        """Record a value and return it. Only a large value waits for the disk."""
        record = self.record
        stored = values.dumps(value, record.name, values.MAX_OUTPUT)
        if len(stored) > _INLINE:
            return self.succeed(value, stored)
        record.value, record.result = stored, fingerprint.show(value)
        self.end(SUCCEEDED)
        self.steps.enqueue(record)
        return value

    def fail(self, error: BaseException) -> None:
        """Store a failure on disk. An interruption from outside the step is not recorded."""
        attempt, record = self.attempt, self.record
        if not isinstance(error, Exception) or attempt.stop or attempt.fault or attempt.final_update:
            return
        (data, lost), record.result = exceptions.dumps(error), fingerprint.show(error)
        if lost:
            record.hazard = (
                f"PartialException: step {record.name} raised {type(error).__name__}, which a replay gets without"
                f" {lost}. Catch it in the step, and raise an exception that can be pickled."
            )
        separate: list[Update] = [{"step": f"error of {record.name}", "returned": data}] if len(data) > _INLINE else []
        record.value = b"" if separate else data
        self.steps.raised.append((error, record))
        with self.steps.host.defer_stop(), interpreter.defer_timeout():
            self.end(FAILED)
            self.steps.save(*separate, {"described": record.pack()})

    def end(self, outcome: str) -> None:
        """Set the outcome in the in-memory journal."""
        with self.steps.lock:
            self.steps.journal.end(self.record, outcome)
        self.record.finished = self.steps.host.now()

    def leave_step(self) -> None:
        """Mark the step as no longer running."""
        if self.runs:
            with contextlib.suppress(ValueError):  # the garbage collector closes a coroutine in any context
                branches.running_step.reset(self._entered)
            with interpreter.defer_timeout(), self.steps.lock:
                self.runs, self.steps.last_activity = False, time.monotonic()
                self.steps.running -= 1

    def close(self) -> None:
        """End the call, with or without an outcome."""
        has_begun = self.record.started or (self.outer and self.record.name)
        if has_begun and not self.record.outcome:
            self.end("")
        self.leave_step()


def running_call() -> Call | None:
    """Return the step or undo call that the caller runs in."""
    branch = branches.current()
    return cast("Call | None", branch.step()) if branch else None


def step_scope() -> _idempotency.Scope | None:
    """Return the idempotency scope of the step or undo function that the caller runs in."""
    call = running_call()
    return call.scope if call else None


def _mismatch(call: Record, earlier: Record) -> str:
    return (
        f"StepMismatch: attempt {earlier.attempt} called step {earlier.call}, which succeeded, and now {call.call} is"
        " called in its place. Whether that is the same call is not known, so it is neither made nor given that"
        " result. Get what changes between attempts from a step of its own, or say with @yr.step(key=...) what tells"
        f" calls apart. `yr tasks retry ID --from '{earlier.name}'` runs it anew."
    )


def observed(
    name: str,
    given: tuple[Any, ...],
    compute: Callable[[], Any],
    read: bool = True,
    optional: bool = False,
    nests: bool = False,
) -> Any:
    """Call ``compute``. In a task its result or exception is recorded, and a replay gets the same.

    With ``read`` a retry computes the value again, unless a later step depends on it.
    ``optional`` says that earlier releases did not record the call, so a dry run accepts a journal without it.
    With ``nests`` it is also recorded inside of a step, in a task with nested steps.
    """
    if not (branch := branches.recording() if nests else branches.outside_steps()):
        return compute()
    call = Call(branch, name, given, fingerprint.show_call(name, given, {}), keyed=True, kind=VALUE)
    if optional and call.steps.dry_run and not call.find_own(call.record):
        return compute()
    call.decide()
    if call.replayed:
        return call.replay()
    call.record.read = read
    try:
        return call.observe(compute())
    except Exception as e:
        call.fail(e)
        raise
