"""The workload of virtual actors, whose every call is saved before its answer."""

from __future__ import annotations

import functools
import itertools
import statistics
import time
import timeit
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

from .target import Target
from .workload import Figure, Round, Size, Workload

CALLERS = 64


def counters() -> Callable[[str], Callable[[], int]]:
    """Register a class, and return a function that gives the call of one of its actors, by name."""
    from yr import actors

    class Counter(actors.Actor[int]):
        def add(self, amount: int) -> int:
            self.state += amount
            return self.state

    actors.register(Counter)
    return lambda name: functools.partial(Counter.named(name).add, 1)


def saved_calls(target: Target, size: Size) -> Iterator[Round]:
    """Calls of one actor one by one, and then calls from 64 threads that have an actor each."""
    if target.name != "yr":
        yield from ({} for _ in itertools.repeat(None))
    calls, each = list(map(counters(), map(str, range(CALLERS)))), size.of(20)
    with ThreadPoolExecutor(CALLERS) as threads:
        while True:
            alone = statistics.median(timeit.repeat(calls[0], number=1, repeat=size.of(300)))
            began = time.perf_counter()
            list(threads.map(lambda call: [call() for _ in range(each)], calls))
            yield {"p50": alone * 1e6, "rate": CALLERS * each / (time.perf_counter() - began)}


_FIGURES = (Figure("p50", "p50", "us"), Figure("rate", "64 callers", "/s", higher_is_better=True))
WORKLOAD = Workload("actor-saved", 0, saved_calls, _FIGURES, "virtual actor, saved calls")
