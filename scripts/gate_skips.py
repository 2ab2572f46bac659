"""Reads test/allowed-skips.txt, which has the only reasons for which a test may skip in the gate."""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import NamedTuple

from outcomes import ROOT

FILE = "test/allowed-skips.txt"


class AllowedSkip(NamedTuple):
    """A line of the file."""

    steps: list[str]
    reason: str  # in which * stands for any text

    def allows(self, step: str, reason: str) -> bool:
        """Says whether the line covers a skip."""
        return step in self.steps and fnmatchcase(reason, self.reason)


def allowed_skips() -> list[AllowedSkip]:
    """Returns the lines of the file. Each paragraph must begin with a comment that says why it is acceptable."""
    allowed = []
    for paragraph in (ROOT / FILE).read_text().strip().split("\n\n"):
        for line in paragraph.splitlines():
            if line.startswith("#"):
                continue
            steps, _, reason = line.partition(": ")
            if not reason or not paragraph.startswith("#"):
                raise ValueError(f"{FILE} needs `STEP...: REASON` below a comment that says why, but has {line!r}")
            allowed.append(AllowedSkip(steps.split(), reason))
    return allowed
