"""Starts a worker in a container, where there is no template, and exports the packages that such a worker needs."""

from __future__ import annotations

import faulthandler
import os
import sys
from typing import NoReturn

_SIGNALED = 128  # plus a signal's number is the exit code, as in a shell


def main() -> NoReturn:
    """Run the worker as a child. Process 1 must reap orphans, and the kernel does not deliver all signals to it."""
    worker = os.fork()
    while worker:
        pid, status = os.wait()
        if pid == worker:
            code = os.waitstatus_to_exitcode(status)
            os._exit(code if code >= 0 else _SIGNALED - code)
    sys.path[:] = [path for path in sys.path if path]
    from yr._core.transport import session
    from yr._worker.main import run

    session.GONE_SECONDS = session.RESUME_SECONDS  # nobody listens on a container's socket while the daemon restarts
    faulthandler.enable()
    sys.path[:0] = sys.argv[1:]
    sys.argv[:] = ["yr-worker", os.environ.pop("YR_WORKER_ID")]
    run(sys.argv[1], os.environ.pop("YR_WORKER_TOKEN"), os.environ["YR_AGENT_SOCKET"])


def export(target: str) -> None:
    """Copy the SDK and its dependencies to a new directory, with bytecode for this version of Python."""
    import compileall
    import shutil
    from pathlib import Path

    os.umask(0o022)
    fresh = Path(target + ".new")
    shutil.rmtree(fresh, ignore_errors=True)
    for name in ("yr", "cloudpickle", "msgpack"):
        shutil.copytree(__import__(name).__path__[0], fresh / name, ignore=shutil.ignore_patterns("__pycache__"))
    for path in fresh.rglob("*"):
        path.chmod(0o755)
    compileall.compile_dir(fresh, quiet=2)
    fresh.rename(target)
