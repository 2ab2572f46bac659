"""make gate: runs every test on one commit, records each step, and decides whether the commit may be released.

    scripts/gate.py [--part N] [STEP...]   runs the steps that have not passed yet; a stage's name stands for its steps
    scripts/gate.py --summary              prints the record of this commit
    scripts/gate.py --check                fails unless this code has passed the gate

scripts/gate_steps.py has the steps. The exit status of a run is 0 if all the steps that it has chosen have passed.
A step may write a short text for the summary into the file that TEST_STEP_REPORT names.
"""

from __future__ import annotations

import argparse
import contextlib
import fcntl
import os
import sys
import time
from collections.abc import Generator, Sequence
from dataclasses import replace
from pathlib import Path

import gate_checkout
import gate_skips
from commands import Command
from gate_record import FAILED, PASSED, RECORDS, Record, summary
from gate_steps import HANG_SECONDS, Stage, stages
from outcomes import SHOWN, Outcome
from tiers import Step

from test import prepare_process, report, run_in_phases, run_together

# These variables choose other tests or other programs. make passes ONLY on to the targets in MAKEFLAGS too.
NARROWING = ("YR_", "PYTEST_", "GTEST_", "RAPID_", "TEST_POISON_", "MAKEFLAGS", "MFLAGS", "MAKELEVEL", "MAKEOVERRIDES")
MAKE_VARIABLES = ("ONLY", "ARGS", "SEED", "SEEDS", "FAULTS", "DEVICE", "PEER", "FUZZTIME", "PROGRAM")
WIDENING = ("YR_TEST_JAVA",)  # these name programs that a test otherwise skips


def clear_environment() -> None:
    for name in list(os.environ):
        if (name.startswith(NARROWING) or name in MAKE_VARIABLES) and name not in WIDENING:
            del os.environ[name]


def require_unchanged(files: Sequence[str]) -> None:
    if files:
        sys.exit(f"The gate's results belong to a commit, but these files differ from it: {' '.join(files[:10])}")


def build(line: str) -> Outcome:
    """Runs a command that installs or compiles."""
    print(line[:120], flush=True)
    command = Command(f"`{line[:80]}`", line.split(), lambda log: Outcome(log=log), seconds=HANG_SECONDS)
    [(_, outcome)] = run_together([Step("build", [command])], 1)
    outcome.failure = outcome.log.splitlines()[-SHOWN:]
    return outcome


def run_stage(stage: Stage, builds: dict[str, Outcome]) -> Generator[tuple[Step, Outcome], None, None]:
    """Builds and runs a stage, and yields each step when it has ended. `builds` keeps the result of each command."""
    ready = []
    for step in stage.steps:
        for line in [] if step.skip else step.needs:
            if line not in builds:
                builds[line] = build(line)
            if builds[line].failed:
                yield step, builds[line]
                break
        else:
            ready.append(step)
    yield from run_in_phases(ready, stage.jobs)


def judge(step: Step, outcome: Outcome, allowed: Sequence[gate_skips.AllowedSkip]) -> None:
    """Fails a step in which nothing ran, or which has a skip that is not allowed."""
    if not (step.skip or outcome.ran):
        outcome.fail("no test of this step ran")
    for reason in outcome.skips:
        if not any(line.allows(step.name, reason) for line in allowed):
            outcome.fail(f"{gate_skips.FILE} does not allow this skip: {reason}")


def report_file(record: Record, step: Step) -> Path:
    return record.folder / f"{step.name}.report"


def record_step(record: Record, step: Step, outcome: Outcome) -> None:
    """Adds a result to the record and prints it. The log of each repeat has a folder of its own."""
    require_unchanged(gate_checkout.changed_files(record.commit))
    file = report_file(record, step)
    record.add(step.name, outcome, file.read_text() if file.exists() else "")
    record.save()
    runs = len(record.runs[step.name])
    logs = record.folder / f"run-{runs}" if runs > 1 else record.folder
    logs.mkdir(exist_ok=True)
    report(step, outcome, logs, "gate")


def run(chosen: Sequence[Stage], record: Record) -> None:
    """Runs the steps that have not passed."""
    allowed = gate_skips.allowed_skips()
    builds: dict[str, Outcome] = {}
    for stage in chosen:
        steps = [step for step in stage.steps if record.needs_run(step.name)]
        if not steps:
            continue
        print(f"\n== {stage.name}, which is expected to take {stage.minutes:g} minutes", flush=True)
        for step in steps:
            report_file(record, step).unlink(missing_ok=True)
        steps = [step.under("env", f"TEST_STEP_REPORT={report_file(record, step)}") for step in steps]
        began = time.monotonic() - record.seconds.get(stage.name, 0)
        try:
            with contextlib.closing(run_stage(replace(stage, steps=steps), builds)) as ended:
                for step, outcome in ended:
                    judge(step, outcome, allowed)
                    record.seconds[stage.name] = time.monotonic() - began
                    record_step(record, step, outcome)
        finally:
            record.seconds[stage.name] = time.monotonic() - began
            record.save()


def check() -> None:
    """Exits unless this code has passed. A failure on a commit also outweighs the pass of an older one."""
    for commit in gate_checkout.with_same_code({folder.name for folder in RECORDS.glob("*")}):
        verdict = Record(commit).verdict(stages())
        if verdict == FAILED:
            sys.exit(f"A release needs a passed gate, but that of {commit[:12]} has failed. Commit a fix first.")
        if verdict == PASSED:
            print(f"The gate of {commit[:12]} has passed.")
            return
    sys.exit("A release needs a passed gate of this commit, or of one that differs only in documents. Run `make gate`.")


def choose(every: Sequence[Stage], part: int | None, names: Sequence[str]) -> list[Stage]:
    """Returns the stages of a part, with only the named steps if there are names."""
    of_part = [stage for stage in every if part in (None, stage.part)]
    known = dict.fromkeys(name for stage in of_part for name in (stage.name, *(step.name for step in stage.steps)))
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"There is no step {', '.join(unknown)}. The steps are {', '.join(known)}.")
    return [
        replace(stage, steps=[step for step in stage.steps if not names or {stage.name, step.name} & set(names)])
        for stage in of_part
    ]


def main() -> int:
    """Runs the chosen steps, or only reads the records."""
    parser = argparse.ArgumentParser(description="Runs every test on one commit, and decides on its release.")
    parser.add_argument("--part", type=int, choices=(1, 2), help="both by default")
    parser.add_argument("--summary", action="store_true", help="print the record of this commit, and run nothing")
    parser.add_argument("--check", action="store_true", help="fail unless this code has passed the gate")
    parser.add_argument("names", nargs="*", metavar="STEP")
    arguments = parser.parse_args()
    commit = gate_checkout.head()
    if arguments.summary:
        record, every = Record(commit), stages()
        print(summary(record, every))
        return int(record.verdict(every) != PASSED)
    require_unchanged([*gate_checkout.changed_files(commit), *gate_checkout.new_files()])
    if arguments.check:
        check()
        return 0
    every = stages()
    chosen = choose(every, arguments.part, arguments.names)
    clear_environment()
    prepare_process()
    (RECORDS / commit).mkdir(parents=True, exist_ok=True)
    with (RECORDS / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("Another gate is running in this checkout.")
        record = Record(commit)
        run(chosen, record)
    print(f"\n{summary(record, every)}")
    return int(record.verdict(chosen) != PASSED)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("\nThe gate was interrupted. The same command resumes it.", file=sys.stderr)
        sys.exit(130)
