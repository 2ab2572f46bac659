"""What `make gate` runs, in which part, and how long it should take on two cores."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Callable

import gotests
from commands import Command
from outcomes import PYTEST_CLOSING, SHOWN, Outcome, read_go, read_pytest
from tiers import JOBS, SDKS, Step, setup, tiers

PART_MINUTES = 150  # the budget of each part
CORES = 2
HANG_SECONDS = 4 * 3600  # the timeout of a target only ends what hangs, and a first run also installs much
BUILD = ["scripts/setup.sh", "scripts/build.sh", "python3 scripts/gotests.py"]
# A tier does not install or build this, and lets a few of the step's tests skip without it.
AGAINST_SKIPS = {"dashboard": ["make -s docs"], "java": setup("java25"), "system": [*SDKS, *setup("llm")]}


@dataclass
class Stage:
    """Steps that are built together and then run side by side. Stages run one after another."""

    name: str
    part: int
    minutes: float  # expected, with the builds, once everything is installed
    steps: list[Step]
    jobs: int = JOBS


def read_status(output: str) -> Outcome:
    """Reads a target that runs no tests, such as the linters. It counts as one test."""
    failed = bool(re.search(r"(?m)^make\S*: \*\*\* ", output))
    return Outcome(passed=int(not failed), log=output, failure=output.splitlines()[-SHOWN:])


def read_pytest_runs(output: str) -> Outcome:
    """Reads a target that runs pytest several times."""
    outcome, start = Outcome(), 0
    for closing in re.finditer(PYTEST_CLOSING, output):
        outcome.add(read_pytest(output[start : closing.end()]))
        start = closing.end()
    outcome.log, outcome.failure = output, outcome.failure or output.splitlines()[-SHOWN:]
    return outcome


def read_go_text(output: str) -> Outcome:
    """Reads the output of `go test -v`."""
    output = output.replace("\r\n", "\n")  # an emulator's console
    outcome = read_go(subprocess.check_output([gotests.CONVERTER], input=output, text=True))
    outcome.failure = outcome.failure or output.splitlines()[-SHOWN:]
    return outcome


def read_fuzzing(output: str) -> Outcome:
    """Reads scripts/fuzz.sh. A target whose search has not begun fails, although Go passes if it finds no target."""
    outcome = Outcome(log=output)
    for target, said in re.findall(r"(?ms)^== (\S+ \w+) \(\w+\)$(.*?)(?=^== |\Z)", output):
        if "fuzz: elapsed" in said and not re.search(r"Failing input|failure while testing seed|panic:", said):
            outcome.passed += 1
            continue
        outcome.failed += 1
        outcome.failed_tests.append(target)
        outcome.failure += [target, *said.splitlines()[-SHOWN:]]
    return outcome


def make(target: str, read: Callable[[str], Outcome], *variables: str, needs: Sequence[str] = BUILD) -> Step:
    """Returns the step of a Makefile target, which isolates its programs as it does outside of the gate."""
    # The runner sets these variables for the tiers. With YR_BIN, a cross build would pack this machine's binary.
    argv = ["env", "-u", "YR_BIN", "-u", "RAPID_SEED", "make"]
    # These targets are built before the stage. Another build could replace files that a step beside this one uses.
    argv += ["-o", "build", "-o", "cpp", "-o", "sdks"]
    return Step(target, [Command(target, [*argv, target, *variables], read, seconds=HANG_SECONDS)], list(needs))


def built(step: Step) -> Step:
    """Returns a tier's step with all that it needs as commands, so that a failed build fails only this step."""
    lines = [*BUILD, *step.needs, *AGAINST_SKIPS.get(step.name, [])]
    for variant in gotests.VARIANTS:
        if packages := [package for kind, package in step.binaries if kind == variant]:
            lines.append(f"python3 scripts/gotests.py {variant} {' '.join(packages)}")
    return replace(step, needs=lines)


def alone(part: int, minutes: float, step: Step) -> Stage:
    return Stage(step.name, part, minutes, [step])


