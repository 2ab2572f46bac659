"""A task's recorded decisions, and how calls are matched with them. No I/O; see workloads/tasks/DESIGN.md."""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import heapq
import itertools
import operator
from collections.abc import Hashable, Iterable, Iterator
from typing import Any

import msgpack

from yr._workloads.tasks.data.fingerprint import Fingerprint, of_name

SUCCEEDED, FAILED, WAITING, CANCELLED = "succeeded", "failed", "waiting", "cancelled"
RUNNING = "running"  # stored only for steps with an undo call or nested calls, and for undo calls

# Kinds of records.
STEP = "step"  # may have an effect
WAIT = "wait"
VALUE = "value"  # a value that the task has read, such as the time
RACE = "race"  # the moment at which a timer or a thread came between other decisions
FUTURES = "futures"  # the function of a value that says which jobs of a thread pool had finished

_SHOWN = ("name", "order", "attempt", "call", "outcome", "result", "again", "value")
# A worker of 0.1.0 rejects a mark with other fields than these. It preserves extra items of `span`, so newer fields
# are stored there.
_MARKED = ("function", "branch", "keyed", "number", "ended", "read", "aside", "until", "revive")


@dataclasses.dataclass(eq=False)
class Record:
    """The record of a call. Field names are stored. The owner reads the fields from ``name`` on."""

    function: str
    fingerprint: Fingerprint
    branch: str
    keyed: bool = False  # a different fingerprint means a different call, never a mismatch
    number: int = 0  # For a step, its ordinal among equal calls that have not failed. For an event, the event's number.
    ended: int = 0  # on the same counter as ``order``; a replay delivers outcomes in this order
    read: bool = False  # the call changed nothing
    aside: bool = False  # optional in a replay, as when the call followed a failure that is retried
    until: float = 0.0  # when a wait ends; 0: never
    revive: list[str] = dataclasses.field(default_factory=list)  # failed children that a retry also retries

    kind: str = STEP
    round: int = 0  # how often the task had restarted
    wakes: int = 0  # how often its attempt had been woken when it began, or ended
    began: float = 0.0  # seconds since 1970; 0: the record is of 0.1.0
    finished: float = 0.0
    started: bool = False  # the code of the step has run
    site: str = ""  # where a sleep is called
    seconds: float = 0.0  # the duration of a sleep
    event: str = ""  # the name of the event that a wait consumed
    hazard: str = ""  # the warning to report if the outcome is replayed
    transaction: str = ""  # see transactions.py
    cleanup: bool = False  # it ran because its attempt was failing
    undo: bool = False  # it has an undo step that has not run
    unknown: bool = False  # its undo call is stored without a result
    if_interrupted: str = ""  # "undo" or "keep"; empty: the code of the undo function decides
    moved_to: int = 0  # the queue whose code stored its undo call; 0: the task had not been moved
    undo_tries: int = 0  # how often its undo call has begun
    undone: bool = False  # its undo call has succeeded, so its idempotency key is not used again
    key_digests: list[bytes] | None = None  # replace ``loose`` and ``data`` in its key; see step_keys.py
    parent: str = ""  # for a nested call: ``key("")`` of the step around it, to which its branch is relative
    encloses: bool = False  # the step has made nested calls
    tries: int = 0  # how many tries have failed; a step that sleeps in a nested wait continues the count
    reopened: bool = False  # a nested step must run again, and the steps around it have been prepared for that
    uvloop: bool = False  # its journal has the branches and timers of uvloop too, unlike those up to 0.3.0
    rows: list[Any] | None = None  # see rows.py
    changes_only_rows: bool = False  # its ChangedArgument is about nothing but instances of Django's models

    name: str = ""
    order: int = 0
    attempt: int = 0
    call: str = ""
    outcome: str = ""
    result: str = ""
    again: bool = False
    value: bytes = b""

    def pack(self) -> dict[str, Any]:
        """hot: encode the record as the owner stores it."""
        digests, fields = self.fingerprint, vars(self)
        step, mark = dict(zip(_SHOWN, _get_shown(fields))), dict(zip(_MARKED, _get_marked(fields)))
        others = _get_others(fields)
        rest = dict(itertools.compress(zip(_OTHERS, others), others))  # without the fields that are empty or zero
        if digests.quick:
            rest["quick"] = digests.quick
        span = [*digests.span, rest, digests.data, digests.state]
        mark["likeness"] = {"exact": digests.exact, "loose": digests.loose, "times": digests.times, "span": span}
        step["mark"] = msgpack.packb(mark, unicode_errors="backslashreplace")
        step["began"], step["finished"], step["round"] = int(self.began * 1e6), int(self.finished * 1e6), self.round
        if self.event:
            step["event"] = {"name": self.event, "number": self.number}
        return step

    @classmethod
    def unpack(cls, step: dict[str, Any]) -> Record:
        """Decode a stored record. Fields of later versions are ignored."""
        mark = msgpack.unpackb(step["mark"])
        digests = mark["likeness"]
        span, (rest, data, state) = digests["span"][:2], digests["span"][2:5] or (_legacy_fields(mark), b"", b"")
        fields = {name: value for name, value in rest.items() if name in cls.__dataclass_fields__}
        fields.update({name: mark[name] for name in _MARKED}, **{name: step[name] for name in _SHOWN if name in step})
        return cls(
            fingerprint=Fingerprint(
                digests["exact"], digests["loose"], digests["times"], span, data, state, rest.get("quick", b"")
            ),
            **fields,
        )

    def key(self, task: str) -> str:
        """Return the step's idempotency key in the task with this ID."""
        loose, data = self.key_parts()
        parts = (task, self.function, loose, self.number)
        more = (self.round, data) if self.round or data else ()
        outer = (self.parent,) if self.parent else ()
        return hashlib.sha256(ascii((*parts, *more, *outer)).encode()).hexdigest()[:32]

    def key_parts(self) -> tuple[bytes, ...]:
        """Return the two digests of the arguments that the idempotency key has."""
        return tuple(self.key_digests) if self.key_digests else (self.fingerprint.loose, self.fingerprint.data)

    def has_effect(self) -> bool:
        """Return whether it is a step that has succeeded and may have changed something."""
        return self.kind == STEP and self.outcome == SUCCEEDED and not self.read

    def is_race(self) -> bool:
        """Return whether it only orders timers or jobs, which matters once the task has other records."""
        return self.kind == RACE or (self.kind == VALUE and self.function == FUTURES)

    def position(self) -> int:
        """Return the record's position in the history."""
        return self.order if self.outcome == WAITING else self.ended or self.order  # a start is stored before it ends


