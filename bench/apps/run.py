"""run.py SYSTEM PROGRAM SCALE FOLDER: one program on one system; writes FOLDER/outcome.json for ``compare.py``.

A program is a module with ``STORE_MIB`` and ``prepare(ray, scale)``, which starts its workers, warms them up, and
returns a description of the size and the function that is timed. What that returns must be equal on both systems.
With ``NODES``, it gets that many nodes on this machine, which divide the cores and have at least one each.
"""

from __future__ import annotations

import importlib
import json
import sys
import time
from pathlib import Path

from systems import SYSTEMS


def main(system: str, name: str, scale: str, folder: str) -> None:
    program = importlib.import_module(name)
    began = time.perf_counter()
    with SYSTEMS[system](program.STORE_MIB, getattr(program, "NODES", 1), folder) as ray:
        size, work = program.prepare(ray, int(scale))
        warm = time.perf_counter()
        result = work()
        ended = time.perf_counter()
    outcome = {"size": size, "result": result, "warm": ended - warm, "whole": ended - began}
    Path(folder, "outcome.json").write_text(json.dumps(outcome))


if __name__ == "__main__":
    main(*sys.argv[1:])
