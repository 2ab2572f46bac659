"""Builds the test binaries of Go packages into build/test/, so that no compiler runs beside the tests.

    scripts/gotests.py [VARIANT PACKAGE...]    without arguments: the programs that tests run

`go test` links every binary again on every run. A binary that is kept is linked only after its source has changed.
"""

from __future__ import annotations

import functools
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from outcomes import ROOT

VARIANTS = {"plain": [], "long": ["-tags=long"], "race": ["-race"]}
CONVERTER = ROOT / "build/test/programs/test2json"  # runs a test binary, and prints the events of `go test -json`
# Tests get the other programs from harness.Build.
PROGRAMS = ["cmd/test2json", "./test/worker", "./test/harness/spawner/counter", "./testdata/stored/stall"]


def go(*arguments: str) -> str:
    """Runs go with the settings of scripts/build.sh, whose compiled packages it then reuses."""
    settings = {"CGO_ENABLED": "1" if "-race" in arguments else "0", "GOGC": "400"}
    return subprocess.check_output(["go", *arguments], cwd=ROOT, env={**os.environ, **settings}, text=True)


@functools.cache
def packages() -> list[str]:
    """Returns the directories of all packages that have tests."""
    with_tests = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"
    listed = go("list", "-e", "-find", *VARIANTS["long"], "-f", with_tests, "./...")
    return [package.removeprefix("yr/") for package in listed.split() if not package.startswith("yr/build/")]


def binary(variant: str, package: str) -> Path:
    """Returns the path of a test binary. Go names it after its directory, so equal names need separate folders."""
    name = Path(package).name
    namesakes = [other for other in packages() if other.rpartition("/")[2] == name]
    return ROOT / "build" / "test" / f"{variant}-{namesakes.index(package)}" / f"{name}.test"


def build(variant: str, wanted: Sequence[str]) -> None:
    """Brings the binaries of these packages up to date. `make lint` runs vet."""
    by_folder = defaultdict(list)
    for package in wanted:
        by_folder[binary(variant, package).parent].append(f"./{package}")
    for folder, group in by_folder.items():
        go("test", "-c", "-trimpath", "-vet=off", "-ldflags=-s -w", *VARIANTS[variant], "-o", f"{folder}/", *group)


def build_programs() -> None:
    go("build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", f"{CONVERTER.parent}/", *PROGRAMS)


if __name__ == "__main__":
    if sys.argv[1:]:
        build(sys.argv[1], sys.argv[2:])
    else:
        build_programs()