_OTHERS = tuple(one.name for one in dataclasses.fields(Record) if one.name not in (*_SHOWN, *_MARKED, "fingerprint"))
_get_shown, _get_marked, _get_others = (operator.itemgetter(*names) for names in (_SHOWN, _MARKED, _OTHERS))


def _legacy_fields(mark: dict[str, Any]) -> dict[str, Any]:
    is_wait = mark["keyed"] and mark["function"] in ("sleep", "wait_for", "join")
    return {"kind": WAIT} if is_wait else {"started": True}


class _Numbers:
    """Allocates the lowest unused number."""

    def __init__(self, first: int = 0) -> None:
        self.taken: set[int] = set()
        self._next = first
        self._freed: list[int] = []

    def take(self) -> int:
        if self._freed:
            return heapq.heappop(self._freed)
        while self._next in self.taken:
            self._next += 1
        self._next += 1
        return self._next - 1

    def free(self, number: int) -> None:
        if number < self._next:
            heapq.heappush(self._freed, number)
        self.taken.discard(number)


class Journal:
    """The journal of one attempt. It is not thread-safe."""

    def __init__(self, stored: Iterable[Record], attempt: int, wakes: int = 0) -> None:
        self.attempt, self.wakes = attempt, wakes
        self.stored = list(stored)
        self.records: list[Record] = []  # the calls of this attempt, except nested ones
        self.shuffled = False  # calls have changed their branches
        self.wanted: set[Record] = set()  # records that calls in other branches are waiting to claim
        self.position = 0  # of the last outcome that was delivered
        self.forked: dict[str, int] = {}  # the position at which each branch began
        self._events: dict[bytes, set[int]] = collections.defaultdict(set)  # consumed numbers, by name digest
        self._clock = 0
        self._names: dict[str, _Numbers] = collections.defaultdict(lambda: _Numbers(1))
        self._numbers: dict[Hashable, _Numbers] = collections.defaultdict(_Numbers)
        self._unclaimed: dict[Hashable, dict[Record, None]] = collections.defaultdict(collections.OrderedDict)
        self._interrupted: dict[str, Record] = {}  # by key: steps with an undo call that will run again
        self.nested: dict[str, list[Record]] = collections.defaultdict(list)  # by parent
        self.tracks_uvloop = not self.stored or any(one.uvloop for one in self.stored)
        for record in self.stored:
            self._index(record)
        expected = sorted(
            (one for one in self.stored if not (one.again or one.aside or one.parent)), key=Record.position
        )
        # The records that the replay has yet to deliver, in order.
        self.history: dict[Record, None] = collections.OrderedDict.fromkeys(expected)

    def _index(self, record: Record) -> None:
        self._clock = max(self._clock, record.order, record.ended)
        if not record.again or record.outcome == SUCCEEDED or record.undo or record.undone:
            self._names[record.function].taken.add(int(record.name.rpartition(" ")[2]))
        if record.undo and record.again and record.outcome != SUCCEEDED:
            self._interrupted[record.key("")] = record
        will_continue = record.outcome == RUNNING and not record.again
        if record.undone or will_continue or (record.outcome == SUCCEEDED and record.kind == STEP):
            self._numbers_of(record).taken.add(record.number)
        if record.outcome == SUCCEEDED and record.kind == WAIT and record.function == "wait_for":
            self._events[record.fingerprint.exact].add(record.number)
        elif record.event:
            self.taken_events(record.event).add(record.number)
        if record.parent:
            self.nested[record.parent].append(record)
        elif not record.again:
            for key in _keys(record):
                self._unclaimed[key][record] = None

    def _numbers_of(self, record: Record) -> _Numbers:
        return self._numbers[record.parent, record.function, record.key_parts()[0]]

    def taken_events(self, name: str) -> set[int]:
        """The numbers of the events of a name that waits have taken."""
        return self._events[of_name(name)]

    def candidates(self, call: Record) -> Iterable[Record]:
        """Return the unclaimed records with the call's function, fingerprint and branch."""
        return self._unclaimed.get(("exact", call.function, call.branch, call.fingerprint.exact), ())

    def find_in_branch(self, call: Record) -> Record | None:
        """Return the first unclaimed record of the same call in the call's branch."""
        return self._find(call, call.branch)

    def find_in_any_branch(self, call: Record) -> Record | None:
        """Return the first unclaimed record of the same call in any branch."""
        return self._find(call, None)

    def find_conflict(self, call: Record) -> Record | None:
        """Return an unclaimed success of the same function and branch. It may be this call with changed arguments."""
        return None if call.keyed else next(iter(self._unclaimed.get((call.function, call.branch), ())), None)

    def _find(self, call: Record, branch: str | None) -> Record | None:
        digests = call.fingerprint
        for key in (("exact", call.function, branch, digests.exact), ("loose", call.function, branch, digests.loose)):
            for record in self._unclaimed.get(key, ()):
                if digests.matches(record.fingerprint):
                    return record
        return None

    def claim(self, record: Record) -> Record:
        """Give a record to one call."""
        for key in {*_keys(record), (record.function, record.branch)}:
            self._unclaimed.get(key, {}).pop(record, None)
        self.records.append(record)
        return record

    def is_claimed(self, record: Record) -> bool:
        """Return whether a call has got a stored record. A nested record is available to each try of its step."""
        return not record.parent and record not in self.candidates(record)

    def deliver(self, record: Record) -> None:
        """Note that the task has observed a stored outcome again."""
        self.history.pop(record, None)
        self.position = max(self.position, record.position())

    def missed(self, branch: str | None) -> list[Record]:
        """Return the unclaimed history of a branch, or (``None``) of the whole task."""
        return [one for one in self.history if branch in (None, one.branch) and not self.is_claimed(one)]

    def skip(self, record: Record) -> None:
        """Stop expecting a record. A call can still claim it."""
        self.history.pop(record, None)
        record.aside = True

    def begin(self, call: Record) -> Record:
        """Add a new call, and assign its name and order."""
        self._clock += 1
        call.name = f"{call.function} {self._names[call.function].take()}"
        call.order, call.attempt, call.wakes = self._clock, self.attempt, self.wakes
        call.uvloop = self.tracks_uvloop
        (self.nested[call.parent] if call.parent else self.records).append(call)
        self.assign_number(call)
        return call

    def replace_interrupted(self, call: Record) -> bool:
        """Give a new call the name of the interrupted step that it repeats. Return whether there is such a step."""
        earlier = self._interrupted.pop(call.key(""), None)
        if earlier:
            self._names[call.function].free(int(call.name.rpartition(" ")[2]))
            call.name, earlier.undo = earlier.name, False
        return earlier is not None

    def assign_number(self, record: Record) -> None:
        """Give a step that is about to run the number in its idempotency key."""
        if record.kind == STEP:
            record.number = self._numbers_of(record).take()

    def end(self, record: Record, outcome: str) -> None:
        """Set a record's outcome, which is empty after an interruption. The retry of a failed step reuses its
        number.
        """
        self.stamp(record)
        record.outcome = outcome
        if outcome != SUCCEEDED and record.kind == STEP:
            self._numbers_of(record).free(record.number)

    def stamp(self, record: Record) -> None:
        """Put a record at the end of the history that later replays get."""
        self.restore(record)
        self._clock += 1
        record.ended = self.position = self._clock
        record.wakes = self.wakes

    def restore(self, record: Record) -> None:
        """Make an optional record that a retry has reached part of the history, after the retry's earlier calls."""
        if record.aside:
            self._clock += 1
            record.order, record.aside = self._clock, False

    def was_replayed_before(self) -> bool:
        """Return whether an earlier waking of this attempt has replayed the code that leads to the next record."""
        head = next(iter(self.history), None)
        return bool(head and head.began and head.attempt == self.attempt and head.wakes < self.wakes - 1)

    def reopen(self, causes: Iterable[Record], cleanup: Iterable[Record]) -> list[Record]:
        """Prepare the retry of an attempt that has raised, and return the records that this changes.

        Failures, cancellations and reads are repeated if they are ``causes`` of its end, or if nothing builds on them.
        """
        known = list(dict.fromkeys([*self.records, *self.history]))
        changed: dict[Record, None] = {}
        for record in cleanup:
            if record.has_effect():
                record.cleanup, record.aside, changed[record] = True, True, None
        for cause in dict.fromkeys(causes):
            for later in self._followers(cause, known):
                later.cleanup = later.cleanup or (later.has_effect() and later.branch == cause.branch)
                set_aside(later)
                changed[later] = None
            _forget(cause)
            changed[cause] = None
        latest: dict[str, Record] = {}  # by branch, the last call that may have done something
        for record in sorted(known, key=lambda one: one.order):
            if record.encloses or (record not in changed and _may_have_effect(record)):
                latest[record.branch] = record
        for record in self.records:
            if record.outcome == WAITING:
                record.aside, changed[record] = True, None
            elif _is_tentative(record) and not any(self._followers(record, latest.values())):
                if record.kind == WAIT and record.outcome == SUCCEEDED:  # the awaited task may be deleted by then
                    record.aside = True
                else:
                    _forget(record)
                changed[record] = None
        return [record for record in changed if record.outcome]

    def _followers(self, record: Record, among: Iterable[Record]) -> Iterator[Record]:
        """The calls that began after an outcome, in branches that can have seen it."""
        own = record.branch
        for other in among:
            if other.order > record.ended and (
                other.branch.startswith(own)
                or own.startswith(other.branch)
                or self.forked.get(_first_distinct_ancestor(other.branch, own), 0) >= record.ended
            ):
                yield other


