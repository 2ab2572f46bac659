"""make test: runs every test of the project, says what passed, and exits 1 if anything failed.

    scripts/test.py [STEP...]

Each step writes its output to build/test/<step>.log; of a failed one, what failed is shown here too.
"""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Callable

ROOT = Path(__file__).resolve().parent.parent
LOGS = ROOT / "build" / "test"
SHOWN = 80  # lines of a failure

# Packages whose goroutines share memory. The race detector costs minutes where etcd has to be compiled for it, and
# what imports etcd is wiring. agent/keys has one goroutine.
RACE = [
    "./agent",
    "./agent/launch/...",
    "./agent/line",
    "./agent/route",
    "./agent/session",
    "./store/...",
    "./scheduler/...",
    "./pkg/wire/...",
    "./pkg/supervise/...",
    "./pkg/peer/...",
    "./pkg/durable/...",
    "./workloads/tasks/home",
    "./workloads/actors",
    "./workloads/ownership",
    "./workloads/pool",
    "./master/table/...",
]
NOT_UNIT = {"test", "build"}
UNIT = [f"./{d.name}/..." for d in sorted(ROOT.glob("[a-z]*/")) if d.name not in NOT_UNIT and any(d.rglob("*.go"))]


@dataclass
class Outcome:
    """What the output of a step says: how many tests passed and failed, text for the log, and the part that failed."""

    passed: int = 0
    failed: int = 0
    log: str = ""
    failure: list[str] = field(default_factory=list)


def read_plain(output: str) -> Outcome:
    """Reads a command that counts nothing."""
    return Outcome(log=output, failure=output.splitlines()[-SHOWN:])


def read_pytest(output: str) -> Outcome:
    """Reads pytest's last line."""

    def count(pattern: str) -> int:
        return sum(int(number) for number in re.findall(pattern, output))

    failure = output.splitlines()[-SHOWN:]
    return Outcome(count(r"(\d+) passed"), count(r"(\d+) (?:failed|errors?)\b"), output, failure)


def before_logs(said: str) -> str:
    """What a failed test said itself: the logs of its nodes follow that, and are long."""
    return re.split(r"(?m)^ *cluster\.go:\d+: --- ", said, maxsplit=1)[0]


def read_go(output: str) -> Outcome:
    """Reads the events of `go test -json`; what is no event comes from the compiler."""
    outcome, said, results = Outcome(), defaultdict(list), {}
    hung = None
    for line in output.splitlines(keepends=True):
        if not line.startswith('{"'):
            outcome.log += line
            outcome.failure.append(line.rstrip())
            continue
        event = json.loads(line)
        test = (event.get("Package") or event.get("ImportPath"), event.get("Test"))
        text = event.get("Output", "")
        outcome.log += text
        said[test].append(text)
        if text.startswith("panic: test timed out"):
            hung = test
        if event["Action"] in ("pass", "fail") and event.get("Test"):
            results[test] = event["Action"]
        if event["Action"] in ("fail", "build-fail"):
            outcome.failure += before_logs("".join(said[test])).splitlines()[-SHOWN:]
    if hung:
        dump = "".join(said[hung]).partition("panic: test timed out")[2].splitlines()
        outcome.failure += [*dump[:8], *[line for line in dump if str(ROOT) in line][:SHOWN]]
    # A test that has subtests is counted by them.
    parents = {(package, name.rpartition("/")[0]) for package, name in results}
    leaves = [result for test, result in results.items() if test not in parents]
    outcome.passed, outcome.failed = leaves.count("pass"), leaves.count("fail")
    return outcome


@dataclass
class Step:
    """One command, its bound in seconds, and the reader of its output."""

    name: str
    command: list[str]
    seconds: int
    read: Callable[[str], Outcome] = read_plain


def go_test(name: str, *arguments: str, seconds: int, each: int = 0) -> Step:
    """``each`` bounds one package, well within the step: so a test that hangs is named, with its stacks."""
    return Step(name, ["go", "test", "-json", "-timeout", f"{each or seconds - 120}s", *arguments], seconds, read_go)


