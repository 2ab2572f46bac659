"""Hosts a service that is a shell command. workloads/services/DESIGN.md describes the methods."""

from __future__ import annotations

import http.client
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, BinaryIO

from . import files
from .failure import Failure, check_reachable

LOOPBACK = "127.0.0.1"
PROBE_EVERY = 0.02
PROBE_SECONDS = 5.0
SETTLE_SECONDS = 1.0  # a command without a port counts as started once it has run this long
DRAIN_SECONDS = 1.0  # the longest wait for the end of an output, which a child of the command may hold open
LOG_TAIL = 1000  # bytes of the command's error output in a failure


class Host:
    """Starts the command, reports when it is ready, and exits when the command does."""

    def __init__(self, command: str, ready_path: str, listens: bool) -> None:
        self._command, self._ready_path, self._listens = command, ready_path, listens
        self._process: subprocess.Popen[bytes] | None = None
        self._stopping = False
        self._copiers: list[threading.Thread] = []
        files.register_log()
        files.make_data_folder()

    def inspect(self) -> dict[str, Any]:
        """Say what kind of service this is."""
        kind = "http" if self._listens else "background"
        return {"interface": kind, "node": os.environ["NODE_ID"], "sticky": self._listens}

    def start(self) -> dict[str, Any]:
        """Start the command, and wait until it is ready."""
        found, port = self.inspect(), _free_port()
        env = {**os.environ, "PORT": str(port), "HOST": LOOPBACK}
        env["PATH"] = os.pathsep.join(filter(None, (env.get("PATH"), os.path.dirname(sys.executable))))
        # It stays in the worker's process group, which the node kills when the worker ends.
        with self._pipe_to(1) as out, self._pipe_to(2) as err:
            line = ["/bin/sh", "-c", self._command]
            process = self._process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=out, stderr=err, env=env)
        try:
            self._await_ready(process, port)
        except Failure as failure:
            return {"failure": failure.report()}
        threading.Thread(target=self._end_with, args=(process,), daemon=True).start()
        if self._listens:
            found.update(socket=f"port{port:05}{os.urandom(12).hex()}"[:32], secret=os.urandom(16).hex())
        return found

    def _pipe_to(self, log: int) -> BinaryIO:
        """Return a pipe that leads to a log. Given the file itself, `echo >/dev/stderr` would truncate it."""
        reading, writing = os.pipe()
        copier = threading.Thread(target=_copy, args=(reading, log), daemon=True)
        copier.start()
        self._copiers.append(copier)
        return open(writing, "wb")

    def _drain(self) -> None:
        """Wait until the logs have the last output of a command that has ended."""
        for copier in self._copiers:
            copier.join(DRAIN_SECONDS)

    def _await_ready(self, process: subprocess.Popen[bytes], port: int) -> None:
        if self._listens:
            check_reachable()
        began = time.monotonic()
        limit = int(os.environ["RUNTIME_INITIALIZER_TIMEOUT"])
        deadline = began + limit - min(0.5, limit / 4)  # before the daemon gives up, with a better message
        while (status := process.poll()) is None:
            if self._listens:
                problem = self._probe(port, min(PROBE_SECONDS, max(deadline - time.monotonic(), PROBE_EVERY)))
            else:
                problem = "" if time.monotonic() >= min(began + SETTLE_SECONDS, deadline) else "it has just begun"
            if not problem:
                return
            if self._listens and time.monotonic() > deadline:
                advice = f"have it listen on {LOOPBACK}:$PORT, or raise the initializer's timeout"
                raise Failure(
                    "initializer", f"the command was not ready within {limit} s: {problem}; {advice}{_tail()}"
                )
            time.sleep(PROBE_EVERY)
        self._drain()
        advice = "it must stay in the foreground" if status == 0 else "correct the command"
        raise Failure("load", f"the command {_ending(status)} before it was ready; {advice}{_tail()}")

    def _probe(self, port: int, seconds: float) -> str:
        """Return the reason why the command is not ready, or an empty string."""
        with closing(http.client.HTTPConnection(LOOPBACK, port, timeout=seconds)) as connection:
            try:
                connection.connect()
            except OSError:
                return f"nothing listens on port {port}"
            if not self._ready_path:
                return ""
            try:
                connection.request("GET", self._ready_path)
                status = connection.getresponse().status
            except (OSError, http.client.HTTPException) as e:
                return f"{self._ready_path} gives no answer ({e!r})"
        return "" if 200 <= status < 400 else f"{self._ready_path} answers with status {status}"

    def _end_with(self, process: subprocess.Popen[bytes]) -> None:
        status = process.wait()
        if not self._stopping:
            self._drain()
            print(f"the command {_ending(status)}; its instance is replaced", file=sys.stderr, flush=True)
            os._exit(status if status > 0 else 1)

    def __yr_shutdown__(self, seconds: int) -> None:
        self._stopping = True
        deadline = time.monotonic() + int(os.environ["PRE_STOP_TIMEOUT"])
        for pid in _others_in_group():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        while _others_in_group() and time.monotonic() < deadline:
            time.sleep(PROBE_EVERY)
        self._drain()


def _copy(pipe: int, log: int) -> None:
    while data := os.read(pipe, 1 << 16):
        with suppress(OSError):  # a full disk must not block the command
            while data:
                data = data[os.write(log, data) :]
    os.close(pipe)


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind((LOOPBACK, 0))
        return int(probe.getsockname()[1])


def _ending(status: int) -> str:
    return f"exited with status {status}" if status >= 0 else f"was ended by signal {-status}"


def _others_in_group() -> list[int]:
    """Return the living processes of the command: the shell does not pass signals on to its children."""
    found = []
    leader = 1 if "YR_CONTAINER_RUNTIME" in os.environ else os.getpid()
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            state, _, group = stat.read_bytes().rpartition(b")")[2].split()[:3]
            if int(group) == leader and state != b"Z" and int(stat.parent.name) not in (leader, os.getpid()):
                found.append(int(stat.parent.name))
    return found


def _tail() -> str:
    """Return the end of the instance's error output, to be added to a message."""
    with suppress(OSError):
        if os.path.isfile("/proc/self/fd/2"):
            with open("/proc/self/fd/2", "rb") as log:
                log.seek(max(0, log.seek(0, os.SEEK_END) - LOG_TAIL))
                if text := log.read().decode(errors="replace").strip():
                    return f". It printed: {text}"
    return ""
