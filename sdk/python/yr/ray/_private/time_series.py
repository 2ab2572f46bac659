"""Arithmetic for Serve's autoscaler. A series is a step function: points with ``timestamp`` and ``value``, in order."""

from __future__ import annotations

import math
from typing import Any

_DIGITS = 2  # changes within 10 ms become one point


def total(all_series: list[list[Any]]) -> list[tuple[float, float]]:
    """Return the sum of several series, as pairs of time and value. Each series is 0 before its first point."""
    changes = [
        (point.timestamp, point.value - before)
        for series in all_series
        for before, point in zip([0.0, *(point.value for point in series)], series)
        if point.value != before
    ]
    level, levels = 0.0, {}
    for time, change in sorted(changes):
        level += change
        levels[round(time, _DIGITS)] = level
    return list(levels.items())


def average(series: list[Any], start: float, end: float, last_seconds: float) -> float | None:
    """Return the mean of a series between two times, or None if the series or the interval is empty.

    A time of minus infinity selects the default: the first point, and ``last_seconds`` after the last point.
    """
    if not series:
        return None
    times = [point.timestamp for point in series]
    start = times[0] if start == -math.inf else start
    end = times[-1] + last_seconds if end == -math.inf else end
    if end <= start:
        return None
    edges = [min(max(time, start), end) for time in (*times, end)]
    area = math.fsum(point.value * (right - left) for point, left, right in zip(series, edges, edges[1:]))
    return area / (end - start)
