"""make test and make test-long: runs the steps of a suite side by side, and exits 1 if anything failed.

    scripts/test.py [--long] [--jobs N] [STEP...]

Each step writes its output to build/test/<step>.log. The failures of a step are also printed here, and are
listed again at the end.
With CI=true, a step in which no test passed fails, unless the whole step is skipped.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Callable

from outcomes import Outcome, read_go, read_gtest, read_pytest

ROOT = Path(__file__).resolve().parent.parent
LOGS = ROOT / "build" / "test"
# The timeouts end what hangs. They leave room for a busy machine that has compiled nothing yet.
STEP_SECONDS = 3000
GO_PACKAGE_SECONDS = 2400  # less than a step's, so that Go names the test that hangs and prints its stacks
CLEANUP_SECONDS = 30  # between SIGINT, on which pytest stops its nodes, and SIGKILL
LISTED_FAILURES = 10  # of each step, at the end of a run
STEP_VARIABLE = "TEST_STEP_ID"  # marks the processes of a step; it has no YR_, because tests remove such variables
STARTS_GOROUTINES = r"(?m)^\s*go [\w.]+\(|\.Go\(|\bAfterFunc\("


@dataclass
class Step:
    """One command, the reader of its output, and its timeout."""

    name: str
    command: list[str]
    read: Callable[[str], Outcome]
    seconds: float = STEP_SECONDS
    skip: str = ""  # why this machine cannot run the step


def go_test(name: str, *arguments: str) -> Step:
    # `make lint` runs vet.
    command = ["go", "test", "-json", "-count=1", "-vet=off", f"-timeout={GO_PACKAGE_SECONDS}s", *arguments]
    if "-race" not in arguments:
        # As scripts/build.sh builds: its compiled packages are reused, in any checkout, and no C linker runs.
        command = ["env", "CGO_ENABLED=0", *command[:2], "-trimpath", *command[2:]]
    return Step(name, command, read_go)


def seeded(step: Step) -> Step:
    """Gives a step the same faults in every run. The soak targets of make choose other seeds."""
    return replace(step, command=["env", "YR_FAULT_SEED=1", *step.command])


def pytest(name: str, *arguments: str) -> Step:
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--durations=10", *arguments]
    return Step(name, command, read_pytest)


def containers(name: str, *arguments: str) -> Step:
    """Returns a step of test/containers, which is skipped unless this machine lets nodes run containers."""
    usable = os.geteuid() == 0 and (os.access("/sys/fs/cgroup/pids", os.W_OK) or os.path.isdir("/run/systemd/system"))
    command = ["test/containers/run.sh", *pytest(name, "test/containers", *arguments).command]
    return Step(name, command, read_pytest, skip="" if usable else "containers need root and writable cgroups")


def go_packages() -> list[str]:
    """Returns the Go packages outside test/ that have tests."""
    template = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"
    listed = subprocess.check_output(["go", "list", "-e", "-f", template, "./..."], cwd=ROOT, text=True)
    return [package for package in listed.split() if not f"{package}/".startswith(("yr/test/", "yr/build/"))]


def daily_steps(packages: Sequence[str]) -> list[Step]:
    """Returns the steps of `make test`, the longest first."""
    return [
        go_test("nodes", "./test/several"),
        pytest("python", "sdk/python/tests", "scripts"),
        go_test("go", *packages),
        go_test("system", "./test", "./test/harness/..."),
        go_test("sim", "./test/sim/..."),
        pytest("dashboard", "test/dashboard"),
        pytest("conformance", "test/conformance"),
        pytest("cpp", "test/cpp"),
        pytest("tasks", "test/tasks"),
        Step("native", ["scripts/cpp.sh", "test"], read_gtest),
        pytest("java", "test/java"),
        pytest("pools", "test/pools"),
        pytest("languages", "test/languages"),
        pytest("devices", "test/devices"),
        containers("containers"),
        pytest("examples", "examples/python"),
    ]


def mentions(package: str, pattern: str, in_tests: bool) -> bool:
    """Says whether the tests, or the other sources, of a Go package match a regular expression."""
    files = (ROOT / package.removeprefix("yr/")).glob("*.go")
    return any(re.search(pattern, file.read_text()) for file in files if file.name.endswith("_test.go") == in_tests)


def long_steps(packages: Sequence[str]) -> list[Step]:
    """Returns the steps of `make test-long`, the longest first."""
    concurrent = [package for package in packages if mentions(package, STARTS_GOROUTINES, in_tests=False)]
    concurrent = [package for package in concurrent if package != "yr/cmd"]  # its only goroutine calls os.Exit
    virtual = [package for package in concurrent if mentions(package, r"\bsynctest\.", in_tests=True)]
    # Its Raft clusters run in real time, and do not keep up on one thread.
    virtual = [package for package in virtual if package != "yr/pkg/durable/engine"]
    return [
        go_test("race", "-race", "-short", *[package for package in concurrent if package not in virtual]),
        # With several threads, the detector itself can crash under synctest ("ThreadSanitizer: CHECK failed").
        go_test("race-virtual", "-race", "-short", "-cpu=1", "-parallel=2", *virtual, "./test/sim/..."),
        go_test("faults", "-tags=long", "-run=^TestLong", "./test/..."),
        seeded(go_test("mixed", "-tags=long", "./test/mixed")),
        pytest("python-long", "-m", "long", "--ignore=test/installs"),
        containers("containers-long", "-m", "long"),
        pytest("installs", "-m", "long", "test/installs"),
        Step("sanitizers", ["scripts/cpp.sh", "sanitize"], read_gtest),
    ]


def end_group(process: subprocess.Popen[bytes]) -> None:
    """Ends the process group of a step, after giving its leader time to clean up."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGINT)
        process.wait(CLEANUP_SECONDS)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def processes_of(step_id: str) -> list[int]:
    """Returns the live processes that a step has started, directly or not."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"{STEP_VARIABLE}={step_id}".encode() in (process / "environ").read_bytes().split(b"\0"):
                found.append(int(process.name))
    return found


def end_daemons(step_id: str) -> None:
    """Ends the processes of a step that have left its group. An interrupted Go test does not stop its nodes."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in processes_of(step_id):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        deadline = time.monotonic() + CLEANUP_SECONDS
        while processes_of(step_id) and time.monotonic() < deadline:
            time.sleep(0.1)


