"""Fails if an operation costs a tenth more than in the last release, unless allowed-rises.txt explains why.

    rises.py CHECKOUT RELEASE

Both directories have a built yr. Each is started several times, in turns, and the medians are compared. A failure
must persist over more starts, so that a disturbed machine does not decide.
"""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Callable, NamedTuple

ALLOWED_FILE = Path(__file__).with_name("allowed-rises.txt")
STARTS = (3, 5, 7, 9)  # after which the counts are judged, until they pass
LIMIT = 1.10  # the ratio from which a rise needs an explanation
UNNEEDED_BELOW = 1.05  # lower than LIMIT, so that a ratio near LIMIT passes with its line in every run
LEAST_RISE = 0.7  # for each operation; less is timing, because one more system call or allocation adds 1

SYSTEM_CALLS, ALLOCATIONS, PAGE_FAULTS = "system calls", "the daemon's allocations", "page faults"
# The counts that are judged, where they are not the first two.
JUDGED = {
    "1000 method calls at once": [ALLOCATIONS],  # timing decides how many frames share a write
    "a put of 20 MB into new pages": [],  # it takes so long that the node's periodic work is most of its counts
    "8 new instances at once": [SYSTEM_CALLS, ALLOCATIONS, PAGE_FAULTS],
}

Key = tuple[str, str]  # the names of an operation and of a count
Counts = dict[str, dict[str, float]]  # by operation, and then by name


class Comparison(NamedTuple):
    ours: float
    released: float

    def exceeds(self, ratio: float) -> bool:
        return self.ours >= self.released * ratio and self.ours - self.released >= LEAST_RISE

    def __str__(self) -> str:
        return f"{self.ours:.1f} against {self.released:.1f}, a ratio of {self.ours / self.released:.2f}"


def main() -> int:
    allowed = read_allowed(ALLOWED_FILE.read_text())
    checkout, release = map(Path, sys.argv[1:])
    comparisons = measure(lambda: (count(checkout), count(release)), allowed)
    for (operation, name), comparison in comparisons.items():
        print(f"{operation:35} {name:25} {comparison}")
    failures = list(judge(comparisons, allowed))
    for failure in failures:
        print(f"FAILED: {failure}")
    return int(bool(failures))


def read_allowed(text: str) -> dict[Key, float]:
    """Return the allowed ratios, from lines of the form `OPERATION: COUNT: RATIO: REASON`."""
    allowed = {}
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        fields = re.fullmatch(r"([^:]+): ([^:]+): (\d+(?:\.\d+)?): \S.*", line)
        if not fields or float(fields[3]) <= LIMIT or (fields[1], fields[2]) in allowed:
            form = f"`OPERATION: COUNT: RATIO: REASON` once for a count, with a ratio above {LIMIT}"
            raise ValueError(f"{ALLOWED_FILE.name} needs {form}, but has {line!r}")
        allowed[fields[1], fields[2]] = float(fields[3])
    return allowed


def measure(start_both: Callable[[], tuple[Counts, Counts]], allowed: dict[Key, float]) -> dict[Key, Comparison]:
    """Return the first comparisons that pass, or else those of the most starts."""
    pairs: list[tuple[Counts, Counts]] = []
    for starts in STARTS:
        pairs += [start_both() for _ in range(starts - len(pairs))]
        comparisons = compare([ours for ours, _ in pairs], [released for _, released in pairs])
        failures = list(judge(comparisons, allowed))
        print(f"after {starts} starts: {len(failures)} failures", *failures, sep="\n    ", flush=True)
        if not failures:
            break
    return comparisons


def count(root: Path) -> Counts:
    """Return the counts of one start of the yr in a directory, with its newest edition."""
    [edition] = re.findall(r'(?m)^editions = .*"(.*)"]', (root / "pkg/edition/editions.toml").read_text())
    own = {"PYTHONPATH": f"{root}/sdk/python", "YR_BINARY": f"{root}/build/yr", "YR_EDITION": edition}
    command = [sys.executable, str(Path(__file__).with_name("counts.py"))]
    # After an interrupt, check_output would kill the process before it has stopped its node.
    with subprocess.Popen(command, env={**os.environ, **own}, stdout=subprocess.PIPE) as process:
        output = process.communicate()[0]
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    counts: Counts = json.loads(output)
    return counts


def compare(ours: list[Counts], released: list[Counts]) -> dict[Key, Comparison]:
    """Return the medians of the judged counts over the starts. Raise ValueError if a start lacks one."""
    comparisons = {}
    for operation in {**ours[0], **released[0], **JUDGED}:
        for name in JUDGED.get(operation, [SYSTEM_CALLS, ALLOCATIONS]):
            sides = [[start.get(operation, {}).get(name, 0) for start in starts] for starts in (ours, released)]
            if not all(map(all, sides)):
                raise ValueError(f"{name} were not counted for {operation}; the kernel's counters need root")
            comparisons[operation, name] = Comparison(*map(statistics.median, sides))
    return comparisons


def judge(comparisons: dict[Key, Comparison], allowed: dict[Key, float]) -> Iterator[str]:
    """Yield a sentence for each rise that is not allowed, and for each line that is not needed."""
    for (operation, name), comparison in comparisons.items():
        if comparison.exceeds(allowed.get((operation, name), LIMIT)):
            yield f"{operation}: {name}: {comparison}; remove the cause, or explain it in {ALLOWED_FILE.name}"
    for key in allowed:
        found = comparisons.get(key)
        if found is None or found.ours < found.released * UNNEEDED_BELOW:
            yield f"{': '.join(key)}: {found or 'no such count is judged'}; delete its line in {ALLOWED_FILE.name}"


if __name__ == "__main__":
    sys.exit(main())
