"""Runs whole programs on yr and on Ray in turns, each on a new cluster, and fails if their results differ."""

from __future__ import annotations

import argparse
import contextlib
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from systems import SYSTEMS
from yr._bench import processes, report

LIBRARIES = ("data_batches", "data_join", "data_sort", "sampling", "serving")  # Ray's own Data, RLlib and Serve
OWN = ("sort", "chain", "shuffle", "parameters", "inference", "search", "frames", "pipeline", "trials")
PROGRAMS = (*OWN, *LIBRARIES)
FIGURES = {"warm": "s", "whole": "s", "peak": "MiB"}
SAMPLE_SECONDS = 0.5


def main() -> None:
    arguments = _parse()
    systems = [arguments.only] if arguments.only else list(SYSTEMS)
    rows = [["program", "size", "figure", *systems, "unit", "" if arguments.only else "times better"]]
    of_libraries: dict[tuple[int, str], list[float]] = {}  # how many times better yr is, by scale and figure
    for program in arguments.programs or PROGRAMS:
        for scale in arguments.scale or (1, 10):
            rounds = [[_run(system, program, scale) for system in systems] for _ in range(arguments.rounds)]
            if len({json.dumps(outcome["result"]) for outcomes in rounds for outcome in outcomes}) > 1:
                sys.exit(f"the results of {program} at scale {scale} differ: {rounds}")
            title = [program, rounds[0][0]["size"]]
            for figure, unit in FIGURES.items():
                values = [statistics.median(outcome[figure] for outcome in side) for side in zip(*rounds)]
                times = None if arguments.only else values[1] / values[0]
                rows.append([*title, figure, *map(report.number, values), unit, report.number(times)])
                title = ["", ""]
                if times and program in LIBRARIES:
                    of_libraries.setdefault((scale, figure), []).append(times)
    for (scale, figure), ratios in of_libraries.items():
        mean = report.number(statistics.geometric_mean(ratios))
        rows.append([f"geometric mean of {len(ratios)}", f"scale {scale}", figure, "", "", "", mean])
    print(report.align(rows), flush=True)
    if not arguments.programs and "yr" in systems:
        subprocess.run([sys.executable, str(Path(__file__).with_name("layer.py"))], check=True)


def _run(system: str, program: str, scale: int) -> dict[str, Any]:
    """The outcome of ``run.py``, with the peak of the anonymous memory of all its processes plus shared memory."""
    with tempfile.TemporaryDirectory(prefix="apps-") as folder:
        command = [sys.executable, str(Path(__file__).with_name("run.py")), system, program, str(scale), folder]
        before, peak = _mib("/proc/meminfo", "Shmem"), 0.0
        with subprocess.Popen(command) as process:
            while process.returncode is None:
                own = sum(_mib(f"/proc/{pid}/smaps_rollup", "Pss_Anon") for pid in processes.descendants(process.pid))
                peak = max(peak, own + _mib("/proc/meminfo", "Shmem") - before)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(SAMPLE_SECONDS)
        if process.returncode:
            sys.exit(f"{program} at scale {scale} failed on {system}, with exit code {process.returncode}")
        outcome = dict(json.loads(Path(folder, "outcome.json").read_text()), peak=peak)
    figures = ", ".join(f"{figure} {report.number(outcome[figure])} {unit}" for figure, unit in FIGURES.items())
    print(f"{program}, {outcome['size']}, {system}: {figures}", file=sys.stderr)
    return outcome


def _mib(path: str, field: str) -> float:
    """A field of a file in /proc; 0 if its process has ended."""
    try:
        return int(Path(path).read_text().partition(f"\n{field}:")[2].split()[0]) / 1024
    except (OSError, IndexError):
        return 0.0


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="*", metavar="PROGRAM", help=f"of {', '.join(PROGRAMS)}; default: all")
    parser.add_argument("--scale", type=int, action="append", help="the size, in times the smallest; default: 1 and 10")
    parser.add_argument("--only", choices=list(SYSTEMS), help="run one side alone")
    parser.add_argument("--rounds", type=int, default=1, help="the table has their medians")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.programs) - set(PROGRAMS)):
        parser.error(f"there is no program {unknown[0]}; choose from {', '.join(PROGRAMS)}")
    return arguments


if __name__ == "__main__":
    main()
