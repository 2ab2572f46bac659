"""Backups of an application's uploads, beside tar with fsync and restic, if that is installed.

    make bench NAME=lasting [ARGS="--rounds N --files N --file-bytes N"]

The uploads are random, lie in TMPDIR, and are in the page cache.
"""

from __future__ import annotations

import argparse
import os
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from node import Node, run

PROJECT = '[tool.yr]\nname = "shop"\nlasting = ["media"]\nservices.web = { entry = "shop:count" }\n'
SHOP = "import os\ndef count(event, context): return len(os.listdir('media'))\n"
SETTLE_SECONDS = 2  # yr reads younger files again in the next backup
Figures = dict[str, tuple[float, float]]  # seconds, and megabytes that were stored


def measure(target: Path, work: Callable[[], object]) -> tuple[float, float]:
    """Return the time of some work, and the growth of a folder."""

    def megabytes() -> float:
        return sum(path.stat().st_size for path in target.rglob("*") if path.is_file()) / 1e6

    os.sync()
    before, began = megabytes(), time.perf_counter()
    work()
    return time.perf_counter() - began, megabytes() - before


def one_round(node: Node, media: Path, scratch: Path, file_bytes: int) -> Figures:
    """Measure everything once."""
    tar = f"tar -cf {scratch}/plain.tar -C {media} . && sync {scratch}/plain.tar"
    figures = {"tar with fsync": measure(scratch, lambda: run("sh", "-c", tar))}
    restic = "env", "RESTIC_PASSWORD=benchmark", "restic", "--no-cache", "-r", scratch / "restic"
    tools = {"yr": lambda: node.yr("backup", f"{scratch}/yr/")}
    if shutil.which("restic"):
        run(*restic, "init")
        tools["restic"] = lambda: run(*restic, "backup", media)
    for step in "first backup", "unchanged", "one new file":
        if step == "one new file":
            (media / os.urandom(8).hex()).write_bytes(os.urandom(file_bytes))
        figures |= {f"{name}, {step}": measure(scratch, backup) for name, backup in tools.items()}

    (scratch / "new").mkdir()
    with Node(scratch / "new", YR_PYTHON=sys.executable) as new:

        def restore() -> None:
            new.yr("restore", max(scratch.glob("yr/*.tar")))
            new.start("--token-file", node.data / "token")
            if int(new.yr("invoke", "shop/web")) != len(os.listdir(media)):
                raise SystemExit("the restored site lacks files")

        figures["yr, restore until the site answers"] = measure(scratch / "new/data/apps", restore)
    if "restic" in tools:
        out = scratch / "out"
        figures["restic, restore"] = measure(out, lambda: (run(*restic, "restore", "latest", "-t", out), run("sync")))
    return figures


def main() -> None:
    """Print the median, the least and the most of each time, and the median of the stored bytes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--files", type=int, default=5000)
    parser.add_argument("--file-bytes", type=int, default=200_000)
    options, rounds = parser.parse_args(), []
    with tempfile.TemporaryDirectory() as top, Node(Path(top), YR_PYTHON=sys.executable).start() as node:
        (project := Path(top, "project")).mkdir()
        (project / "pyproject.toml").write_text(PROJECT)
        (project / "shop.py").write_text(SHOP)
        node.yr("deploy", project)
        media = node.data / "apps/default/_applications/shop/media"
        for _ in range(options.files):
            (media / os.urandom(8).hex()).write_bytes(os.urandom(options.file_bytes))
        time.sleep(SETTLE_SECONDS)
        status = Path(f"/proc/{node.daemon()}/status")
        print("the daemon's peak memory before:", run("grep", "VmHWM", status), end="")
        for _ in range(options.rounds):
            with tempfile.TemporaryDirectory() as scratch:
                rounds.append(one_round(node, media, Path(scratch), options.file_bytes))
        print("and after:", run("grep", "VmHWM", status), end="")
    for name in rounds[0]:
        seconds, stored = zip(*(figures[name] for figures in rounds))
        spread = f"({min(seconds):.2f} to {max(seconds):.2f})"
        print(f"{name:36} {statistics.median(seconds):6.2f} s {spread:18} {statistics.median(stored):9.3f} MB")


if __name__ == "__main__":
    main()
