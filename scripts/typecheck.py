"""make lint: checks the types of the Python source with mypy, strictly, for Linux and for macOS.

    scripts/typecheck.py

Files that are older than this check may have the kinds of errors that scripts/typecheck.txt names for them. A kind
that a file no longer has is taken off that list, which nothing is ever added to.
"""

from __future__ import annotations

import re
import subprocess
import sys
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
LIST = ROOT / "scripts" / "typecheck.txt"
ERROR = re.compile(r"^(?P<file>[^:]+):\d+: error: .* \[(?P<kind>[a-z-]+)\]$")
# The code in these files runs only on a node's machine, so it may use names that macOS lacks.
NODE_ONLY = tuple(
    f"sdk/python/yr/{path}"
    for path in (
        *("_worker/interrupts.py", "_workloads/tasks/worker/runners/", "adapters/lmcache.py"),
        *("sandbox/_guard.py", "sandbox/_kernel.py"),
        # A remote driver maps no shared memory.
        *("_base/pickling/copying.py", "_core/shared_memory/memfd.py", "_core/shared_memory/shm.py"),
        *("_workloads/services/threads.py", "_workloads/services/watchdog.py"),
    )
)


def mypy(*options: str) -> list[str]:
    """Return the lines of mypy's report, or exit if mypy itself fails."""
    command = [sys.executable, "-m", "mypy", *options]
    checked = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if checked.returncode not in (0, 1):
        sys.exit(checked.stdout + checked.stderr)
    return checked.stdout.splitlines()


def main() -> int:
    """Run mypy; return 1 if it finds what the list does not have."""
    with ThreadPoolExecutor(1) as pool:
        for_darwin = pool.submit(mypy, "--platform=darwin", "--cache-dir=.mypy_cache/darwin", "sdk/python/yr")
        linux, darwin = mypy(), for_darwin.result()
    older = {file: set(kinds) for file, *kinds in map(str.split, LIST.read_text().splitlines())}
    left: dict[str, set[str]] = defaultdict(set)
    unportable = [line for line in darwin if ERROR.match(line) and line not in linux and not line.startswith(NODE_ONLY)]
    for line in unportable:
        print(f"{line} (on macOS; see sdk/python/yr/_base/system.py)")
    failed = bool(unportable)
    for line in linux:
        error = ERROR.match(line)
        if error and error["kind"] in older.get(error["file"], ()):
            left[error["file"]].add(error["kind"])
        elif ": error: " in line:
            print(line)
            failed = True
    if left != older:
        LIST.write_text("".join(f"{file} {' '.join(sorted(kinds))}\n" for file, kinds in sorted(left.items())))
        print("scripts/typecheck.txt has become shorter: commit it")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
