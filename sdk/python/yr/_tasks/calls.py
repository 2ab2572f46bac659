"""One attempt's use of its journal: each call is replayed from a record, or made and recorded."""

from __future__ import annotations

import contextlib
import hashlib
import sys
import threading
import time
from typing import TYPE_CHECKING, Any, Callable

from . import attempt as attempts, branches, door, errors, exceptions, faults, likeness, sources, stops, values
from .attempt import Attempt
from .branches import Branch
from .journal import CANCELLED, FAILED, STEP, SUCCEEDED, VALUE, WAIT, WAITING, Journal, Record
from .transactions import OPEN, ROLLED_BACK, Transactions

if TYPE_CHECKING:
    from .waits import Wait

PAUSE = 0.002  # seconds until a call that may be another branch's is looked at again
QUIET = 2.0  # seconds without any step, after which no other branch is expected to claim an outcome
LONG_JOURNAL = 1000  # records
_INLINE = 32 << 10  # bytes of an exception or an observed value; a larger one is stored beside its record
_MAX_HALTS, _MAX_EARLY_RACES = 20_000, 10_000
DRY_RUN_PASSED = {"outcome": "succeeded"}
_making = threading.Lock()


class Steps:
    """The journal of one attempt, and what runs. The lock is that of the journal and the counts."""

    def __init__(self, attempt: Attempt) -> None:
        self.host, self.attempt = attempt._host, attempt
        self.round: int = attempt._work.get("round", 0)
        self.dry_run: bool = attempt._work.get("dry_run", False)
        stored = []
        if attempt._resumed:
            with contextlib.suppress(errors.NotFound):  # a home of d82a33a has no descriptions
                stored = door.get(f"/{attempt.id}/steps")
        records = (one for one in map(Record.unpack, stored) if one.round == self.round)
        self.journal = Journal(records, attempt.number, attempt._work.get("wakes", 0))
        self.transactions = Transactions(self)
        self.lock = threading.Lock()
        self.running = 0
        self.moved = time.monotonic()  # when a step last began or ended
        self.raised: list[tuple[BaseException, Record]] = []
        self.handling: list[tuple[BaseException, Record]] = []  # steps that were called in `except` or `finally`
        self.fatal: list[BaseException] = []  # that a step's no_retry names
        self.starts: dict[str, Record] = {}  # by the IDs of their children
        self.awaitable: dict[Wait, Any] = {}  # the coroutines of waits that have not begun
        self.halts = 0
        self._unsaved = False  # the task has observed a decision that is not on disk
        # Timers and jobs are stored only once the task takes a step or waits; then this is None.
        self._early_races: dict[Record, None] | None = None if self.journal.stored else {}
        self._cleanup = [one for one in self.journal.stored if one.cleanup and not one.again]

    def note(self, record: Record) -> None:
        """Have a record stored with the next news, at the latest before another step runs."""
        if record.is_race() and self._early_races is not None:
            self._early_races[record] = None
            return
        self._unsaved = True
        self.host.note({"id": self.attempt.id, "described": record.pack()})

    def takes_races(self) -> bool:
        """Say whether a further timer or job is recorded. A task without steps must not collect them for ever."""
        return self._early_races is None or len(self._early_races) < _MAX_EARLY_RACES

    def note_early_races(self) -> None:
        """hot: the task makes a call that a replay has to reach."""
        if self._early_races is not None:
            with self.lock:
                races, self._early_races = self._early_races, None
            for record in races or ():
                self.note(record)

    def save(self, *news: dict[str, Any]) -> None:
        """Return when these news, and all notes before them, are on disk."""
        self._unsaved = False
        self.host.remember([{"id": self.attempt.id, **one} for one in news])

    def before_effect(self) -> None:
        """Make sure that a replay reaches the step that is about to run."""
        if self._unsaved:
            self.save()

    def leave(self, news: dict[str, Any]) -> stops.Halt:
        """Have the attempt end with these news, whatever its code does with the returned exception."""
        self.attempt._leaving = self.attempt._leaving or dict(news)
        return stops.Halt("the task has given its worker up")

    def check_path(self, instead: str, branch: str | None) -> None:
        """Report the recorded calls of a branch, or of all, that the task has passed by."""
        if self.journal.history:
            with self.lock:
                missed = self.journal.missed(branch)
            self.skip(missed, instead)

    def skip(self, missed: list[Record], instead: str) -> None:
        """Go on without records that the replay has not asked for, unless the task is strict."""
        if telling := [one for one in missed if self._is_telling(one)]:
            names = ", ".join(one.call[:200] for one in telling[:3]) + (" and more" if len(telling) > 3 else "")
            self.report_path(f"it called {names} before, and now it {instead[:250]}")
        if not self.attempt._fault:
            for record in missed:
                with self.lock:
                    self.journal.skip(record)
                self.note(record)

    def report_path(self, difference: str) -> None:
        """Report that the replay differs from what is recorded. A dry run fails."""
        text = (
            f"DifferentPath: the task does not replay as it ran: {difference}. Decide only by arguments, results of"
            " steps, and yr.tasks.now(), random() and uuid()."
        )
        if self.dry_run:
            self.attempt._fault = self.attempt._fault or text
        faults.report(self.attempt, text)

    def _is_telling(self, record: Record) -> bool:
        if record.kind == WAIT:
            return True
        left_by_retry = record.keyed and record.attempt < self.attempt.number  # as in a loop over what is still to do
        return record.has_effect() and (self.dry_run or not left_by_retry)

    def check_cleanup(self) -> None:
        """Report a retry that builds on steps which the cleanup of an earlier attempt may have reversed."""
        cleanup, self._cleanup = self._cleanup, []
        first = min((one.order for one in cleanup), default=0)
        kept = [one for one in self.journal.stored if one.order < first and one.has_effect() and not one.again]
        if kept:
            faults.report(
                self.attempt,
                f"RetryAfterCleanup: attempt {cleanup[0].attempt} called {_names(cleanup)} while it failed, and the"
                f" retry does not repeat {_names(kept)}. If the cleanup reverses a step, declare it with"
                f" @yr.step(undo=...). `yr tasks retry ID --from '{kept[0].name}'` repeats the steps.",
            )
        for record in () if self.attempt._fault else cleanup:
            record.cleanup = False
            self.note(record)

    def reopen(self, error: BaseException | None) -> None:
        """Say what the next attempt does again, after this one has ended badly."""
        chain = list(stops.chain(error))
        causes = set(map(id, chain))
        with self.lock:
            changed = self.journal.reopen(
                (record for raised, record in self.raised if id(raised) in causes),
                (record for handled, record in self.handling if id(handled) in causes),
            )
        children = [child for cause in chain for child in vars(cause).get("_yr_children", ())]
        for child in list(self.starts) if self.attempt._stop == "cancelled" else children:
            if start := self.starts.get(child):
                start.revive.append(child)
                changed.append(start)
        for record in dict.fromkeys(changed):
            self.note(record)


