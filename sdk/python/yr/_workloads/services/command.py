"""Hosts a service that is a shell command. workloads/services/DESIGN.md describes the methods."""

from __future__ import annotations

import http.client
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import closing, suppress
from typing import Any, BinaryIO

from yr._workloads.services import files, watchdog
from yr._workloads.services.failure import Failure, check_reachable
from yr._workloads.services.ports import LOOPBACK, reserve
from yr._workloads.services.stop import stop_main_first

PROBE_EVERY = 0.02
PROBE_SECONDS = 5.0
MIN_PROBE_SECONDS = 0.2
MAX_CHECK_PAUSE = 1.0  # seconds between two requests for the ready path
DEFAULT_MIN_UPTIME = 5  # a command without a port counts as started once it has run this long
DRAIN_SECONDS = 1.0  # the longest wait for the end of an output, which a child of the command may hold open
LOG_TAIL = 1000  # bytes of the command's error output in a failure


class Host:
    """Starts the command, reports when it is ready, and exits when the command does."""

    def __init__(self, command: str, ready_path: str, listens: bool) -> None:
        self._command, self._ready_path, self._listens = command, ready_path, listens
        self._process: subprocess.Popen[bytes] | None = None
        self._stopping = False
        self._pause = PROBE_EVERY  # between probes; it grows with each request that the command has to answer
        self._env: dict[str, str] = {}  # of the command
        self._checking = 0  # the process group of the running health check
        self._copiers: list[threading.Thread] = []
        self._deadline: float | None = None  # of a service that runs once
        self._watchdog: watchdog.Watchdog | None = None  # enforces that deadline
        self._starting = threading.Lock()  # orders the command's start with new deadlines and the shutdown
        files.register_log()
        files.make_data_folder()

    def inspect(self) -> dict[str, Any]:
        """Say what kind of service this is."""
        kind = "http" if self._listens else "background"
        return {"interface": kind, "node": os.environ["NODE_ID"], "sticky": self._listens}

    def start(self) -> dict[str, Any]:
        """Start the command, and wait until it is ready."""
        found = self.inspect()
        port, self._port_reservation = reserve()
        env = self._env = {**os.environ, "PORT": str(port), "HOST": LOOPBACK}
        env["PATH"] = os.pathsep.join(filter(None, (env.get("PATH"), os.path.dirname(sys.executable))))
        if code := env.get("ENV_DELEGATE_DOWNLOAD"):
            env["PATH"] += f":{code}/.yr/bin"  # see cli/pyproject/scripts.go
        # It stays in the worker's process group, which the node kills when the worker ends.
        with self._starting, self._pipe_to(1) as out, self._pipe_to(2) as err:
            process = self._process = self._spawn(stdout=out, stderr=err, env=env)
        try:
            self._await_ready(process, port)
        except Failure as failure:
            return {"failure": failure.report()}
        threading.Thread(target=self._end_with, args=(process,), daemon=True).start()
        if self._listens:
            found.update(socket=f"port{port:05}{os.urandom(12).hex()}"[:32], secret=os.urandom(16).hex())
        return found

    def _spawn(self, **options: Any) -> subprocess.Popen[bytes]:
        if self._deadline is None:
            return subprocess.Popen(["/bin/sh", "-c", self._command], stdin=subprocess.DEVNULL, **options)
        self._watchdog = watchdog.Watchdog(self._command, self._deadline, **options)
        return self._watchdog.process

    def clock(self) -> float:
        """Return the time from which the node computes a deadline."""
        return watchdog.clock()

    def run_until(self, deadline: float) -> None:
        """Have the command killed at this time, unless another call moves the deadline."""
        with self._starting:
            self._deadline = deadline
            if self._watchdog:
                self._watchdog.run_until(deadline)

    def check(self, command: str, seconds: float) -> str:
        """Run a health check. Return the reason why it has failed, or an empty string."""
        with tempfile.TemporaryFile() as output:
            streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            process = subprocess.Popen(["/bin/sh", "-c", command], env=self._env, start_new_session=True, **streams)
            self._checking = process.pid
            try:
                status = process.wait(seconds)
            except subprocess.TimeoutExpired:
                return f"the check did not end within {seconds:.0f} s"
            finally:
                self._kill_check()
                process.wait()
            output.seek(max(0, output.seek(0, os.SEEK_END) - LOG_TAIL))
            printed = output.read().decode(errors="replace").strip()
        return f"the check {_ending(status)}: {printed}".removesuffix(": ") if status else ""

    def _kill_check(self) -> None:
        group, self._checking = self._checking, 0
        if group:
            with suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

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
        min_uptime = int(os.environ.get("YR_MIN_UPTIME", DEFAULT_MIN_UPTIME))
        limit = int(os.environ["RUNTIME_INITIALIZER_TIMEOUT"])
        deadline = began + limit - min(0.5, limit / 4)  # before the daemon gives up, with a better message
        while (status := process.poll()) is None:
            if self._listens:
                problem = self._probe(port, min(PROBE_SECONDS, max(deadline - time.monotonic(), MIN_PROBE_SECONDS)))
            else:
                problem = "" if time.monotonic() >= min(began + min_uptime, deadline) else "it has just begun"
            if not problem:
                return
            if self._listens and time.monotonic() > deadline:
                advice = f"have it listen on {LOOPBACK}:$PORT, or raise the initializer's timeout"
                raise Failure(
                    "initializer", f"the command was not ready within {limit} s: {problem}; {advice}{_tail()}"
                )
            time.sleep(max(0, min(self._pause, deadline - time.monotonic())))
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
            self._pause = min(2 * self._pause, MAX_CHECK_PAUSE)
            headers = {"User-Agent": "yr-health-check"}
            if name := os.environ.get("YR_READY_HOST"):
                headers.update({"Host": name, "X-Forwarded-Proto": "https"})
            try:
                connection.request("GET", self._ready_path, headers=headers)
                status = connection.getresponse().status
            except (OSError, http.client.HTTPException) as e:
                return f"{self._ready_path} gives no answer ({e!r})"
        return "" if 200 <= status < 400 else f"{self._ready_path} answers with status {status}"

    def _end_with(self, process: subprocess.Popen[bytes]) -> None:
        status = process.wait()
        if not self._stopping:
            self._kill_check()
            self._drain()
            print(f"the command {_ending(status)}; its instance is replaced", file=sys.stderr, flush=True)
            os._exit(status if status > 0 else 1)

    def __yr_shutdown__(self, seconds: int) -> None:
        self._stopping = True
        self._kill_check()
        grace = int(os.environ["PRE_STOP_TIMEOUT"])
        with self._starting:
            if self._watchdog:
                self._watchdog.expect_stop()
        if not stop_main_first(grace):
            advice = "raise pre-stop-timeout if its jobs need longer"
            print(f"the command is killed {grace} s after SIGTERM; {advice}", file=sys.stderr, flush=True)
        if self._watchdog:
            self._watchdog.kill()
        self._drain()


def _copy(pipe: int, log: int) -> None:
    while data := os.read(pipe, 1 << 16):
        with suppress(OSError):  # a full disk must not block the command
            while data:
                data = data[os.write(log, data) :]
    os.close(pipe)


def _ending(status: int) -> str:
    return f"exited with status {status}" if status >= 0 else f"was ended by signal {-status}"


def _tail() -> str:
    """Return the end of the instance's error output, to be added to a message."""
    with suppress(OSError):
        if os.path.isfile("/proc/self/fd/2"):
            with open("/proc/self/fd/2", "rb") as log:
                log.seek(max(0, log.seek(0, os.SEEK_END) - LOG_TAIL))
                if text := log.read().decode(errors="replace").strip():
                    return f". It printed: {text}"
    return ""