def set_aside(record: Record) -> None:
    """Prepare a record for a retry that may take another path before it."""
    record.aside = True
    if record.kind == RACE or record.outcome == CANCELLED or (record.read and record.kind == VALUE):
        _forget(record)


def _forget(record: Record) -> None:
    if record.kind == WAIT and record.outcome == CANCELLED:  # it keeps its deadline
        record.outcome, record.aside, record.result, record.finished = WAITING, True, "", 0.0
    else:
        record.again = True


def _is_tentative(record: Record) -> bool:
    return record.outcome in (FAILED, CANCELLED) or record.read


def _may_have_effect(record: Record) -> bool:
    if record.outcome == CANCELLED:
        return record.started  # an interrupted step may have had its effect
    return record.kind in (STEP, WAIT) and record.outcome != FAILED and not record.read


def _first_distinct_ancestor(branch: str, other: str) -> str:
    """The first ancestor of a branch, or the branch itself, that is no ancestor of the other."""
    end = branch.find("/") + 1
    while other.startswith(branch[:end]):
        end = branch.index("/", end) + 1
    return branch[:end]


def _keys(record: Record) -> list[Hashable]:
    name, digests = record.function, record.fingerprint
    keys: list[Hashable] = [("exact", name, branch, digests.exact) for branch in (record.branch, None)]
    keys += [("loose", name, branch, digests.loose) for branch in (record.branch, None) if digests.times]
    if record.has_effect() and not record.aside:
        keys.append((name, record.branch))
    return keys
