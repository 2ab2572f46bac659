"""The records of calls inside of a step. They belong to the step's key, and are outside of the task's history."""

from __future__ import annotations

import collections
from collections.abc import Iterable

from yr._workloads.tasks.data.journal import FAILED, RUNNING, STEP, SUCCEEDED, WAIT, Record
from yr._workloads.tasks.data.transactions import ROLLED_BACK


class NestedCalls:
    """Matches the calls in one try of a step with the records of its earlier tries. It is not thread-safe."""

    def __init__(self, records: list[Record]) -> None:
        self._records = records  # the journal appends the new calls
        self._unclaimed: dict[str, list[Record]] = collections.defaultdict(list)  # by function
        for record in sorted(records, key=lambda one: one.order):
            if not (record.again or record.transaction == ROLLED_BACK):
                self._unclaimed[record.function].append(record)

    def unclaimed(self, function: str) -> list[Record]:
        """Return the records of a function that this try has not claimed."""
        return list(self._unclaimed[function])

    def claim(self, call: Record) -> Record | None:
        """Take the first record of an equal call. Only a step may take that of another branch."""
        found, unclaimed = None, self._unclaimed[call.function]
        for record in unclaimed:
            if call.fingerprint.matches(record.fingerprint):
                if record.branch == call.branch:
                    found = record
                    break
                if call.kind == STEP:
                    found = found or record
        if found:
            unclaimed.remove(found)
        return found

    def find_conflict(self, call: Record) -> Record | None:
        """Return an unclaimed record that may be this call with changed arguments."""
        same_place = (one for one in self._unclaimed[call.function] if one.branch == call.branch)
        return None if call.keyed else next(filter(_is_expected, same_place), None)

    def missed(self) -> list[Record]:
        """Return the effects and events of earlier tries that this try has not asked for."""
        return [one for records in self._unclaimed.values() for one in records if _is_expected(one)]

    def reopen(self, causes: set[Record], cleanup: set[Record]) -> list[Record]:
        """Prepare the next try after this one has raised, as ``Journal.reopen`` does. Return the changed records."""
        changed: dict[Record, None] = {}
        records = [one for one in self._records if one.outcome and not one.again]
        effects = [one for one in records if one.has_effect() or one.encloses]
        last_effect = max((one.order for one in effects if one not in cleanup), default=0)
        first_cause = min((one.ended for one in records if one in causes), default=float("inf"))
        reversing = next((one for one in effects if one in cleanup), None)
        for record in records:
            is_tentative = (record.outcome == FAILED or record.read) and record.ended > last_effect
            if record in causes or is_tentative or record.transaction:
                record.again, record.reopened, changed[record] = True, True, None
            elif record in cleanup or record.order > first_cause:
                record.aside, changed[record] = True, None
            elif reversing and record.has_effect():
                changed[record] = None
                record.hazard = (
                    f"RetryAfterCleanup: a step called {reversing.function} while it failed, and its next try does not"
                    f" repeat {record.function}. If the cleanup reverses that step, declare it with @yr.step(undo=...)."
                )
        return list(changed)


def _is_expected(record: Record) -> bool:
    if record.kind == WAIT:
        return bool(record.event) and not record.aside
    return (record.has_effect() or record.outcome == RUNNING) and not (record.aside or record.keyed)


def reopen_outer_steps(stored: list[Record]) -> Iterable[Record]:
    """Make a retry reach the nested steps that were undone, or named by ``retry --from``. Yield the changed records.

    The steps around them run again with their keys, so their other nested steps are replayed.
    """
    repeated = [one for one in stored if one.parent and one.again and one.has_effect() and not one.reopened]
    outers = [one for one in stored if one.encloses and not one.again] if repeated else []
    by_key = {one.key(""): one for one in sorted(outers, key=Record.position)}
    for record in repeated:
        inner = record
        while outer := by_key.get(inner.parent):
            if outer.outcome == SUCCEEDED:
                outer.outcome, outer.aside, outer.result, outer.value = RUNNING, True, "", b""
                yield outer
            inner = outer
        record.reopened = True
        yield record
