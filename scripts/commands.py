"""Runs one command of a test step, and ends its processes if it fails, hangs or is interrupted."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
import time
import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from outcomes import ROOT, Outcome

CLEANUP_SECONDS = 30  # between SIGINT, on which pytest stops its nodes, and SIGKILL
STEP_VARIABLE = "TEST_STEP_ID"  # marks the processes of a step; it has no YR_, because tests remove such variables


@dataclass
class Command:
    """A program that runs tests, and the reader of its output."""

    label: str  # for the lines of progress
    argv: list[str]
    read: Callable[[str], Outcome]
    cwd: Path = ROOT
    seconds: float = 3000  # the timeout only ends what hangs


def end_group(process: subprocess.Popen[bytes]) -> None:
    """Ends the process group of a step, after giving its leader time to clean up."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGINT)
        process.wait(CLEANUP_SECONDS)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def processes_of(step_id: str) -> list[int]:
    """Returns the live processes that a step has started, directly or not."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"{STEP_VARIABLE}={step_id}".encode() in (process / "environ").read_bytes().split(b"\0"):
                found.append(int(process.name))
    return found


def end_daemons(step_id: str) -> None:
    """Ends the processes of a step that have left its group. An interrupted Go test does not stop its nodes."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in processes_of(step_id):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        deadline = time.monotonic() + CLEANUP_SECONDS
        while processes_of(step_id) and time.monotonic() < deadline:
            time.sleep(0.1)


def run(command: Command, interrupted: threading.Event) -> Outcome:
    """Runs a command until it ends, times out or is interrupted."""
    began, problem, step_id = time.monotonic(), "", uuid.uuid4().hex
    with tempfile.TemporaryFile() as output:  # a daemon that outlives the command would keep a pipe open
        process = subprocess.Popen(
            command.argv,
            cwd=command.cwd,
            env={**os.environ, STEP_VARIABLE: step_id, "PWD": str(command.cwd)},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
        while process.poll() is None:
            if interrupted.wait(0.05) or time.monotonic() - began > command.seconds:
                problem = f"{command.label} was stopped after {time.monotonic() - began:.0f} s"
                end_group(process)
        if problem or process.returncode != 0:
            end_daemons(step_id)
        output.seek(0)
        outcome = command.read(output.read().decode(errors="replace"))
    outcome.seconds = time.monotonic() - began
    if problem:
        outcome.fail(problem)
    elif process.returncode != 0 and not outcome.failed:
        outcome.fail(f"{command.label} ended with status {process.returncode}")
    return outcome