def _names(records: list[Record]) -> str:
    return ", ".join(list(dict.fromkeys(record.function for record in records))[:5])


def steps_of(attempt: Attempt) -> Steps:
    """Those of an attempt, with its journal loaded."""
    if not attempt._steps:
        with _making:
            attempt._steps = attempt._steps or Steps(attempt)
    return attempt._steps


class Call:
    """One call. After ``decide``, or ``Sequencer.enter``, it is ``replayed`` or made. It ends with ``close``."""

    def __init__(
        self, branch: Branch, function: str, given: Any, shown: str, keyed: bool = False, kind: str = STEP
    ) -> None:
        self.attempt = attempt = branch.attempt
        sources.stop_watching(attempt)
        self.steps = steps = steps_of(attempt)
        self.branch, branch.counts = branch, True
        like = likeness.of(given, attempt._begun)
        self.record = Record(function, like, branch.path, keyed, kind=kind, round=steps.round, call=shown)
        if not self.record.is_race():
            steps.note_early_races()
        self.replayed = self.runs = self.is_new = False
        self.moves = kind != VALUE  # it may take the record of another branch
        self.find_own: Callable[[Record], Record | None] = steps.journal.own
        self._handled = sys.exc_info()[1]
        self._entered: Any = None

    def admit(self) -> None:
        """Raise if the attempt may make no further call."""
        steps, attempt = self.steps, self.attempt
        if attempt._fault or attempt._leaving or attempt is not attempts.current():
            steps.halts += 1
            if steps.halts > _MAX_HALTS:
                attempt._host.abort("the task catches BaseException in a loop, so it can neither sleep nor end")
            raise stops.Halt(attempt._fault or f"attempt {attempt.number} has given its worker up")
        if not attempt._waking and self.record.kind != VALUE:
            stops.check(self.branch)
        if not self._handled:
            steps.transactions.settle()

    def claim(self, strays: bool = False) -> bool:
        """Take the record of the same call in this branch, or with ``strays`` in any, if there is one."""
        journal = self.steps.journal
        with self.steps.lock:
            found = self.find_own(self.record)
            if not found and strays and self.moves and (found := journal.stray(self.record)):
                journal.shuffled = True
            if found:
                self._take(found)
        return found is not None

    def _take(self, found: Record) -> None:
        called, journal = self.record, self.steps.journal
        self.record, self.steps.moved = journal.claim(found), time.monotonic()
        self.replayed = found.outcome in (SUCCEEDED, FAILED)
        if found.outcome == WAITING:
            journal.deliver(found)
        if found.likeness.state and called.likeness.state not in (b"", found.likeness.state):
            faults.report(
                self.attempt,
                f"ChangedArgument: step {found.name} gets its recorded result, although an argument with a close method"
                " has other attributes now. If that argument is data, make it a dataclass; if it is a connection, give"
                " the step a key.",
            )

    def decide(self) -> None:
        """Find the call's record, or make the call a new one. The outcome is delivered at once."""
        self.admit()
        claimed = False
        if self.steps.journal.stored:
            with self.steps.host.undisturbed():
                claimed = self.claim()
            while not claimed and not branches.running_loop() and self._may_be_claimed_elsewhere():
                time.sleep(PAUSE)  # the other branches of a loop could not go on meanwhile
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

    def _may_be_claimed_elsewhere(self) -> bool:
        """Say whether the fate of a call without a record depends on what other threads claim."""
        steps, journal = self.steps, self.steps.journal
        if not self.moves:
            return False
        with steps.lock:
            alone = not self.branch.path and not self.attempt._threads
            settled = alone or (not steps.running and time.monotonic() - steps.moved > QUIET)
            if stray := journal.stray(self.record):
                if not (settled or journal.shuffled):
                    journal.wanted.add(stray)
                return not (settled or journal.shuffled)
            rival = journal.rival(self.record)
            if rival in journal.wanted:
                journal.shuffled, steps.moved = True, time.monotonic()
                journal.wanted.remove(rival)
                return True
            return rival is not None and not settled

    def settle(self) -> None:
        """Take the record of another branch, or else make the call a new one, if the path so far allows that."""
        steps, attempt, record = self.steps, self.attempt, self.record
        if steps.journal.stored and self.claim(strays=True):
            return
        if rival := steps.journal.rival(record):
            faults.halt(attempt, _mismatch(record, rival))
        if record.kind != VALUE and steps.journal.history:
            alone = not (self.branch.path or attempt._threads or branches.running_loop())
            steps.check_path(f"calls {record.call}", None if attempt._waking or alone else record.branch)
        self.go_live()
        self.name()

    def name(self) -> None:
        """Enter the call into the journal as a new one."""
        with self.steps.host.undisturbed(), self.steps.lock:
            self.steps.journal.begin(self.record)
            self.is_new, self.steps.moved, self.record.began = True, time.monotonic(), self.steps.host.now()

    def go_live(self) -> None:
        """Raise unless the call may be made, or a recorded wait be continued."""
        steps, attempt, record = self.steps, self.attempt, self.record
        if steps.dry_run:
            steps.check_path(f"reaches {record.call}", None)
            raise steps.leave(DRY_RUN_PASSED)
        if record.kind == STEP:
            steps.check_cleanup()
        faults.check(attempt)
        if record.kind != VALUE and attempt._waking:
            faults.end_replay(attempt)
            stops.check(self.branch)
        if record.outcome == CANCELLED:
            with steps.lock:
                record.outcome = ""
                steps.journal.assign_number(record)

    def _repeat_rolled_back(self) -> None:
        record = self.record
        faults.report(
            self.attempt,
            f"RolledBack: step {record.call[:200]} wrote in a transaction that was rolled back when the task slept or"
            " failed, so the step has to run again. Begin and commit a transaction inside of one step.",
        )
        faults.check(self.attempt)
        self.replayed, record.outcome, record.transaction, record.value = False, "", "", b""

    def replay(self) -> Any:
        """Return or raise what the call did before."""
        record, steps = self.record, self.steps
        if record.hazard:
            faults.report(self.attempt, record.hazard)
        if record.transaction in (OPEN, ROLLED_BACK):
            faults.report(
                self.attempt,
                f"OpenTransaction: step {record.call[:200]} returned inside of a database transaction that may have"
                " been rolled back, and is not repeated. Begin and commit a transaction inside of one step.",
            )
        faults.check(self.attempt)
        if steps.dry_run and not steps.journal.history:
            raise steps.leave(DRY_RUN_PASSED)
        if self._handled:
            steps.handling.append((self._handled, record))
        try:
            if record.outcome == SUCCEEDED:
                return values.loads(record.value or self._stored(record.name))
            error = self._recorded_error()
        finally:
            sources.watch(self.attempt)
        steps.raised.append((error, record))
        raise error

    def _recorded_error(self) -> BaseException:
        record = self.record
        try:
            return exceptions.loads(record.value or self._stored(f"error of {record.name}"))
        except Exception as e:
            text = f"LostException: step {record.name} raised {record.result}, which cannot be raised again: {e}"
            faults.halt(self.attempt, f"{text}. `yr tasks retry ID --from '{record.name}'` runs the step anew.")

    def _stored(self, name: str) -> bytes:
        return door.get(f"/{self.attempt.id}/step", name=name) or b""

    def inherit(self) -> None:
        """Take the result that d82a33a has stored under the name of a new call, without a description."""
        if self.is_new and self.attempt.number > 1 and not self.steps.round and self._stored(self.record.name):
            self.replayed, self.record.result = True, "stored by an earlier version"
            self.end(SUCCEEDED)
            self.steps.note(self.record)

    def begin(self) -> None:
        """Say that the step's own code runs."""
        self.steps.before_effect()
        if self._handled:
            self.steps.handling.append((self._handled, self.record))
        with self.steps.lock:
            self.runs = self.record.started = True
            self.steps.running += 1
        self._entered = branches.running_step.set(self)

    def key(self) -> str:
        """A name that is the same in all tries of the call."""
        record, like = self.record, self.record.likeness
        parts = (self.attempt.id, record.function, like.loose, record.number)
        more = (record.round, like.data) if record.round or like.data else ()
        return hashlib.sha256(ascii((*parts, *more)).encode()).hexdigest()[:32]

    def succeed(self, value: Any, stored: bytes = b"", *before: dict[str, Any]) -> Any:
        """Return a value when it is on disk, with the news ``before`` it."""
        record = self.record
        stored = stored or values.dumps(value, f"the result of step {record.name}", values.MAX_OUTPUT)
        record.result, record.value = likeness.show(value), b""
        with self.steps.host.undisturbed():
            self.end(SUCCEEDED)
            self.steps.save(*before, {"described": record.pack(), "step": record.name, "returned": stored})
        return value

    def observe(self, value: Any) -> Any:
        """Record a value, if it is small without waiting for the disk, and return it."""
        record = self.record
        stored = values.dumps(value, record.name, values.MAX_OUTPUT)
        if len(stored) > _INLINE:
            return self.succeed(value, stored)
        record.value, record.result = stored, likeness.show(value)
        self.end(SUCCEEDED)
        self.steps.note(record)
        return value

    def fail(self, error: BaseException) -> None:
        """Return when a failure is on disk. What has cut the step off from outside is none."""
        attempt, record = self.attempt, self.record
        if not isinstance(error, Exception) or attempt._stop or attempt._fault or attempt._leaving:
            return
        (data, lost), record.result = exceptions.dumps(error), likeness.show(error)
        if lost:
            record.hazard = (
                f"PartialException: step {record.name} raised {type(error).__name__}, which a replay gets without"
                f" {lost}. Catch it in the step, and raise an exception that can be pickled."
            )
        beside = [{"step": f"error of {record.name}", "returned": data}] if len(data) > _INLINE else []
        record.value = b"" if beside else data
        self.steps.raised.append((error, record))
        with self.steps.host.undisturbed():
            self.end(FAILED)
            self.steps.save(*beside, {"described": record.pack()})

    def end(self, outcome: str) -> None:
        """Note how it came out, in this process."""
        with self.steps.lock:
            self.steps.journal.end(self.record, outcome)
        self.record.finished = self.steps.host.now()

    def leave_step(self) -> None:
        """Say that the step's own code has ended."""
        if self.runs:
            with contextlib.suppress(ValueError):  # the garbage collector closes a coroutine in any context
                branches.running_step.reset(self._entered)
            with self.steps.lock:
                self.runs, self.steps.moved = False, time.monotonic()
                self.steps.running -= 1

    def close(self) -> None:
        """Say that the call is over."""
        if self.record.started and not self.record.outcome:
            self.end("")
        self.leave_step()


def _mismatch(call: Record, earlier: Record) -> str:
    return (
        f"StepMismatch: attempt {earlier.attempt} called step {earlier.call}, which succeeded, and now {call.call} is"
        " called in its place. Whether that is the same call is not known, so it is neither made nor given that"
        " result. Get what changes between attempts from a step of its own, or say with @yr.step(key=...) what tells"
        f" calls apart. `yr tasks retry ID --from '{earlier.name}'` runs it anew."
    )


def observed(name: str, given: tuple[Any, ...], look: Callable[[], Any], read: bool = True) -> Any:
    """Return what ``look`` does. In a task the small value or the exception is recorded, and a replay gets it.

    With ``read`` a retry looks again, unless a step has built on the value.
    """
    if not (branch := branches.outside_steps()):
        return look()
    call = Call(branch, name, given, likeness.show_call(name, given, {}), keyed=True, kind=VALUE)
    call.decide()
    if call.replayed:
        return call.replay()
    call.record.read = read
    try:
        return call.observe(look())
    except Exception as e:
        call.fail(e)
        raise
