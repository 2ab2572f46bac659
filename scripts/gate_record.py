"""The gate's results of one commit, in build/gate/COMMIT/record.json, and their summary. No result is ever replaced."""

from __future__ import annotations

import json
import os
import textwrap
from collections import Counter
from collections.abc import Sequence
from typing import Any

from gate_steps import PART_MINUTES, Stage
from outcomes import ROOT, Outcome

RECORDS = ROOT / "build" / "gate"
LISTED_FAILURES = 10  # of each run of a step
PASSED, FAILED, MISSING = "passed", "FAILED", "not run"


class Record:
    """Every run of each step, and the time that each stage has taken."""

    def __init__(self, commit: str) -> None:
        self.commit, self.folder = commit, RECORDS / commit
        self.file = self.folder / "record.json"
        stored = json.loads(self.file.read_text()) if self.file.exists() else {}
        self.runs: dict[str, list[dict[str, Any]]] = stored.get("runs", {})  # by step, the oldest first
        self.seconds: dict[str, float] = stored.get("seconds", {})  # by stage, with builds, repeats and interruptions

    def add(self, step: str, outcome: Outcome, report: str) -> None:
        """Adds a run of a step. `report` is the step's own text for the summary."""
        names = ("passed", "failed", "skips", "known_faults", "seconds")
        run = {name: getattr(outcome, name) for name in names}
        run.update(failed_tests=outcome.failed_tests[:LISTED_FAILURES], report=report)
        self.runs.setdefault(step, []).append(run)

    def save(self) -> None:
        """Replaces the file in one step, so that an interruption leaves the old or the new record."""
        temporary = self.file.with_suffix(".new")
        with temporary.open("w") as file:
            json.dump({"runs": self.runs, "seconds": self.seconds}, file, indent=1)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(self.file)

    def needs_run(self, step: str) -> bool:
        """Says whether a step has not run, or has failed in its last run."""
        return step not in self.runs or bool(self.runs[step][-1]["failed"])

    def result(self, step: str) -> str:
        """Returns the result of a step. One failure counts, however often the step has passed since."""
        if step not in self.runs:
            return MISSING
        return FAILED if any(run["failed"] for run in self.runs[step]) else PASSED

    def verdict(self, stages: Sequence[Stage]) -> str:
        """Returns the worst result of all steps."""
        results = {self.result(step.name) for stage in stages for step in stage.steps}
        return next((result for result in (FAILED, MISSING) if result in results), PASSED)

    def deciding_run(self, step: str) -> tuple[Outcome, str]:
        """Returns the outcome and the report of a step's first failure, or else of its only run."""
        run = dict(next((run for run in self.runs[step] if run["failed"]), self.runs[step][0]))
        report = run.pop("report")
        run.update(skips=Counter(run["skips"]), known_faults=Counter(run["known_faults"]))
        return Outcome(**run), report


def part_lines(record: Record, part: int, stages: Sequence[Stage]) -> list[str]:
    """Returns the minutes of a part, and a row for each of its steps that has run."""
    minutes = {stage.name: record.seconds.get(stage.name, 0) / 60 for stage in stages}
    expected = sum(stage.minutes for stage in stages)
    lines = [f"Part {part} took {sum(minutes.values()):.1f} minutes (expected {expected:g}, budget {PART_MINUTES})."]
    for stage in stages:
        if stage.name in record.seconds:
            lines.append(f"  {stage.name} took {minutes[stage.name]:.1f} minutes (expected {stage.minutes:g})")
        for name in (step.name for step in stage.steps if step.name in record.runs):
            outcome, _ = record.deciding_run(name)
            lines.append(f"    {name:<16}{record.result(name)} {''.join(outcome.counts(6))} {outcome.seconds:>6.0f} s")
    return lines


def summary(record: Record, stages: Sequence[Stage]) -> str:
    """Returns all that is recorded of a commit. The last line is the verdict."""
    names = [step.name for stage in stages for step in stage.steps]
    sections: dict[str, list[str]] = {"Reports": [], "Skipped": [], "Known faults": [], "Failed": []}
    total = Outcome()
    for name in (name for name in names if name in record.runs):
        outcome, report = record.deciding_run(name)
        total.add(outcome)
        if report:
            sections["Reports"] += [f"{name}:", *textwrap.indent(report, "  ").splitlines()]
        sections["Skipped"] += [f"{name}: {count} x {reason}" for reason, count in outcome.skips.items()]
        sections["Known faults"] += [f"{name}: {count} x {fault}" for fault, count in outcome.known_faults.items()]
        sections["Failed"] += [f"{name}: {line}" for line in outcome.failed_tests]
        if outcome.failed and not record.needs_run(name):
            sections["Failed"].append(f"{name}: a repeat has passed, which does not undo the failure")
    missing = " ".join(name for name in names if name not in record.runs)
    sections["Not run"] = textwrap.wrap(missing, 118, break_on_hyphens=False)

    lines = []
    for part in sorted({stage.part for stage in stages}):
        lines += part_lines(record, part, [stage for stage in stages if stage.part == part])
    for title, section in sections.items():
        lines += ["", f"{title}:", *(f"  {line}" for line in section)] if section else []
    verdict = {PASSED: "has passed", FAILED: "has FAILED", MISSING: "is incomplete"}[record.verdict(stages)]
    lines += ["", f"{', '.join(total.counts())}; the logs are in {record.folder.relative_to(ROOT)}"]
    return "\n".join([*lines, f"The gate of {record.commit[:12]} {verdict}."])
