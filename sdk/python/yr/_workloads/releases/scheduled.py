"""The task that runs the command of a schedule. A release has it once for each such schedule, under that name."""

from __future__ import annotations

import os
import subprocess
import sys

from yr._workloads.services.stop import stop_main_first
from yr._workloads.services.watchdog import Watchdog
from yr._workloads.tasks.handles.task import task

ENTRY = f"{__name__}:run"
STOP_SECONDS = 10  # from SIGTERM to SIGKILL


class CommandFailed(Exception):
    """The command of a schedule has exited with another status than 0."""


@task(overlap=False, crashes=0, strict=False)  # nothing says that a command can safely be repeated
def run(command: str) -> None:
    """Run a line for the shell, and copy its output to the task's log."""
    path = os.pathsep.join(filter(None, (os.environ.get("PATH"), os.path.dirname(sys.executable))))
    env = {"PYTHONUNBUFFERED": "1", **os.environ, "PATH": path}
    # Given the log itself instead of a pipe, `echo >/dev/stderr` would truncate it.
    watchdog = Watchdog(f"set -e; {command}", env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    output = watchdog.process.stdout
    assert output
    with output:
        try:
            _copy_to_log(output.fileno())
        except BaseException:  # the task was canceled, or has timed out
            watchdog.expect_stop()
            stop_main_first(STOP_SECONDS)
            raise
        finally:
            watchdog.kill()
            _copy_to_log(output.fileno())
    if status := watchdog.process.returncode:
        raise CommandFailed(f"the command exited with status {status}; `yr tasks logs` shows its output")


def _copy_to_log(pipe: int) -> None:
    while data := os.read(pipe, 1 << 16):
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
