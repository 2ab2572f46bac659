"""Says how well a ratio is known from independent measurements of it."""

from __future__ import annotations

import math
import statistics
from collections.abc import Sequence
from typing import NamedTuple

TOLERANCE = 0.95  # ratios between this and its inverse count as equal
# Student's t for a two-sided 95 % interval, by degrees of freedom. Other degrees use the next smaller entry.
_T_95 = {1: 12.71, 2: 4.30, 3: 3.18, 4: 2.78, 5: 2.57, 6: 2.45, 7: 2.36, 9: 2.26, 11: 2.20, 15: 2.13, 30: 2.04}


class Interval(NamedTuple):
    """A geometric mean, and its 95 % confidence interval."""

    mean: float
    low: float
    high: float

    def verdict(self) -> str:
        """Return what follows for ratios of which a higher one is better."""
        if self.low >= TOLERANCE and self.high <= 1 / TOLERANCE:
            return "equal within 5 %"
        if self.low > 1:
            return "better"
        if self.high < 1:
            return "WORSE"
        return "at most 5 % worse" if self.low >= TOLERANCE else "cannot tell"


def interval_of(ratios: Sequence[float]) -> Interval:
    """Return the interval of two or more positive ratios."""
    logs = list(map(math.log, ratios))
    t = _T_95[max(degrees for degrees in _T_95 if degrees < len(logs))]
    mean, margin = statistics.fmean(logs), t * statistics.stdev(logs) / math.sqrt(len(logs))
    return Interval(*map(math.exp, (mean, mean - margin, mean + margin)))
