"""Stops the processes of a command, the main process first. workloads/command/stop.go does the same in containers.

A server such as Celery or gunicorn lets its children finish their jobs, but they die if they get the signal too.
"""

from __future__ import annotations

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

SHELLS = ("sh", "ash", "dash", "bash", "ksh", "zsh", "busybox")
POLL_SECONDS = 0.05


def stop_main_first(seconds: float) -> bool:
    """Send SIGTERM to the main processes, and to each other once its parent has ended. Return whether all have ended.

    A shell passes no signal on, so its children count as main processes. What its trap starts later is left alone.
    """
    deadline = time.monotonic() + seconds
    signaled: set[int] = set()
    while parents := _parents_by_pid():
        if time.monotonic() > deadline:
            return False
        for pid in _main_processes(parents, below_shells=not signaled) - signaled:
            signaled.add(pid)
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        time.sleep(POLL_SECONDS)
    return True


def _main_processes(parents: dict[int, int], below_shells: bool) -> set[int]:
    found = set()
    for pid in parents:
        above = parents[pid]
        while below_shells and above in parents and _is_shell(above):
            above = parents[above]
        if above not in parents:
            found.add(pid)
    return found


def _is_shell(pid: int) -> bool:
    with suppress(OSError):
        return os.path.basename(os.readlink(f"/proc/{pid}/exe")) in SHELLS
    return False


def _parents_by_pid() -> dict[int, int]:
    """Describe the living processes of the command, which are in this worker's process group."""
    found = {}
    leader = 1 if "YR_CONTAINER_RUNTIME" in os.environ else os.getpid()
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):
            state, parent, group = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[:3]
            if int(group) == leader and state != b"Z" and pid not in (leader, os.getpid()):
                found[pid] = int(parent)
    return found
