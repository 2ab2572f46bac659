"""The numbers that user code in this worker reports, on their way to the node.

Reporting changes a number here. The background thread sends those that have changed, once a second or when user
code has ended, so that a loop may count as fast as it likes. What a series has become is sent, not by how much it
grew: a restarted daemon is told everything again.
"""

from __future__ import annotations

import time
from bisect import bisect_left
from typing import Any, Callable

from yr._base.switching import RLock
from yr._core.protocol import control, wire
from yr._core.transport.session import Session

GONE, GAUGE, COUNTER, HISTOGRAM, ALARM = 0, 1, 2, 3, 4
INTERVAL, IDLE_INTERVAL = 1.0, 0.1  # seconds between two reports, while user code runs and after it
_PER_FRAME = 1000


class Series:
    """One number, or the counts of one histogram. ``Measures`` changes it."""

    __slots__ = ("changed", "counts", "fields", "value")

    def __init__(self, fields: dict) -> None:
        self.fields = fields  # of the Measure, but for what changes
        self.value: Any = 0
        self.counts = [0] * (len(fields["bounds"]) + 1) if fields["kind"] == HISTOGRAM else []
        self.changed = False

    def message(self) -> dict:
        """Return it as a ``Measure``."""
        total, counts = 0, []
        for n in self.counts:
            total += n
            counts.append(total)
        return {**self.fields, "value": float(self.value), "counts": counts}


class Measures:
    """All series of this process; the same name and labels are the same series. ``_lock`` protects everything."""

    def __init__(self, session: Session, also: Callable[[], bool]) -> None:
        self._session = session
        self._also = also  # what else the background thread does
        self._lock = RLock()
        self._series: dict = {}
        self._changed: list[Series] = []
        self._sent = 0.0
        session.housekeeping = self.housekeeping

    def series(self, kind: int, name: str, text: tuple, labels: dict, bounds: Any = ()) -> Series:
        """Return the series with this name and these labels; it begins with 0. ``text``: description and unit."""
        key = (kind, name, *sorted(labels.items()))
        with self._lock:
            found = self._series.get(key)
            if found is None:
                fields = {"name": name, "kind": kind, "help": text[0], "unit": text[1], "labels": dict(labels)}
                found = self._series[key] = Series({**fields, "bounds": list(bounds)})
            return found

    def add(self, series: Series, amount: float) -> None:
        """hot: change a number by so much."""
        with self._lock:
            series.value += amount
            if series.changed:
                return
            self._note(series)

    def set(self, series: Series, value: float) -> None:
        """hot: give a number a value."""
        with self._lock:
            series.value = value
            if series.changed:
                return
            self._note(series)

    def record(self, series: Series, value: float) -> None:
        """hot: count a value in its bucket."""
        with self._lock:
            series.value += value
            series.counts[bisect_left(series.fields["bounds"], value)] += 1
            if not series.changed:
                self._note(series)

    def remove(self, series: Series) -> None:
        """Have the node forget a series."""
        fields = series.fields
        with self._lock:
            self._series.pop((fields["kind"], fields["name"], *sorted(fields["labels"].items())), None)
            series.fields = {**fields, "kind": GONE}
            if not series.changed:
                self._note(series)

    def _note(self, series: Series) -> None:
        series.changed = True
        self._changed.append(series)
        if len(self._changed) == 1:
            self._session.arm()  # the background thread may be asleep

    def housekeeping(self) -> bool:
        """Send what has changed if it is time; for the background thread."""
        if self._changed:
            interval = IDLE_INTERVAL if self._session.busy() is None else INTERVAL
            if time.monotonic() - self._sent >= interval:
                self.flush()
        return self._also()

    def flush(self) -> None:
        """Send what has changed."""
        self._sent = time.monotonic()
        with self._lock:
            changed, self._changed = self._changed, []
            messages = []
            for series in changed:
                series.changed = False
                messages.append(series.message())
        self._session.out.extend(_frames(messages))
        self._session.arm()

    def say_again(self, out: list) -> None:
        """Resuming: the daemon has forgotten all series."""
        with self._lock:
            messages = [series.message() for series in self._series.values()]
        out.extend(_frames(messages))


def _frames(messages: list) -> list:
    parts = [messages[k : k + _PER_FRAME] for k in range(0, len(messages), _PER_FRAME)]
    return [wire.frame(wire.MEASURE, control.encode(control.MEASURES, {"measures": part})) for part in parts]
