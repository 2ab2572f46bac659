"""Large values written through on a node with default settings, beside a write and fsync of the same bytes.

    make bench-through [ARGS="--rounds N MEGABYTES..."]

Each round writes a value, restarts the node, reads the value back and deletes it. The data lies in TMPDIR.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Callable

from yr.datasystem import KVClient
from yr.datasystem.kv_client import WriteMode

BINARY = os.environ.get("YR_BINARY", str(Path(__file__).parents[1] / "build" / "yr"))
THROUGH = WriteMode.WRITE_THROUGH_L2_CACHE


@contextmanager
def node(prefix: str) -> Iterator[int]:
    """Run a node at the default ports; yield the pid of its daemon."""

    def yr(*words: str) -> bytes:
        return subprocess.check_output([BINARY, "--log-dir-prefix", prefix, *words])

    yr("start", "--master", "--port-policy", "FIX", "-s", 'values.host_ip="127.0.0.1"')
    try:
        yield json.loads(yr("health", "-o", "json"))["components"][0]["pid"]
    finally:
        yr("stop")


def client() -> KVClient:
    """Connect to that node."""
    kv = KVClient("127.0.0.1", 31501)
    kv.init()
    return kv


def timed(work: Callable[[], Any]) -> float:
    """Return the seconds that ``work`` takes."""
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def watched(what: str, daemon: int, work: Callable[[], Any]) -> dict[str, float]:
    """Time ``work``, and meanwhile the daemon's private memory and another client's small writes."""
    other, peak, waits = client(), 0, []
    with ThreadPoolExecutor(1) as pool:
        took = pool.submit(timed, work)
        while not waits or not took.done():
            peak = max(peak, int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{daemon}/status").read_text())[0]))
            waits.append(timed(lambda: other.set("small", "value", THROUGH)) * 1000)
            time.sleep(0.005)
    return {
        f"{what}, s": took.result(),
        f"{what}: peak private memory of the daemon, MB": peak * 1024 / 1e6,
        f"{what}: small write meanwhile, p50, ms": statistics.median(waits),
        f"{what}: small write meanwhile, slowest, ms": max(waits),
    }


def one_round(value: bytes) -> dict[str, float]:
    """Measure everything once."""
    with tempfile.TemporaryDirectory() as prefix:
        with tempfile.TemporaryFile(dir=prefix) as file:
            figures = {"plain write and fsync, s": timed(lambda: file.write(value)) + timed(lambda: os.fsync(file))}
        with node(prefix) as daemon:
            figures |= watched("set", daemon, lambda: client().set("large", value, THROUGH))
        with node(prefix) as daemon:
            kv = client()
            figures |= watched("get after a restart", daemon, lambda: kv.get_read_only_buffers(["large"]))
            if kv.get(["large"]) != [value]:
                raise SystemExit("another value came back")
            kv.delete(["large"])
            began = time.perf_counter()
            while os.listdir(f"{prefix}/data/records/blobs") and time.perf_counter() < began + 60:
                time.sleep(0.01)
            figures["disk given back after a delete, s"] = time.perf_counter() - began
    return figures


def main() -> None:
    """Print the median, the least and the most of each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("megabytes", type=int, nargs="*", default=[100, 1000])
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    for megabytes in options.megabytes:
        value = os.urandom(megabytes * 1_000_000)
        rounds = [one_round(value) for _ in range(options.rounds)]
        print(f"{megabytes} MB")
        for name in rounds[0]:
            each = [figures[name] for figures in rounds]
            print(f"  {name:62} {statistics.median(each):8.2f}  ({min(each):.2f} to {max(each):.2f})")


if __name__ == "__main__":
    main()
