"""Backup and restore of a node with default settings, beside a plain copy of the backup with fsync.

    make bench-backup [ARGS="--rounds N --value-bytes N MEGABYTES..."]

The records are write-through keys with random values. The data lies in TMPDIR.
"""

from __future__ import annotations

import argparse
import os
import re
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from write_through import BINARY, THROUGH, client, node, timed

BATCH_BYTES = 4_000_000


def fill(megabytes: int, value_bytes: int) -> None:
    """Write that many megabytes of records."""
    kv, batch = client(), max(1, BATCH_BYTES // value_bytes)
    for first in range(0, megabytes * 1_000_000 // value_bytes, batch):
        keys = [f"key-{first + i}" for i in range(batch)]
        if kv.mset(keys, [os.urandom(value_bytes) for _ in keys], THROUGH):
            raise SystemExit("a write has failed")


def copy(source: str, target: str) -> None:
    """Copy a file through memory, so that the file system cannot share its blocks."""
    subprocess.run(["dd", f"if={source}", f"of={target}", "bs=1M", "conv=fsync", "status=none"], check=True)


def yr(prefix: str, *words: str) -> None:
    """Run a command."""
    subprocess.run([BINARY, "--log-dir-prefix", prefix, *words], check=True, stdout=subprocess.DEVNULL)


def private_megabytes(pid: int) -> float:
    """Return the private memory of a process."""
    return int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) * 1024 / 1e6


def one_round(prefix: str, daemon: int) -> dict[str, float]:
    """Measure everything once."""
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(1) as pool:
        file, before = f"{scratch}/backup", private_megabytes(daemon)
        peak, taking = before, pool.submit(timed, lambda: yr(prefix, "backup", file))
        while not taking.done():
            peak = max(peak, private_megabytes(daemon))
            time.sleep(0.01)
        backup = taking.result()
        plain = timed(lambda: copy(file, f"{scratch}/copy"))
        restore = timed(lambda: yr(f"{scratch}/restored", "restore", file))
        return {
            "size of the backup, MB": os.path.getsize(file) / 1e6,
            "plain copy with fsync, s": plain,
            "backup, s": backup,
            "backup / copy": backup / plain,
            "restore, s": restore,
            "restore / copy": restore / plain,
            "private memory of the daemon before, MB": before,
            "its growth during the backup, MB": peak - before,
        }


def main() -> None:
    """Print the median, the least and the most of each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("megabytes", type=int, nargs="*", default=[100, 1000])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--value-bytes", type=int, default=16_000)
    options = parser.parse_args()
    for megabytes in options.megabytes:
        with tempfile.TemporaryDirectory() as prefix:
            with node(prefix):
                fill(megabytes, options.value_bytes)
            with node(prefix) as daemon:  # without the values in memory
                rounds = [one_round(prefix, daemon) for _ in range(options.rounds)]
        print(f"{megabytes} MB")
        for name in rounds[0]:
            each = [figures[name] for figures in rounds]
            print(f"  {name:42} {statistics.median(each):8.2f}  ({min(each):.2f} to {max(each):.2f})", flush=True)


if __name__ == "__main__":
    main()
