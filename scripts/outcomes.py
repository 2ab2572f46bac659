"""Reads the output of go test, pytest and GoogleTest for scripts/test.py: counts, reasons of skips, and failures."""

from __future__ import annotations

import json
import re
import textwrap
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SHOWN = 80  # lines of a failure
SUMMARY_WIDTH = 500  # characters for one failed test at the end of a run
NO_REASON = "no reason given"
KNOWN_FAULT = "known fault: "  # begins the reason of an expected failure, and is followed by the fault's name
PYTEST_CLOSING = r"(?m)^(?:=+ )?\d+ \w+.* in [\d.]+s\b.*"


@dataclass
class Outcome:
    """The result of a command or a step."""

    passed: int = 0
    failed: int = 0
    skips: Counter[str] = field(default_factory=Counter)  # skipped tests by reason
    known_faults: Counter[str] = field(default_factory=Counter)  # expected failures by the name of the fault
    log: str = ""
    failure: list[str] = field(default_factory=list)  # the lines to print if the step failed
    failed_tests: list[str] = field(default_factory=list)  # one line each, with the first message if there is one
    seconds: float = 0

    @property
    def skipped(self) -> int:
        """The number of skipped tests."""
        return sum(self.skips.values())

    @property
    def ran(self) -> bool:
        """Whether any test has a result other than a skip."""
        return bool(self.passed or self.failed or self.known_faults)

    def counts(self, width: int = 0) -> list[str]:
        """Returns each count with its name, padded to a width for a table."""
        numbers = {"passed": self.passed, "failed": self.failed, "skipped": self.skipped}
        numbers["failed as expected"] = sum(self.known_faults.values())
        return [f"{number:>{width}} {name}" for name, number in numbers.items()]

    def skip(self, reason: str, count: int = 1) -> None:
        """Counts tests that have neither passed nor failed: as expected failures if the reason names a known fault."""
        if reason.startswith(KNOWN_FAULT):
            self.known_faults[reason.removeprefix(KNOWN_FAULT)] += count
        else:
            self.skips[reason or NO_REASON] += count

    def add(self, other: Outcome) -> None:
        """Adds the result of another command."""
        self.passed += other.passed
        self.failed += other.failed
        self.skips += other.skips
        self.known_faults += other.known_faults
        self.log += other.log
        self.failure += other.failure if other.failed else []
        self.failed_tests += other.failed_tests
        self.seconds += other.seconds

    def fail(self, problem: str) -> None:
        """Records a failure that no test has reported."""
        self.failed = max(self.failed, 1)
        self.failure.append(problem)
        self.failed_tests.append(problem)
        self.log += f"\n{problem}\n"


def total(pattern: str, text: str) -> int:
    return sum(int(number) for number in re.findall(pattern, text))


def read_pytest(output: str) -> Outcome:
    """Reads the summary of `pytest -rsx`. The text before it may quote the output of another pytest."""
    outcome = Outcome(log=output, failure=output.splitlines()[-SHOWN:])
    output = output.replace("\r\n", "\n")  # an emulator's console
    closing = "".join(re.findall(PYTEST_CLOSING, output)[-1:])
    outcome.passed = total(r"(\d+) passed", closing)
    outcome.failed = total(r"(\d+) (?:failed|errors?)\b", closing)
    summary = output.rpartition(" short test summary info ")[2]
    outcome.failed_tests = re.findall(r"(?m)^(?:FAILED|ERROR) (.*)", summary)
    summary = re.split(PYTEST_CLOSING, summary)[-2:][0]  # a run that has no summary may quote one
    for count, reason in re.findall(r"(?m)^SKIPPED \[(\d+)\] \S+ (.*)", summary):
        outcome.skip(reason, int(count))
    for reason in re.findall(r"(?m)^XFAIL .* - (.*)", summary):
        outcome.skip(reason)
    explained = outcome.skipped + sum(outcome.known_faults.values())
    if (unexplained := total(r"(\d+) (?:skipped|xfailed)", closing) - explained) > 0:
        outcome.skip(NO_REASON, unexplained)
    return outcome


