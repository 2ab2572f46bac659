"""make test, make test-more and make test-long: builds what the steps of a tier need, and then runs them.

    scripts/test.py [--tier TIER] [--jobs N] [STEP...]

scripts/tiers.py has the steps. Each writes its output to build/test/<step>.log. The failures of a step are also
printed here, and are listed again at the end. The exit status is 1 if anything failed.
With CI=true, a step in which no test ran fails, unless the whole step is skipped.
"""

from __future__ import annotations

import argparse
import os
import signal
import subprocess
import sys
import textwrap
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from pathlib import Path

import gotests
from commands import run
from outcomes import ROOT, Outcome
from tiers import JOBS, Step, tiers

LOGS = ROOT / "build" / "test"
LISTED_FAILURES = 10  # of each step, at the end of a run
PROGRESS_SECONDS = 15


def execute(line: str) -> None:
    print(f"{line}\n", end="", flush=True)  # in one piece, because two threads print
    subprocess.run(line.split(), cwd=ROOT, check=True)


def build_go_tests(steps: Sequence[Step]) -> None:
    gotests.build_programs()
    for variant in gotests.VARIANTS:
        if packages := sorted({package for step in steps for kind, package in step.binaries if kind == variant}):
            print(f"building the tests of {len(packages)} Go packages ({variant})", flush=True)
            gotests.build(variant, packages)


def build(steps: Sequence[Step]) -> None:
    """Installs and compiles all that the steps need. Go compiles while the installers wait for their downloads."""
    with ThreadPoolExecutor(1) as pool:
        compiled = pool.submit(execute, "scripts/build.sh")
        execute("scripts/setup.sh")
        compiled.result()
        compiled = pool.submit(build_go_tests, steps)
        for line in dict.fromkeys(line for step in steps for line in step.needs):
            execute(line)
        compiled.result()


def run_together(steps: Sequence[Step], jobs: int) -> Iterator[tuple[Step, Outcome]]:
    """Runs the commands of the steps in their order, `jobs` at a time, and yields each step when it has ended."""
    interrupted, pool = threading.Event(), ThreadPoolExecutor(jobs)
    outcomes = {step.name: Outcome() for step in steps}
    began = shown = time.monotonic()
    try:
        left = {pool.submit(run, command, interrupted): (step, command) for step in steps for command in step.commands}
        count = len(left)
        while left:
            for future in wait(left, 1, FIRST_COMPLETED).done:
                step, _ = left.pop(future)
                outcomes[step.name].add(future.result())
                if all(other is not step for other, _ in left.values()):
                    yield step, outcomes[step.name]
            if left and time.monotonic() - shown >= PROGRESS_SECONDS:
                shown = time.monotonic()
                running = ", ".join(command.label for future, (_, command) in left.items() if future.running())
                print(f"  [{shown - began:.0f} s, {count - len(left)} of {count} done] {running}", flush=True)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        interrupted.set()
        pool.shutdown()


def run_in_phases(steps: Sequence[Step], jobs: int) -> Iterator[tuple[Step, Outcome]]:
    """Yields each step when it has ended. Steps that run alone come last, one at a time."""
    yield from ((step, Outcome(skips=Counter([step.skip]))) for step in steps if step.skip)
    runnable = [step for step in steps if not step.skip]
    yield from run_together([step for step in runnable if not step.runs_alone], jobs)
    yield from run_together([step for step in runnable if step.runs_alone], 1)


def report(step: Step, outcome: Outcome, logs: Path, target: str = "test") -> None:
    """Writes the log of a step, and prints its counts, the reasons of its skips and its failures."""
    log = logs / f"{step.name}.log"
    log.write_text(outcome.log)
    print(f"{step.name:<16}{''.join(outcome.counts(5))} {outcome.seconds:>7.1f} s")
    for reason, count in outcome.skips.most_common():
        print(f"  {count} skipped: {reason}")
    for name, count in outcome.known_faults.most_common():
        print(f"  {count} failed as expected: {name}")
    if outcome.failed:
        print("\n".join(["", *outcome.failure, ""]))
        print(f"whole log: {os.path.relpath(log)}; to run it alone: make {target} ONLY={step.name}\n")
    sys.stdout.flush()