def side_by_side(name: str, part: int, *timed: tuple[float, Step]) -> Stage:
    """Returns a stage of steps that each keep about one core busy, with their minutes. The longest start first."""
    ordered, ends = sorted(timed, key=lambda pair: -pair[0]), [0.0] * CORES
    for minutes, _ in ordered:
        ends[ends.index(min(ends))] += minutes
    return Stage(name, part, max(ends), [step for _, step in ordered], CORES)


def stages() -> list[Stage]:
    """Returns the stages in their order. Minutes are estimates unless a comment says that they were measured."""
    by_tier = {tier: [built(step) for step in steps] for tier, steps in tiers().items()}
    [mixed] = [step for step in by_tier["test-long"] if step.name == "mixed"]
    [places] = [step for step in by_tier["test-long"] if step.name == "places-long"]
    by_tier["test-long"] = [step for step in by_tier["test-long"] if step not in (mixed, places)]
    cpp, sdks = [*BUILD, *setup("cpp"), "scripts/cpp.sh build"], [*BUILD, *SDKS]
    pythons = [*sdks, *setup("pythons 3.9 3.10 3.11 3.12 3.13 3.14 3.15")]
    containers = [*sdks, *setup("containers", "multinode", "postgres", "nvidia-hook")]
    brokers = [*BUILD, *setup("kafka", "rabbitmq", "broker-clients")]
    return [
        alone(1, 4, make("lint", read_status, needs=[])),  # measured
        alone(1, 1, make("docs", read_status, needs=[])),
        Stage("test", 1, 6, by_tier["test"]),  # measured
        Stage("test-more", 1, 26, by_tier["test-more"]),  # measured
        Stage("test-long", 1, 60, by_tier["test-long"]),  # measured
        alone(1, 2, make("test-downstream", read_pytest, needs=cpp)),  # measured
        alone(1, 1, make("test-s3", read_go_text)),
        alone(1, 3, make("test-ml", read_pytest)),
        alone(1, 3, make("test-slurm", read_pytest)),
        alone(1, 8, make("test-packages", read_pytest, needs=sdks)),
        alone(1, 15, make("test-kubernetes", read_pytest)),  # measured
        alone(1, 9, make("test-arm64", read_go_text)),  # measured
        alone(1, 8, make("fuzz", read_fuzzing, "FUZZTIME=4s")),
        alone(1, 4, make("soak-durable", read_go_text)),
        alone(2, 3, make("test-counts", read_status)),
        alone(2, 10, make("soak-sim", read_go_text)),
        alone(2, 4, make("soak-keys", read_go_text, "SEEDS=40")),
        alone(2, 2, make("test-spawn", read_pytest, needs=[*BUILD, *setup("spawn")])),
        alone(2, 7, make("test-brokers", read_pytest, "MESSAGES=20000", needs=brokers)),
        alone(2, 15, make("soak-trees", read_go_text, "MINUTES=10", "COVER=1")),
        side_by_side(
            "long-targets",
            2,
            (62, mixed),  # measured
            (10, make("soak-mixed", read_go_text, "SEEDS=1", needs=mixed.needs)),  # measured
            (50, make("test-pythons", read_pytest, needs=pythons)),  # measured
            (45, make("test-ray", read_pytest, needs=[*BUILD, *setup("ray")])),
            (7, make("test-cgroup2", read_pytest, needs=[*BUILD, *setup("containers", "qemu")])),  # measured
            (6, make("test-containers", read_pytest, needs=containers).with_last_release()),  # measured
            (6, places),
            (2, make("soak-crashes", read_go_text, "SEEDS=10")),
            (3, make("soak-operator", read_go_text, "SEEDS=2")),  # measured
            (18, make("test-llm", read_pytest, needs=[*BUILD, *setup("llm")])),  # measured
            (5, make("test-devices", read_pytest_runs, needs=[*cpp, *setup("nixl")]).with_last_release()),  # measured
        ),
    ]