def read_gtest(output: str) -> Outcome:
    """Reads `ctest --verbose` of GoogleTest programs that run with --gtest_brief."""
    text = re.sub(r"(?m)^\d+: ?", "", output)  # ctest puts the number of the program before each line
    # The tests after a failed one may print much, so the report ends with the first failure, if there is one.
    until_failure = "".join(re.split(r"(?m)^(\[  FAILED  \] .*)", text, maxsplit=1)[:2])
    outcome = Outcome(log=output, failure=until_failure.splitlines()[-SHOWN:])
    outcome.passed = total(r"(?m)^\[  PASSED  \] (\d+) test", text)
    outcome.failed_tests = re.findall(r"(?m)^\[  FAILED  \] (.*) \(\d+ ms\)$", text)
    outcome.failed = len(outcome.failed_tests)
    outcome.skips.update(reason or NO_REASON for reason in re.findall(r"(?m)^\S+:\d+: Skipped\n(.*)", text))
    return outcome


def before_logs(said: str) -> str:
    """Returns the output of a failed Go test without the long logs of its nodes."""
    return re.split(r"(?m)^ *cluster\.go:\d+: --- ", said, maxsplit=1)[0]


def excerpt(said: str) -> list[str]:
    """Returns the first lines of a failed Go test, which name it and often the cause, and its last lines."""
    lines = before_logs(said).splitlines()
    return lines if len(lines) <= SHOWN else [*lines[: SHOWN // 4], "...", *lines[-SHOWN * 3 // 4 :]]


def go_failure_line(name: str, said: str) -> str:
    """Returns one line for a failed Go test: its name, and testify's report or else its messages."""
    text = before_logs(said)
    messages = text.partition("Error Trace:")[2] or re.sub(r"(?m)^ *(===|---) [A-Z]+\b.*", "", text)
    return textwrap.shorten(f"{name} - {messages}", SUMMARY_WIDTH, placeholder=" ...")


def skip_reason(said: str) -> str:
    """Returns the last message of a skipped Go test, which is the argument of t.Skip."""
    messages = re.findall(r"(?m)^ +\S+\.go:\d+: (.*)", said)
    return str(messages[-1]) if messages else ""


def read_go(output: str) -> Outcome:
    """Reads the events of `go test -json`. Other lines come from the compiler."""
    outcome, log, hung = Outcome(), [], None
    said: dict[tuple[str, str], list[str]] = defaultdict(list)
    results: dict[tuple[str, str], str] = {}
    for line in output.splitlines(keepends=True):
        if not (line.startswith('{"') and line.endswith("}\n")):
            log.append(line)
            outcome.failure.append(line.rstrip())
            continue
        event = json.loads(line)
        test = (event.get("Package") or event.get("ImportPath"), event.get("Test", ""))
        text = event.get("Output", "")
        log.append(text)
        said[test].append(text)
        if text.startswith("panic: test timed out"):
            hung = test
        if event["Action"] in ("pass", "fail", "skip") and event.get("Test"):
            results[test] = event["Action"]
        if event["Action"] in ("fail", "build-fail"):
            outcome.failure += excerpt("".join(said[test]))
    if hung:
        dump = "".join(said[hung]).partition("panic: test timed out")[2].splitlines()
        outcome.failure += [*dump[:8], *[line for line in dump if str(ROOT) in line or "\tyr/" in line][:SHOWN]]
    # A test that has subtests is counted by them, unless it has skipped its own rest.
    parents = {(package, name[: slash.start()]) for package, name in results for slash in re.finditer("/", name)}
    leaves = {test: result for test, result in results.items() if test not in parents or result == "skip"}
    counts = Counter(leaves.values())
    outcome.passed, outcome.failed, outcome.log = counts["pass"], counts["fail"], "".join(log)
    for test, result in leaves.items():
        if result == "skip":
            outcome.skip(skip_reason("".join(said[test])))
    failed = [test for test, result in leaves.items() if result == "fail"]
    outcome.failed_tests = [go_failure_line(test[1], "".join(said[test])) for test in failed]
    return outcome
