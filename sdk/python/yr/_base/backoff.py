"""Exponential backoff, for every retry and poll of the SDK. All times are seconds."""

import os


def exponential(first: float, limit: float, retries: int) -> float:
    """Return the exact delay after a number of retries, for schedules that users configure or tests simulate."""
    return min(first * 2.0 ** min(retries, 1000), max(first, limit))


class Backoff:
    """Growing delays with jitter, so that processes that failed together do not retry together."""

    def __init__(self, first: float, limit: float, factor: float = 2.0) -> None:
        self._delay, self._limit, self._factor = first, limit, factor

    def next(self) -> float:
        """Return the current delay less up to a quarter, and increase the delay up to its limit."""
        delay = self._delay
        self._delay = min(delay * self._factor, self._limit)
        # The module `random` would consume numbers of the user's seeded sequence, and repeat them after seed().
        return delay * (1 - os.urandom(1)[0] / 1024)