def pytest(name: str, *paths: str, seconds: int) -> Step:
    return Step(name, [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *paths], seconds, read_pytest)


# The bounds end what hangs. They leave room for a busy machine that has compiled nothing yet.
STEPS = [
    Step("vet", ["go", "vet", "./..."], 900),
    go_test("go", *UNIT, seconds=1500, each=600),
    pytest("python", "sdk/python/tests", seconds=1200),
    go_test("race", "-race", "-short", *RACE, seconds=1800, each=600),
    go_test("system", "-count=1", "./test", "./test/harness/...", seconds=1500),
    go_test("nodes", "-count=1", "-parallel=3", "./test/several", seconds=1500),
    Step("native", ["scripts/cpp.sh", "test"], 1200),
    pytest("cpp", "test/cpp", seconds=1500),
    pytest("devices", "test/devices", seconds=900),
    pytest("java", "test/java", seconds=1200),
    pytest("languages", "test/languages", seconds=1200),
    pytest("tasks", "test/tasks", seconds=1200),
    Step("dashboard", ["scripts/dashboard.sh", "test"], 1200, read_pytest),
    pytest("conformance", "test/conformance/python", seconds=1200),
    Step("sanitizers", ["scripts/cpp.sh", "sanitize"], 1200),
    pytest("examples", "examples/python", seconds=900),
    pytest("installs", "-rfEs", "test/installs", seconds=1500),
]

# These steps leave a core idle. In a whole run it compiles for a later step, which reports whatever fails in that.
MEANWHILE = {
    "python": ["go", "list", "-race", "-export", "-test", "-deps", *RACE],
    "conformance": ["scripts/cpp.sh", "instrument", "thread", "address,undefined"],
}


def run_and_compile(step: Step) -> Outcome:
    """Runs one step, and beside it what MEANWHILE names."""
    command = ["nice", "-n", "19", *MEANWHILE.get(step.name, ["true"])]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        return run(step)


def run(step: Step) -> Outcome:
    """Runs one step and prints a line about it, and what failed."""
    print(f"{step.name:<12}", end="", flush=True)
    began = time.monotonic()
    process = subprocess.Popen(
        step.command,
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    try:
        output, _ = process.communicate(timeout=step.seconds)
    except subprocess.TimeoutExpired:
        process.kill()
        output = process.communicate()[0] + f"\nended after {step.seconds} s\n"
    outcome = step.read(output)
    if process.returncode != 0:
        outcome.failed = max(outcome.failed, 1)
    log = LOGS / f"{step.name}.log"
    log.write_text(outcome.log)

    counts = (
        f"{outcome.passed:>5} passed {outcome.failed:>5} failed" if outcome.passed + outcome.failed else f"{'ok':>12}"
    )
    print(f"{counts:<25} {time.monotonic() - began:>7.1f} s", flush=True)
    for reason in re.findall(r"(?m)^SKIPPED \S+ \S+ (.*)", output):
        print(f"  skipped: {reason}", flush=True)
    if outcome.failed:
        print("\n".join(["", *outcome.failure, ""]))
        print(f"all of it: {log.relative_to(ROOT)}; again alone: make test ONLY={step.name}\n", flush=True)
    return outcome


def main() -> int:
    """Runs the named steps, or all of them."""
    unknown = set(sys.argv[1:]) - {step.name for step in STEPS}
    if unknown:
        print(f"no step {', '.join(sorted(unknown))}; there are {', '.join(step.name for step in STEPS)}")
        return 2
    signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored in a background job, and tests press Ctrl-C
    LOGS.mkdir(parents=True, exist_ok=True)
    os.environ["PYTHONPATH"] = str(ROOT / "sdk" / "python")
    os.environ["PATH"] = f"{ROOT / 'build'}:{os.environ['PATH']}"
    os.environ["YR_BIN"] = str(ROOT / "build" / "yr")
    outcomes = [run(step) for step in STEPS if step.name in sys.argv[1:]] or list(map(run_and_compile, STEPS))
    failed = sum(outcome.failed for outcome in outcomes)
    print(f"\n{sum(outcome.passed for outcome in outcomes)} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