def run_all(steps: Sequence[Step], jobs: int, logs: Path, ci: bool) -> Outcome:
    """Runs and reports the steps, and returns the sum of their results."""
    logs.mkdir(parents=True, exist_ok=True)
    total = Outcome()
    for step, outcome in run_in_phases(steps, jobs):
        if ci and not (step.skip or outcome.ran):
            outcome.fail("no test of this step ran, which is a failure with CI=true")
        report(step, outcome, logs)
        outcome.failed_tests = [f"{step.name}: {line}" for line in outcome.failed_tests[:LISTED_FAILURES]]
        total.add(outcome)
    return total


def summary(total: Outcome, by_tier: Mapping[str, Sequence[Step]], chosen: Sequence[Step]) -> str:
    """Returns the last lines of a run: the steps that it left out, its failures and its counts."""
    lines = ["Left out (`make test ONLY=NAME` runs any step; test/README.md describes the folders):"]
    for tier, steps in by_tier.items():
        if names := " ".join(step.name for step in steps if step not in chosen):
            lines += textwrap.wrap(f"  make {tier}: {names}", 120, subsequent_indent="    ", break_on_hyphens=False)
    if total.failed_tests:
        lines += ["", "Failed:", *(f"  {line}" for line in total.failed_tests)]
    return "\n".join([*lines, "", ", ".join(total.counts())])


def clocks() -> tuple[float, float]:
    """Returns the time and the CPU seconds of the whole machine. Nodes are daemons, which getrusage would miss."""
    user, nice, system, _, _, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    return time.monotonic(), (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def cost_since(began: tuple[float, float]) -> str:
    seconds, cpu = clocks()
    return f"{seconds - began[0]:.0f} s, in which the machine used {cpu - began[1]:.0f} CPU seconds"


def prepare_process() -> None:
    """Sets the signal handlers and the environment that the steps inherit."""
    # Steps have process groups of their own, so this process ends them. A handler for SIGINT also keeps the steps of
    # a background job from inheriting an ignored SIGINT: tests press Ctrl-C.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or the Python programs of Go tests compile the SDK every time
    os.environ.setdefault("TEST_POISON_FREED_MEMORY", "1")  # see store/poison.go
    os.environ.setdefault("RAPID_SEED", "1")  # of the property tests in Go
    os.environ.setdefault("YR_BIN", str(ROOT / "build" / "yr"))  # or each Go package would run the build again


def main() -> int:
    """Runs the named steps, or all steps of a tier."""
    by_tier = tiers()
    parser = argparse.ArgumentParser(description="Runs the steps of a tier of tests side by side.")
    parser.add_argument("--tier", choices=by_tier, default="test")
    parser.add_argument("--jobs", type=int, default=JOBS, help="commands at a time")
    parser.add_argument("names", nargs="*", metavar="STEP", help="of any tier")
    arguments = parser.parse_args()
    known = {step.name: step for steps in by_tier.values() for step in steps}
    if unknown := [name for name in arguments.names if name not in known]:
        parser.error(f"there is no step {', '.join(unknown)}; the steps are {', '.join(known)}")
    if arguments.jobs < 1:
        parser.error("the number of jobs must be at least 1")
    chosen = [step for name, step in known.items() if name in arguments.names] or by_tier[arguments.tier]
    prepare_process()
    began = clocks()
    build([step for step in chosen if not step.skip])
    print(f"The builds took {cost_since(began)}.\n", flush=True)
    began = clocks()
    total = run_all(chosen, arguments.jobs, LOGS, os.environ.get("CI") == "true")
    print(f"\nThe tests took {cost_since(began)}.\n{summary(total, by_tier, chosen)}")
    return 1 if total.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"no test ran, because `{' '.join(error.cmd[:4])}` failed; its output is above")
    except KeyboardInterrupt:
        sys.exit(130)