def run(step: Step, interrupted: threading.Event, ci: bool) -> Outcome:
    """Runs a step until it ends, times out or is interrupted."""
    if step.skip:
        return Outcome(skips=Counter([step.skip]))
    began, problem, step_id = time.monotonic(), "", uuid.uuid4().hex
    with tempfile.TemporaryFile() as output:  # a daemon that outlives the step would keep a pipe open
        process = subprocess.Popen(
            step.command,
            cwd=ROOT,
            env={**os.environ, STEP_VARIABLE: step_id},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
        while process.poll() is None:
            if interrupted.wait(0.1) or time.monotonic() - began > step.seconds:
                problem = f"the step was stopped after {time.monotonic() - began:.0f} s"
                end_group(process)
        if problem or process.returncode != 0:
            end_daemons(step_id)
        output.seek(0)
        outcome = step.read(output.read().decode(errors="replace"))
    outcome.seconds = time.monotonic() - began
    if not problem and not outcome.failed:
        if process.returncode != 0:
            problem = f"the step ended with status {process.returncode}"
        elif ci and not outcome.passed:
            problem = "no test of this step ran, which is a failure with CI=true"
    if problem:
        outcome.failed = max(outcome.failed, 1)
        outcome.failure.append(problem)
        outcome.failed_tests.append(problem)
        outcome.log += f"\n{problem}\n"
    return outcome


def report(step: Step, outcome: Outcome, target: str, logs: Path) -> None:
    """Writes the log of a step, and prints its counts, the reasons of its skips and its failures."""
    log = logs / f"{step.name}.log"
    log.write_text(outcome.log)
    counts = f"{outcome.passed:>5} passed {outcome.failed:>4} failed {outcome.skipped:>4} skipped"
    print(f"{step.name:<13}{counts} {outcome.seconds:>7.1f} s")
    for reason, count in outcome.skips.most_common():
        print(f"  {count} skipped: {reason}")
    if outcome.failed:
        print("\n".join(["", *outcome.failure, ""]))
        print(f"whole log: {os.path.relpath(log)}; to run it alone: make {target} ONLY={step.name}\n")
    sys.stdout.flush()


def run_all(steps: Sequence[Step], jobs: int, target: str, logs: Path, ci: bool) -> int:
    """Runs the steps in their order, `jobs` at a time, and returns the exit status."""
    logs.mkdir(parents=True, exist_ok=True)
    interrupted, outcomes, failures = threading.Event(), [], []
    pool = ThreadPoolExecutor(jobs)
    try:
        running = {pool.submit(run, step, interrupted, ci): step for step in steps}
        for future in as_completed(running):
            outcomes.append(future.result())
            report(running[future], outcomes[-1], target, logs)
            failures += [f"{running[future].name}: {line}" for line in outcomes[-1].failed_tests[:LISTED_FAILURES]]
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        interrupted.set()
        pool.shutdown()
    passed, failed = sum(each.passed for each in outcomes), sum(each.failed for each in outcomes)
    if failures:
        print("\nFailed:", *failures, sep="\n  ")
    print(f"\n{passed} passed, {failed} failed, {sum(each.skipped for each in outcomes)} skipped")
    return 1 if failed else 0


def main() -> int:
    """Runs the named steps of a suite, or all of them."""
    parser = argparse.ArgumentParser(description="Runs the steps of a test suite side by side.")
    parser.add_argument("--long", action="store_true", help="the suite of `make test-long`")
    parser.add_argument("--jobs", type=int, help="steps at a time")
    parser.add_argument("names", nargs="*", metavar="STEP")
    arguments = parser.parse_args()
    target, suite = ("test-long", long_steps) if arguments.long else ("test", daily_steps)
    steps = suite(go_packages())
    known = [step.name for step in steps]
    if unknown := [name for name in arguments.names if name not in known]:
        parser.error(f"make {target} has no step {', '.join(unknown)}; its steps are {', '.join(known)}")
    # Steps have process groups of their own, so this process ends them. A handler for SIGINT also keeps the steps of
    # a background job from inheriting an ignored SIGINT: tests press Ctrl-C.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or the Python programs of Go tests compile the SDK every time
    os.environ.setdefault("TEST_POISON_FREED_MEMORY", "1")  # see store/poison.go
    os.environ.setdefault("RAPID_SEED", "1")  # of the property tests in Go
    chosen = [step for step in steps if not arguments.names or step.name in arguments.names]
    # Everyday steps often wait for timers, so one step for each core would leave cores idle. The long ones compute.
    jobs = arguments.jobs or len(os.sched_getaffinity(0)) + (0 if arguments.long else 1)
    try:
        return run_all(chosen, jobs, target, LOGS, os.environ.get("CI") == "true")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
