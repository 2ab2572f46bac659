"""Runs a program of ../drivers, which has the session and checks every byte, and tells it what to do.

A command is a line of words, and its response is ``ok TEXT`` or ``CODE MESSAGE``. Only labels pass through the pipes.

    session  open|close TENANT
    object   put|get|drop LABEL, derive LABEL NODE SOURCE
    instance create STEP NODE, add|answer STEP LABEL, run STEP COMMAND, terminate STEP
    worker   NODE STEP COMMAND
    key      set|store KEY LABEL, get|delete KEY
    client   open|close HOST, set KEY LABEL, get|delete KEY
    producer open STREAM OPTION..., send STREAM LABEL, flush|close|delete STREAM
    consumer open STREAM OPTION..., receive|close STREAM
"""

from __future__ import annotations

import os
import queue
import re
import subprocess
import sys
from pathlib import Path
from typing import IO

import yr
from remote import TIMEOUT
from step import STEPS_AT_ONCE, Program

BUILD = Path(__file__).parents[3] / "build"
CLASS_PATH = f"{BUILD}/mixed/driver.jar:{BUILD}/java/yr-api-sdk-1.0.0.jar"
COMMANDS = {
    "cpp": [f"{BUILD}/mixed/driver"],
    "java": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", CLASS_PATH, "Driver"],
    "go": [f"{BUILD}/mixed/godriver"],
}
NOT_FOUND = 420003
# C++ and Java keep openYuanrong's codes. These patterns of responses give the code that Python has for the same error.
PYTHON_CODES = {
    r"4005 .*Get timeout 0ms": NOT_FOUND,
    rf"4005 .*Get timeout {TIMEOUT}000ms\. all failed": 4299,
    r"2002 .*SIG(KILL|TERM)": 3001,
    r"4298 ": 423009,
    r"4299 .*stream: the daemon of node \w+ was restarted": 423005,
    r"420013 ": 4204,
    r"421001 ": 9010,
}


def result_of(response: str) -> str:
    """Return the text of a response, or raise its error."""
    code, _, text = response.strip().partition(" ")
    if code == "ok":
        return text
    assert code not in ("", "0"), text or "the driver has ended"
    same = (same for pattern, same in PYTHON_CODES.items() if re.match(pattern, response))
    raise yr.YRRuntimeError(code=next(same, int(code)), message=response.strip())


class Driver:
    """A process in the program's language, with a thread for each running step."""

    def __init__(self, program: Program) -> None:
        self._idle: queue.Queue[tuple[IO[str], IO[str]]] = queue.Queue()
        theirs = []
        for _ in range(STEPS_AT_ONCE):
            commands, responses = os.pipe(), os.pipe()
            self._idle.put((os.fdopen(commands[1], "w"), os.fdopen(responses[0], errors="replace")))
            theirs.append((commands[0], responses[1]))
        variables = {
            "YR_JWT_TOKEN": program.token,
            "YR_CPP_SDK": f"{BUILD}/cpp/sdk",
            "YR_LOG_LEVEL": "WARN",
            "TEST_CPP_LIBRARY": f"{BUILD}/mixed/libdriver.so",
            "TEST_HOME_NODE": program.node,
        }
        argv = COMMANDS[program.language] + [f"/dev/fd/{reads},/dev/fd/{writes}" for reads, writes in theirs]
        descriptors = [descriptor for pair in theirs for descriptor in pair]
        self._process = subprocess.Popen(argv, env={**os.environ, **variables}, pass_fds=descriptors, stdout=sys.stderr)
        for descriptor in descriptors:
            os.close(descriptor)

    def __call__(self, *words: str) -> str:
        """Run a command."""
        commands, responses = self._idle.get()
        try:
            print(*words, file=commands, flush=True)
            return result_of(responses.readline())
        finally:
            self._idle.put((commands, responses))

    def close(self) -> None:
        """End the process, which must exit normally."""
        for _ in range(STEPS_AT_ONCE):
            for pipe in self._idle.get():
                pipe.close()
        status = self._process.wait(TIMEOUT)
        assert status == 0, f"the driver has ended with status {status}"
