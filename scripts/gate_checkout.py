"""What the gate asks git: which commit is tested, whether the files are that commit's, and which commits equal it."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Collection, Iterator

from outcomes import ROOT

SEEDS = "test/failed-seeds.txt"
FUZZ_INPUT = r"(.*/)?testdata/fuzz/Fuzz\w+/[0-9a-f]+"
# Markdown in these folders is built into the binary, or is the input of a test.
DOCUMENT = r"(?!(.*/)?(testdata|projects|configs)/).*\.md"


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)


def head() -> str:
    return git("rev-parse", "HEAD").strip()


def changed_files(commit: str) -> list[str]:
    """Returns the tracked files that differ from a commit. Seeds that failed tests have appended do not count."""
    changed = git("diff", "--name-only", "--no-renames", commit, "--").splitlines()
    seeds = ROOT / SEEDS
    if SEEDS in changed and seeds.exists() and seeds.read_text().startswith(git("show", f"{commit}:{SEEDS}")):
        changed.remove(SEEDS)
    return changed


def new_files() -> list[str]:
    """Returns the untracked files, except the inputs that a failed fuzz target has saved."""
    untracked = git("ls-files", "--others", "--exclude-standard").splitlines()
    return [file for file in untracked if not re.fullmatch(FUZZ_INPUT, file)]


def with_same_code(candidates: Collection[str]) -> Iterator[str]:
    """Yields the candidates that are HEAD, or ancestors that differ from it only in documents, the newest first."""
    for commit in git("rev-list", "--topo-order", "HEAD").split():
        if commit in candidates:
            differing = git("diff", "--name-only", "--no-renames", commit, "HEAD", "--").splitlines()
            if all(re.fullmatch(DOCUMENT, file) for file in differing):
                yield commit
