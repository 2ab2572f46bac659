"""Prints as JSON what one operation costs the driver, the daemon and the workers together, in counts."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator
from typing import Any, Callable

import events
import yr
from yr._bench import actors, bodies
from yr._bench.target import WIDE, YrTarget
from yr._core.http import KeptConnection
from yr.runtime_holder import global_runtime


def main() -> None:
    offered, target, found = events.offered(), YrTarget(), {}
    try:
        target.start(WIDE)
        for name, count, operation in _operations(target):
            for _ in range(max(1, count // 4)):
                operation()
            pids = [os.getpid(), *(pid for pids in target.processes().values() for pid in pids)]
            earlier, before = _allocations(), _allocations()  # the difference is the cost of asking
            with events.counted(offered, pids) as totals:
                for _ in range(count):
                    operation()
            totals["the daemon's allocations"] = max(0, _allocations() - before - (before - earlier))
            found[name] = {event: round(total / count, 1) for event, total in totals.items()}
    finally:
        target.stop()
    print(json.dumps(found))


def _operations(target: YrTarget) -> Iterator[tuple[str, int, Callable[[], Any]]]:
    """Yield each operation after its name and the number of its repetitions."""
    function, method = target.function(bodies.small), target.method(target.instance(bodies.Echo), "ping")
    yield "a function call", 4000, lambda: yr.get(function())
    yield "a method call", 4000, lambda: yr.get(method())
    yield "1000 method calls at once", 20, lambda: yr.get([method() for _ in range(1000)])

    keys = target.keys()
    yield "setting a key of 64 B", 4000, lambda: keys.set("key", bytes(64))
    yield "getting it", 4000, lambda: keys.get(["key"])

    kept, large = [], b"x" * 100_000_000
    yield "a put of 100 MB into new pages", 8, lambda: kept.append(yr.put(large))

    def create() -> None:
        kept.append(target.instance(bodies.Echo))
        yr.get(target.method(kept[-1], "ping")())

    yield "a new instance and its first call", 20, create
    yield "a saved call of an actor", 1000, actors.counters()("first")


def _allocations() -> int:
    with contextlib.closing(KeptConnection(global_runtime.get_runtime().session.path)) as connection:
        profile = connection.exchange("GET", "/debug/pprof/heap?debug=1", "", b"", 60)[1]
    return int(profile.rpartition(b"# Mallocs = ")[2].split()[0])


if __name__ == "__main__":
    main()
