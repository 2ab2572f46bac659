"""A node with more work than it can do: nested calls, and calls that arrive at twice the rate at which they end."""

from __future__ import annotations

import os
import sys
import tempfile
import time
from pathlib import Path

import yr
from node import Node

CORES = len(os.sched_getaffinity(0))
FAN_OUT = (10, 10, 100)  # calls that each level starts
ARGUMENT = bytes(20_000)
WORK_SECONDS = 0.002  # of CPU time in each call
PEAK_CALLS = 8000
OVERLOAD_SECONDS, SAMPLES = 30, 6


@yr.invoke
def tree(fan_out: tuple[int, ...]) -> int:
    """Returns the number of calls in its tree."""
    return 1 + sum(yr.get([tree.invoke(fan_out[1:]) for _ in range(fan_out[0])])) if fan_out else 1


@yr.invoke
def work(argument: bytes) -> float:
    """Computes for a moment, and returns when it has ended."""
    until = time.thread_time() + WORK_SECONDS
    while time.thread_time() < until:
        pass
    return time.monotonic()


def nested() -> None:
    """Prints the time of nested calls, beside that of as many calls without nesting."""
    yr.get(tree.invoke((2, 2, 2)))
    began = time.monotonic()
    calls = sum(yr.get([tree.invoke(FAN_OUT[1:]) for _ in range(FAN_OUT[0])]))
    between = time.monotonic()
    yr.get([tree.invoke(()) for _ in range(calls)])
    flat = time.monotonic() - between
    print(f"{calls} calls three deep: {between - began:.2f} s; without nesting: {flat:.2f} s")


def peak_rate() -> float:
    """Returns the calls a second with a queue that is just long enough to keep the workers busy."""
    refs = [work.invoke(ARGUMENT) for _ in range(64 * CORES)]
    for done in range(0, PEAK_CALLS, 16):
        yr.get(refs[done : done + 16])
        refs += [work.invoke(ARGUMENT) for _ in range(16)]
    ends = sorted(yr.get(refs))[PEAK_CALLS // 10 :]  # without the start of the workers
    return float(len(ends) / (ends[-1] - ends[0]))


def heap_mib(pid: int) -> float:
    """Returns the anonymous memory of a process."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) / 1024


def overload(daemon: int) -> None:
    """Prints the rate of results and the daemon's memory while the queue grows."""
    peak, interval = peak_rate(), OVERLOAD_SECONDS / SAMPLES
    print(f"peak: {peak:.0f} calls a second; daemon: {heap_mib(daemon):.0f} MiB")
    began, refs, samples = time.monotonic(), [], []
    for sample in range(1, SAMPLES + 1):
        while (elapsed := time.monotonic() - began) < sample * interval:
            refs += [work.invoke(ARGUMENT) for _ in range(int(2 * peak * elapsed) - len(refs))]
            time.sleep(0.01)
        samples.append((elapsed, len(refs), heap_mib(daemon)))
    ends, earlier, done_earlier = [end - began for end in yr.get(refs)], 0.0, 0
    for elapsed, started, heap in samples:
        done = sum(end <= elapsed for end in ends)
        ratio = (done - done_earlier) / (elapsed - earlier) / peak
        print(f"after {elapsed:2.0f} s: {ratio:.2f} of the peak, {started - done:5} calls wait, daemon: {heap:.0f} MiB")
        earlier, done_earlier = elapsed, done


def main() -> None:
    """Runs both parts on one node with a store of 200 MiB."""
    with tempfile.TemporaryDirectory() as folder, Node(Path(folder), YR_PYTHON=sys.executable) as node:
        node.start(cpu=1000 * CORES, memory=4096, values={"shared_memory_num": 200})
        with node.driver():
            nested()
            overload(node.daemon())


if __name__ == "__main__":
    main()
