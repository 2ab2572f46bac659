"""Finds the record of a call whose fingerprint differs only because it was made at another time or by an earlier yr.

* A fixed time was the present when the call was recorded, or is the present now. With a new reading of the clock beside
  it, neither digest is equal.
* Releases up to 0.3.0 stored no shapes (see shapes.py), so the fields that a class has gained since are not known.

Both are solved by hashing the arguments in the few ways in which the record may have been hashed.
"""

from __future__ import annotations

import collections
import itertools
from collections.abc import Iterator, Sequence
from typing import Any, TypeVar

from yr._workloads.tasks.data import fingerprint, rows, stored_fields
from yr._workloads.tasks.data.fingerprint import CoarseTime, Fingerprint
from yr._workloads.tasks.data.journal import STEP, SUCCEEDED, Journal, Record
from yr._workloads.tasks.data.shapes import Shapes

T = TypeVar("T")

_MAX_TRIES = 128  # hashes of one call's arguments, for each of the two causes


class Rematcher:
    """Serves one attempt. ``lock`` is the lock of the journal."""

    def __init__(self, journal: Journal, lock: Any, shapes: Shapes, is_moved: bool) -> None:
        self._journal, self._lock, self._shapes, self._is_moved = journal, lock, shapes, is_moved
        self._open: dict[str, list[Record]] = collections.defaultdict(list)  # by function; claimed ones are dropped
        for record in journal.stored:
            if record.kind == STEP:
                self._open[record.function].append(record)
        self._with_rows = [one for one in journal.stored if one.rows and not (one.again or one.parent)]

    def adjust_rows(self, call: Record, given: Any) -> bool:
        """hot: apply ``rows.adjust`` to a call outside of steps."""
        if not self._with_rows:
            return False
        with self._lock:
            self._with_rows = list(filter(self._is_open, self._with_rows))
        return rows.adjust(call, given, self._shapes, self._with_rows)

    def adjust(self, call: Record, given: Any) -> None:
        """hot: give a call the fingerprint under which it was recorded, if there is one."""
        own = call.fingerprint
        may_have_gained = self._shapes.is_used and (self._is_moved or stored_fields.defaulted)
        if not self._open.get(call.function) or not (own.has_coarse_times or may_have_gained):
            return
        with self._lock:
            if self._journal.find_in_any_branch(call):
                return
            records = self._open[call.function] = list(filter(self._is_open, self._open[call.function]))
        if not records or any(own.matches(record.fingerprint) for record in records):
            return
        found = self._by_times(call, given, records) if own.has_coarse_times else None
        if not found and may_have_gained:
            found = self._by_fields(call, given, records)
        call.fingerprint = found or own

    def _is_open(self, record: Record) -> bool:
        """Return whether a call may still claim a record, or repeat it with its key."""
        return record.outcome != SUCCEEDED if record.again else not self._journal.is_claimed(record)

    def _by_times(self, call: Record, given: Any, records: list[Record]) -> Fingerprint | None:
        begun = call.fingerprint.span[0]
        present: dict[int, None] = {}  # the places, among the coarse times, of those that are the present

        def hashed_like(earlier: Fingerprint, fixed: Sequence[int]) -> Fingerprint:
            places, omitted = itertools.count(), {seconds for seconds, _ in earlier.times}

            def omits(_: bytes, moment: CoarseTime, is_now: bool) -> bool:
                place = next(places)
                if is_now:
                    present[place] = None
                return moment.seconds in omitted or (is_now and place not in fixed)

            return fingerprint.examine(given, begun, omits=omits, shape=self._shapes)[0]

        hashed_like(call.fingerprint, ())
        timed = [one for one in records if not one.again and one.fingerprint.times]
        timed.sort(key=lambda one: one.branch != call.branch)
        choices = list(itertools.islice(_subsets(list(present)), _MAX_TRIES))
        for record, fixed in itertools.islice(itertools.product(timed, choices), _MAX_TRIES):
            if (tried := hashed_like(record.fingerprint, fixed)).matches(record.fingerprint):
                return tried
        return None

    def _by_fields(self, call: Record, given: Any, records: list[Record]) -> Fingerprint | None:
        fields = self._shapes.fields_at_default(given)
        if not self._is_moved:
            fields = [one for one in fields if one in stored_fields.defaulted]
        last_ones = (fields[:count] for count in range(1, len(fields) + 1))  # fields are usually added at the end
        for omitted in itertools.islice(itertools.chain(last_ones, _subsets(fields)), _MAX_TRIES):
            shape = self._shapes.without(omitted) if omitted else None  # 0.3.0 may also have hashed every field
            tried = fingerprint.examine(given, call.fingerprint.span[0], shape=shape)[0]
            if any(tried.matches(record.fingerprint) for record in records):
                return tried
        return None


def _subsets(items: list[T]) -> Iterator[Sequence[T]]:
    """Yield all subsets, the smallest first."""
    for size in range(len(items) + 1):
        yield from itertools.combinations(items, size)
