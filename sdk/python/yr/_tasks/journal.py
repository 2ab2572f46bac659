"""The steps of a task, and which of them a call is. No I/O; see workloads/tasks/DESIGN.md for the reasons."""

from __future__ import annotations

import bisect
import collections
import dataclasses
import heapq
from collections.abc import Hashable, Iterable
from typing import Any

import msgpack

from .likeness import Likeness

SUCCEEDED, FAILED, WAITING = "succeeded", "failed", "waiting"
_SHOWN = ("name", "order", "attempt", "call", "outcome", "result", "again", "value")


@dataclasses.dataclass(eq=False)
class Record:
    """A call. The fields from ``name`` on are those of a step in the home."""

    function: str
    likeness: Likeness
    branch: str
    keyed: bool = False  # a call with another likeness is another one
    number: int = 0  # among those of its function and likeness that have succeeded, or may
    ended: int = 0  # in the count of ``order``
    read: bool = False  # it has changed nothing
    aside: bool = False  # it followed a failure that is tried again, so it may never be called again
    until: float = 0.0  # when a wait ends; 0: never
    revive: list[str] = dataclasses.field(default_factory=list)  # children whose end has ended an attempt

    name: str = ""
    order: int = 0
    attempt: int = 0
    call: str = ""
    outcome: str = ""
    result: str = ""
    again: bool = False
    value: bytes = b""

    def pack(self) -> dict[str, Any]:
        """As the home has it."""
        mark = dict(vars(self), likeness=vars(self.likeness))
        shown = {field: mark.pop(field) for field in _SHOWN}
        return {**shown, "mark": msgpack.packb(mark, unicode_errors="backslashreplace")}

    @classmethod
    def unpack(cls, step: dict[str, Any]) -> Record:
        """The reverse."""
        mark = msgpack.unpackb(step.pop("mark"))
        return cls(**{**mark, "likeness": Likeness(**mark["likeness"])}, **step)


class _Numbers:
    """Gives out the lowest number that nobody has."""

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
    """That of one attempt. One thread at a time may use it."""

    def __init__(self, stored: Iterable[Record], attempt: int) -> None:
        self.attempt = attempt
        self.records: list[Record] = []  # those that this attempt has called
        self.shuffled = False  # calls have changed their branches
        self.wanted: set[Record] = set()  # by calls in other branches
        self._clock = 0
        self._names: dict[str, _Numbers] = collections.defaultdict(lambda: _Numbers(1))
        self._numbers: dict[Hashable, _Numbers] = collections.defaultdict(_Numbers)
        self._unclaimed: dict[Hashable, dict[Record, None]] = collections.defaultdict(collections.OrderedDict)
        for record in stored:
            self._clock = max(self._clock, record.order, record.ended)
            if not record.again or record.outcome == SUCCEEDED:
                self._names[record.function].taken.add(int(record.name.rpartition(" ")[2]))
            if record.outcome == SUCCEEDED or (record.outcome == WAITING and not record.again):
                self._numbers[record.function, record.likeness.loose].taken.add(record.number)
            for key in () if record.again else _keys(record):
                self._unclaimed[key][record] = None

    def own(self, call: Record) -> Record | None:
        """The first outcome of the same call in its branch that nobody has got."""
        return self._find(call, call.branch)

    def stray(self, call: Record) -> Record | None:
        """The same in any branch."""
        return self._find(call, None)

    def rival(self, call: Record) -> Record | None:
        """A success of its function in its branch that nobody has got: it may be this call with other arguments."""
        return None if call.keyed else next(iter(self._unclaimed.get((call.function, call.branch), ())), None)

    def _find(self, call: Record, branch: str | None) -> Record | None:
        like = call.likeness
        for key in (("exact", call.function, branch, like.exact), ("loose", call.function, branch, like.loose)):
            for record in self._unclaimed.get(key, ()):
                if like.matches(record.likeness):
                    return record
        return None

    def claim(self, record: Record) -> Record:
        """Give an outcome to one call."""
        for key in _keys(record):
            del self._unclaimed[key][record]
        self.records.append(record)
        return record

    def begin(self, call: Record) -> Record:
        """Name a call that is new."""
        self._clock += 1
        call.name = f"{call.function} {self._names[call.function].take()}"
        call.number = self._numbers[call.function, call.likeness.loose].take()
        call.order, call.attempt = self._clock, self.attempt
        self.records.append(call)
        return call

    def end(self, record: Record, outcome: str) -> None:
        """Note how it came out; nothing if it was cut off. The next try of what has not succeeded has its number."""
        self._clock += 1
        record.outcome, record.ended = outcome, self._clock
        if outcome != SUCCEEDED:
            self._numbers[record.function, record.likeness.loose].free(record.number)

    def reopen(self, causes: Iterable[Record]) -> list[Record]:
        """Prepare the retry of an attempt that has raised, and return what that changes.

        Failures and reads are made again if they are ``causes`` of its end, or if nothing was done that builds on them.
        """
        done: dict[str, list[Record]] = collections.defaultdict(list)  # by branch, in their order
        for record in sorted(self.records, key=lambda record: record.order):
            if record.outcome != FAILED and not record.read:  # what was cut off may have been done
                done[record.branch].append(record)
        orders = {branch: [record.order for record in records] for branch, records in done.items()}
        changed: dict[Record, None] = {}
        fatal = set(causes)
        for record in self.records:
            if record.outcome != FAILED and not record.read:
                continue
            related = [b for b in done if b.startswith(record.branch) or record.branch.startswith(b)]
            if record in fatal or all(orders[branch][-1] < record.ended for branch in related):
                record.again, changed[record] = True, None
                for branch in related:
                    for later in done[branch][bisect.bisect(orders[branch], record.ended) :]:
                        later.aside, changed[later] = True, None
        return [record for record in changed if record.outcome]


def _keys(record: Record) -> list[Hashable]:
    name, like = record.function, record.likeness
    keys: list[Hashable] = [("exact", name, branch, like.exact) for branch in (record.branch, None)]
    keys += [("loose", name, branch, like.loose) for branch in (record.branch, None) if like.times]
    if record.outcome == SUCCEEDED and not (record.aside or record.read):
        keys.append((name, record.branch))
    return keys
