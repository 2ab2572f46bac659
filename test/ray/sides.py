"""Runs one Python command on Ray or on yr. `make test-ray` installs what it needs."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
INSTALLED = Path(sys.prefix)
WHEEL = INSTALLED / "ray-wheel"
LIBRARIES = ROOT / "build" / "tools" / "ray-libraries"  # a second environment, with torch and the releases below
RELEASES = ("2.53", "2.57", "2.61")
LOGS = ROOT / "build" / "test" / "ray"


def run(side, name, arguments, cwd, env=None, needs_wheel=False, release=None):
    """Returns the exit status and the log. On yr, Ray is not installed unless the command needs its libraries."""
    prefix, wheel = (LIBRARIES, LIBRARIES / f"ray-{release}") if release else (INSTALLED, WHEEL)
    modules = [ROOT / "sdk" / "python", HERE, *([wheel] if side == "ray" or needs_wheel or release else [])]
    environment = {
        **os.environ,
        **(env or {}),
        "PYTHONPATH": os.pathsep.join(map(str, modules)),
        "PYTHONHASHSEED": "0",  # the names of some tests come from sets
        "PATH": os.pathsep.join([str(ROOT / "build"), str(prefix / "bin"), os.environ["PATH"]]),
        "DO_NOT_TRACK": "1",
        "RAY_worker_niceness": "0",
    }
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    launcher = ["-m", "yr.ray"] if side == "yr" else []
    LOGS.mkdir(parents=True, exist_ok=True)
    log = LOGS / f"{name}-{side}.log"
    command = [ROOT / "bench" / "offline.sh", prefix / "bin" / "python", *launcher, *arguments]
    with log.open("w") as output, tempfile.TemporaryDirectory(prefix="r", ignore_cleanup_errors=True) as folder:
        environment.setdefault("RAY_TMPDIR", folder)  # Ray would join the last cluster that has left its address there
        status = subprocess.call(command, cwd=cwd, env=environment, stdout=output, stderr=output)
    return status, log
