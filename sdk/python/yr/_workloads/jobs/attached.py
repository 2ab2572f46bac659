"""The methods with which a job's driver runs a command for a waiting client. workloads/jobs/attached.go calls them."""

from __future__ import annotations

import json
import os
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
from typing import Any

from yr.sandbox import _guard
from yr.sandbox._attached import Attached


class AttachedDriver:
    """Runs one command with pipes or a terminal. The command blocks until its output is read, so none is dropped."""

    def attach(self, argv: list[str], terminal: str, rows: int, columns: int) -> None:
        """Start the command. ``terminal`` is the value of TERM, or empty for pipes."""
        scratch = tempfile.mkdtemp(prefix="yr_job_")  # the guard removes it
        env = {**os.environ, "YR_SCRATCH": scratch, **({"TERM": terminal} if terminal else {})}
        env["PATH"] = os.pathsep.join([*python_first(scratch), env.get("PATH", os.defpath)])
        self._attached = Attached(argv, bool(terminal))
        self._attached.resize(rows, columns)
        orders, theirs = socket.socketpair()
        with theirs:
            guard = subprocess.Popen(
                [sys.executable, "-I", "-S", _guard.__file__, str(theirs.fileno()), scratch],
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        _guard.say(orders, {**self._attached.order, "id": 0, "cwd": os.getcwd(), "env": env})
        threading.Thread(target=self._await_exit, args=(guard, orders), daemon=True).start()

    def _await_exit(self, guard: subprocess.Popen[bytes], orders: socket.socket) -> None:
        response = {"error": "yr: the process that supervises the command was killed"}
        try:
            with orders, orders.makefile("rb") as responses:
                response = json.loads(responses.readline() or "{}") or response
            guard.wait()  # which kills the command's remaining processes
        finally:
            self._attached.ended.set_result(response)

    def read_output(self) -> dict[str, Any]:
        """Wait up to a second for ``stdout`` and ``stderr``. The last result has ``exit_code``."""
        return self._attached.read()

    def write_input(self, data: bytes | None, close: bool, rows: int, columns: int) -> int:
        """Pass on input, its end, or the terminal's size. Return the number of bytes accepted within a second."""
        if rows:
            self._attached.resize(rows, columns)
        written = self._attached.write(data) if data else 0
        if close and written == len(data or b""):
            self._attached.close_input()
        return written


def python_first(scratch: str) -> list[str]:
    """Return PATH entries that make ``python`` this interpreter, and that hold its packages' scripts."""
    for name in ("python", "python3"):
        path = os.path.join(scratch, name)
        with open(path, "w", encoding="utf-8") as script:
            script.write(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        os.chmod(path, 0o700)
    return [scratch] if sys.prefix == sys.base_prefix else [scratch, os.path.dirname(sys.executable)]
