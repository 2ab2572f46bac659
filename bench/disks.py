"""Bulk deletions and restarts of a master with default settings.

    make bench-disks [ARGS="keys actors restart"]

The data lies in TMPDIR.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import yr
from write_through import BINARY, THROUGH, client, node, watched
from yr import actors

BATCH = 1000


@dataclass
class Count:
    """The state of a counter."""

    value: int = 0


class Counter(actors.Actor[Count]):
    """An actor that saves each change."""

    snapshot_after = 0

    def add(self) -> None:
        """Save a revision."""
        self.state.value += 1


def write_keys(begin: int, end: int) -> None:
    """Write keys of 200 bytes through."""
    kv = client()
    for first in range(begin, end, BATCH):
        names = [f"bulk-{i}" for i in range(first, first + BATCH)]
        if kv.mset(names, [os.urandom(200) for _ in names], THROUGH):
            raise SystemExit("a write failed")


def delete_keys(prefix: str) -> dict[str, float]:
    """Delete 100 000 keys with one command."""
    with node(prefix) as daemon:
        write_keys(0, 100_000)
        command = [BINARY, "--log-dir-prefix", prefix, "ds", "del", "--prefix", "bulk-"]
        return watched("delete 100 000 keys", daemon, lambda: subprocess.check_output(command))


def delete_actors(prefix: str) -> dict[str, float]:
    """Delete 5000 actors from 500 threads."""
    with node(prefix) as daemon, ThreadPoolExecutor(500) as pool:
        os.environ["YR_MASTER_INFO_PATH"] = f"{prefix}/yr_current_master_info"
        yr.init()
        actors.register(Counter)
        counters = [Counter.named(f"c{i}") for i in range(5000)]
        list(pool.map(lambda counter: counter.add(), counters))
        figures = watched("delete 5000 actors", daemon, lambda: list(pool.map(actors.delete, counters)))
        yr.finalize()
        return figures


def restart(prefix: str) -> dict[str, float]:
    """Time `yr start`, and the first read of a key, with 100 000 and a million keys."""
    figures = {}
    for begin, end in (0, 100_000), (100_000, 1_000_000):
        with node(prefix):
            write_keys(begin, end)
        starts, reads = [], []
        for i in range(3):
            began = time.perf_counter()
            with node(prefix):
                starts.append(time.perf_counter() - began)
                client().get([f"bulk-{i}"])
                reads.append(time.perf_counter() - began)
        figures[f"start with {end} keys, s"] = statistics.median(starts)
        figures[f"start and first read with {end} keys, s"] = statistics.median(reads)
    return figures


def main() -> None:
    """Print the figures."""
    parts = {"keys": delete_keys, "actors": delete_actors, "restart": restart}
    for part in sys.argv[1:] or parts:
        with tempfile.TemporaryDirectory() as prefix:
            for name, figure in parts[part](prefix).items():
                print(f"{name:62} {figure:8.2f}", flush=True)


if __name__ == "__main__":
    main()
