"""A task that returns its argument: from its start until the program has the result. bench/tasks.sh runs this."""

from __future__ import annotations

import functools
import os
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

import chat
import ours
import peers
from node import ROOT

ROUNDS = int(os.environ.get("YR_ROUNDS", 3))
# name: the program that it needs, what sets it up, tasks of one round
SYSTEMS = {
    "yr": (sys.executable, ours.mapped, 50_000),
    "yr-singly": (sys.executable, ours.singly, 3000),
    "celery": ("redis-server", peers.celery_unsynced, 1000),
    "celery-synced": ("redis-server", peers.celery_synced, 1000),
    "temporal": ("temporal", peers.temporal, 150),
    "dbos": ("postgres", peers.dbos, 500),
    "yr-steps": (sys.executable, ours.stepped, 3000),
    "yr-shared-map": (sys.executable, ours.shared_mapped, 3000),
    "yr-shared": (sys.executable, ours.shared, 3000),
    "temporal-steps": ("temporal", functools.partial(peers.temporal, steps=3), 150),
    "dbos-steps": ("postgres", functools.partial(peers.dbos, steps=3), 300),
}
OTHERS = {
    "callers": ours.callers,
    "waiting": ours.waiting,
    "sleepers": ours.sleepers,
    "chat": chat.measure,
    "backlog": ours.backlog,
    "multinode": ours.multinode,
}


def seconds(run, count: int) -> float:
    began = time.perf_counter()
    assert run(count) == list(range(count))
    return time.perf_counter() - began


def compare(names: list[str], top: Path) -> None:
    print(f"an append with fdatasync takes {ours.sync_ms(top):.3f} ms here; medians of {ROUNDS} rounds (least to most)")
    best, beside = 0.0, ""
    for name in names:
        program, system, count = SYSTEMS[name]
        if not shutil.which(program):
            print(f"{name:14} left out: there is no {program}")
            continue
        (top / name).mkdir()
        with system(top / name) as run:
            run(count // 10)
            alone = 1000 * statistics.median(seconds(run, 1) for _ in range(min(500, count // 5)))
            rates = sorted(count / seconds(run, count) for _ in range(ROUNDS))
        rate = statistics.median(rates)
        best, beside = (rate, name) if name.startswith("yr") else (best, beside)
        ratio = f"; {beside} does {best / rate:.1f} times as many" if best and name != beside else ""
        print(
            f"{name:14} {rate:7.0f}/s ({rates[0]:.0f} to {rates[-1]:.0f}), one alone {alone:.2f} ms{ratio}", flush=True
        )


def main(names: list[str]) -> None:
    if not set(names) <= {*SYSTEMS, *OTHERS}:
        sys.exit(f"the parts are: {' '.join([*SYSTEMS, *OTHERS])}")
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as top:  # /tmp may be memory
        compare([name for name in SYSTEMS if name in names], Path(top))
        for name in filter(OTHERS.get, names):
            Path(top, name).mkdir()
            OTHERS[name](Path(top, name))


if __name__ == "__main__":
    main(sys.argv[1:] or [*SYSTEMS, *OTHERS])
