"""Compares this checkout with another version of yr, and says how sure each ratio is.

Rounds in the same processes are not independent, because those keep their memory layout and often their cores. So both
sides are started several times, and each start contributes one ratio: the median over its pairs of adjacent rounds.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any

from compare import Side
from intervals import interval_of
from yr._bench import report
from yr._bench.workload import Figure, Round, Workload
from yr._bench.workloads import WORKLOADS

Pairs = list[tuple[Round, Round]]  # the rounds of one start: ours and the other version's
COUNTS = "counts"


def main() -> None:
    arguments = _parse()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or a side without bytecode compiles its SDK at every start
    other = {"PYTHONPATH": f"{arguments.other}/sdk/python", "YR_BINARY": f"{arguments.other}/build/yr"}
    if workloads := [workload for workload in WORKLOADS if not arguments.names or workload.name in arguments.names]:
        starts = [_start(number, other, workloads, arguments) for number in range(arguments.starts)]
        records = [
            record
            for workload in workloads
            for figure in workload.figures
            if (record := _record(workload, figure, [start[workload.name] for start in starts]))
        ]
        print(_table(records), end="\n\n", flush=True)
        if arguments.json:
            document = {"machine": report.machine(), "figures": records, "failed": {}}
            Path(arguments.json).write_text(json.dumps(document, indent=1))
    if not arguments.names or COUNTS in arguments.names:
        print(_counts(other))


def _start(number: int, other: dict[str, str], workloads: list[Workload], arguments: Any) -> dict[str, Pairs]:
    """Start both sides anew, and return their rounds by workload. They take turns at going first."""
    command = [sys.executable, "-m", "yr._bench", *(["--quick"] if arguments.quick else [])]
    found: dict[str, Pairs] = {}
    with contextlib.ExitStack() as stack:
        ours, theirs = order = [Side(command, {}), Side(command, other)]
        for side in order:
            stack.callback(side.end)
        for workload in workloads:
            print(f"start {number + 1} of {arguments.starts}: {workload.name}", file=sys.stderr, flush=True)
            order = [theirs, ours] if number % 2 else [ours, theirs]
            for side in order:
                side.ask("open", workload.name)
            for _ in range(arguments.rounds):
                rounds = {side: side.ask("round") for side in order}
                found.setdefault(workload.name, []).append((rounds[ours], rounds[theirs]))
                order.reverse()
            for side in order:
                side.ask("close")
    return found


def _record(workload: Workload, figure: Figure, starts: list[Pairs]) -> dict[str, Any] | None:
    """Return the comparison of a figure, or None if a side lacks it."""
    key = figure.key
    values = [[(a[key], b[key]) for a, b in pairs if a.get(key) and b.get(key)] for pairs in starts]
    if not all(values):
        return None
    exponent = 1 if figure.higher_is_better else -1
    interval = interval_of([statistics.median(a / b for a, b in pairs) ** exponent for pairs in values])
    ours, theirs = map(statistics.median, zip(*(pair for pairs in values for pair in pairs)))
    names = {"workload": workload.name, "figure": figure.label, "unit": figure.unit, "verdict": interval.verdict()}
    return {**names, "median": ours, "peer": theirs, "times_better": interval.mean, "interval": interval[1:]}


def _table(records: list[dict[str, Any]]) -> str:
    rows = [["workload", "figure", "unit", "yr", "release", "times better", "95 % interval", "verdict"]]
    for record in records:
        numbers = [report.number(record[key]) for key in ("median", "peer", "times_better")]
        bounds = "{:.2f} to {:.2f}".format(*record["interval"])
        rows.append([record["workload"], record["figure"], record["unit"], *numbers, bounds, record["verdict"]])
    return report.align(rows)


def _counts(other: dict[str, str]) -> str:
    command = [sys.executable, str(Path(__file__).with_name("counts.py"))]
    ours, theirs = (json.loads(subprocess.check_output(command, env={**os.environ, **env})) for env in ({}, other))
    rows = [["for each operation: yr (release)", *next(iter(ours.values()))]]
    for operation, counts in ours.items():
        cells = (f"{report.number(n)} ({report.number(theirs[operation][name])})" for name, n in counts.items())
        rows.append([operation, *cells])
    return report.align(rows)


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    names = [*(workload.name for workload in WORKLOADS), COUNTS]
    parser.add_argument("names", nargs="*", metavar="WORKLOAD", help=f"of {', '.join(names)}; default: all")
    parser.add_argument("--other", required=True, metavar="DIR", help="another version of yr, built in this directory")
    parser.add_argument("--starts", type=int, default=6, help="four times as many halve the interval")
    parser.add_argument("--rounds", type=int, default=4, help="of each start")
    parser.add_argument("--quick", action="store_true", help="a round does a tenth of the work")
    parser.add_argument("--json", metavar="FILE")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(names)):
        parser.error(f"there is no workload {unknown[0]}; choose from {', '.join(names)}")
    if arguments.starts < 2 or arguments.rounds < 1:
        parser.error("an interval needs at least two starts with one round")
    return arguments


if __name__ == "__main__":
    main()
