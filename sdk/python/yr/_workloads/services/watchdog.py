"""The parent of a command that must outlive neither its worker nor a deadline, even if the node's daemon hangs.

``Watchdog`` runs this file as a program, which imports only the standard library. Each line of its input is a new
deadline, or ``STOPPING``. It adopts orphans, so it also finds the processes that have left the worker's group.
"""

from __future__ import annotations

import importlib
import math
import os
import select
import signal
import subprocess
import sys
import time
from contextlib import suppress
from typing import Any

STOPPING = b"stopping"
POLL_SECONDS = 0.1
SIGNALED = 128  # a shell adds this to the number of a signal


def clock() -> float:
    """Return seconds that also pass while the machine is suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Watchdog:
    """Runs a line for the shell in the worker's process group. ``process`` ends after all that the line has started."""

    def __init__(self, command: str, deadline: float = math.inf, **options: Any) -> None:
        line = [sys.executable, "-I", "-S", __file__, str(deadline), command]
        self.process: subprocess.Popen[bytes] = subprocess.Popen(line, stdin=subprocess.PIPE, bufsize=0, **options)

    def run_until(self, deadline: float) -> None:
        """Move the deadline, which is a value of ``clock``."""
        self._send(str(deadline).encode())

    def expect_stop(self) -> None:
        """Let the other processes finish when the shell has ended."""
        self._send(STOPPING)

    def kill(self) -> None:
        """Kill what is left of the command, and wait for its end."""
        assert self.process.stdin
        self.process.stdin.close()
        self.process.wait()

    def _send(self, line: bytes) -> None:
        assert self.process.stdin
        with suppress(BrokenPipeError, ValueError):  # the command has ended
            self.process.stdin.write(line + b"\n")


def _watch(command: str, deadline: float, guard: Any) -> int | None:
    """Run the command until its processes have to be killed. Return its status, or ``None`` at the deadline."""
    if clock() >= deadline:
        return None
    group = os.getpgrp()
    os.setpgid(0, 0)  # the node kills the worker's group, and this process has to kill the rest
    shell = os.posix_spawn(
        "/bin/sh",
        ["/bin/sh", "-c", command],
        os.environ,
        file_actions=[(os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)],
        setpgroup=group,
        setsigdef=(signal.SIGPIPE, signal.SIGXFSZ),  # Python ignores these
    )
    status, is_stopping = None, False
    while clock() < deadline:
        status = dict(guard.reap()).get(shell, status)
        has_ended = status is not None and not is_stopping
        if select.select([0], [], [], 0 if has_ended else POLL_SECONDS)[0]:
            lines = os.read(0, 1 << 20).split()  # all that the pipe holds, so no line is cut
            if not lines:
                return -signal.SIGKILL if status is None else status
            is_stopping = is_stopping or STOPPING in lines
            deadline = max([deadline, *(float(line) for line in lines if line != STOPPING)])
        elif has_ended:
            return status
    return None


def _main() -> int:
    sys.path.append(os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(__file__))), "sandbox"))
    guard = importlib.import_module("_guard")
    guard.adopt_orphans()
    try:
        status = _watch(sys.argv[2], float(sys.argv[1]), guard)
    finally:
        guard.end_all()
    if status is None:
        print("the command is killed, because it runs once and its node has not renewed its lock", file=sys.stderr)
        status = -signal.SIGKILL
    return status if status >= 0 else SIGNALED - status


if __name__ == "__main__":
    sys.exit(_main())
