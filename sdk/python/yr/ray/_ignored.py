"""Reads the .gitignore and .rayignore files of a working_dir."""

from __future__ import annotations

import functools
import os
import re
from pathlib import Path

from yr.worker import variable_is_on


@functools.cache  # other patterns would make another snapshot, so only init reads them again
def ignored_in(folder: str) -> list[str]:
    """Return the patterns of all those files, relative to the folder."""
    names = [".rayignore"] if variable_is_on("RAY_RUNTIME_ENV_IGNORE_GITIGNORE") else [".gitignore", ".rayignore"]
    patterns = []
    for parent, folders, _ in os.walk(folder):
        texts = (file.read_text("utf-8-sig", "replace") for name in names if (file := Path(parent, name)).is_file())
        lines = [line for text in texts for line in text.splitlines() if line.strip() and not line.startswith("#")]
        patterns += lines if parent == folder else [_below(os.path.relpath(parent, folder), line) for line in lines]
        # Datasets and virtual environments can be large, so the search skips the folders that are plainly ignored.
        skipped = set() if any(line.startswith("!") for line in lines) else {line.strip("/") for line in lines}
        folders[:] = [] if "*" in skipped else sorted(set(folders) - skipped - {".git"})
    return patterns


def _below(folder: str, line: str) -> str:
    """Return a pattern that means at the top what ``line`` means in a subfolder."""
    negation, pattern = "!" * line.startswith("!"), line.removeprefix("!")
    is_anchored = "/" in pattern.rstrip("/ ")
    literal = re.sub(r"[\\*?[]", r"\\\g<0>", folder)
    return f"{negation}/{literal}/{'' if is_anchored else '**/'}{pattern.lstrip('/')}"
