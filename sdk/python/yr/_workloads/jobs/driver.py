"""The instance that runs the command of a submitted job. ``workloads/jobs`` makes and calls it.

The command runs below the guard of sandboxes, so no process of it outlives this one, however this one ends.
"""

from __future__ import annotations

import contextlib
import json
import math
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from typing import IO, Any

from yr._programs import job as _job
from yr._workloads.jobs.attached import AttachedDriver, python_first
from yr.sandbox import _guard

_MAX_BUFFERED = 4 << 20  # bytes of output that wait to be fetched; the worker's own log has all
_MAX_RESPONSE = 512 << 10  # bytes per response, which are stored in one transaction
_GATHER = 0.25  # seconds that a response waits for more output, to limit writes on the masters
_GRACE = 3.0  # seconds from SIGTERM to SIGKILL
_EVICTION_GRACE = 20.0  # the same when the node evicts the job
_SIGNALLED = 128  # plus the signal's number is the exit code, as in a shell
_NOT_STARTED = 126


class Driver(AttachedDriver):
    """Runs one command, once. Every method may be called again with the same arguments."""

    def __init__(self, submission_id: str, command: str, runtime_env: dict[str, Any]) -> None:
        """Start nothing yet."""
        self._command = command
        self._env = {**os.environ, **_job.variables(submission_id, runtime_env)}
        if self._env.get("YR_RAY_HOOK"):  # yr job submit --ray
            shim = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(__file__))), "ray", "_path")
            self._env["PYTHONPATH"] = os.pathsep.join(filter(None, (shim, self._env.get("PYTHONPATH"))))
        self._has_dir = "working_dir" in runtime_env
        self._started = False
        self._stopping = threading.Event()
        self._kill_at = math.inf  # by time.monotonic()
        self._interrupted = False
        self._ended = threading.Event()  # no process is left, and the next three change no more
        self._exit_code = _SIGNALLED + signal.SIGKILL
        self._output = bytearray()
        self._dropped = 0  # bytes before _output
        self._lock = threading.Lock()  # protects _output and _dropped

    def place(self) -> dict[str, Any]:
        """Return this instance's node, address and process ID."""
        return {"node": os.environ["NODE_ID"], "ip": os.environ["HOST_IP"], "pid": os.getpid()}

    def follow(self, at: int, stop: bool) -> dict[str, Any]:
        """Start or stop the command. Return its output from byte ``at``, and with the last output its exit code."""
        if stop:
            self._kill_at = min(self._kill_at, time.monotonic() + _GRACE)
            self._stopping.set()
        if not self._started:
            self._started = True
            self._start()
        ended = self._ended.wait(_GATHER)
        with self._lock:
            self._drop(at - self._dropped)
            exit_code = self._exit_code if ended and len(self._output) <= _MAX_RESPONSE else None
            text = bytes(self._output[:_MAX_RESPONSE])
            return {"at": self._dropped, "text": text, "exit_code": exit_code, "interrupted": self._interrupted}

    def interrupt(self) -> None:
        """Send SIGTERM because the node drains. The command may run for as long as the node does."""
        if not self._ended.is_set() and not self._stopping.is_set():
            self._interrupted = True
            self._stopping.set()

    def __yr_shutdown__(self, seconds: int) -> None:
        """Give the command time to save its work."""
        if self._started:
            self.interrupt()
            self._ended.wait(min(seconds, _EVICTION_GRACE))

    def _start(self) -> None:
        scratch = tempfile.mkdtemp(prefix="yr_job_")  # the guard removes it
        self._env["PATH"] = os.pathsep.join([*python_first(scratch), self._env.get("PATH", os.defpath)])
        order = {
            "id": 0,
            "argv": ["/bin/sh", "-c", self._command],
            "cwd": os.getcwd() if self._has_dir else tempfile.mkdtemp(dir=scratch),
            "env": self._env,
            "out": "/proc/self/fd/1",
            "err": "/proc/self/fd/1",
        }
        _guard.adopt_orphans()  # those of a guard that is killed
        orders, theirs = socket.socketpair()
        with theirs:
            guard = subprocess.Popen(
                [sys.executable, "-I", "-S", _guard.__file__, str(theirs.fileno()), scratch],
                pass_fds=[theirs.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                bufsize=0,
                start_new_session=True,
            )
        _guard.say(orders, order)
        threading.Thread(target=self._supervise, args=(guard, orders, scratch), daemon=True).start()

    def _supervise(self, guard: subprocess.Popen[bytes], orders: socket.socket, scratch: str) -> None:
        reader = threading.Thread(target=self._read, args=(guard.stdout,), daemon=True)
        stopper = threading.Thread(target=self._stop, args=(guard.pid,), daemon=True)
        try:
            reader.start()
            stopper.start()
            with orders, orders.makefile("rb") as responses:
                response = json.loads(responses.readline() or "{}")
                if self._stopping.is_set():
                    stopper.join()  # the shell exits at once, but its children get the grace period too
            guard.wait()
            _guard.end_all()  # what a guard that was killed has left
            shutil.rmtree(scratch, ignore_errors=True)
            reader.join(_GRACE)
            if "error" in response:
                self._exit_code = _NOT_STARTED
                self._append_output(f"yr: the command could not be started: {response['error']}\n".encode())
            elif "status" in response:
                status = response["status"]
                self._exit_code = status if status >= 0 else _SIGNALLED - status
        finally:
            self._ended.set()

    def _stop(self, guard: int) -> None:
        """Wait for a request to stop. Then send SIGTERM to the command's processes, and later SIGKILL."""
        self._stopping.wait()
        signaled: list[int] = []
        began = time.monotonic()
        while not self._ended.is_set():
            left = [pid for pid in _guard.below(os.getpid()) if pid != guard]
            late = time.monotonic() > self._kill_at
            if not left and (signaled or late or time.monotonic() > began + _GRACE):
                return
            if late or not signaled:
                signaled = left
                for pid in left:
                    with contextlib.suppress(OSError):
                        os.kill(pid, signal.SIGKILL if late else signal.SIGTERM)
            time.sleep(0.05)

    def _read(self, pipe: IO[bytes]) -> None:
        while text := pipe.read(1 << 16):
            self._append_output(text)

    def _append_output(self, text: bytes) -> None:
        with contextlib.suppress(OSError):  # a full disk does not end the job
            os.write(1, text)
        with self._lock:
            self._output += text
            self._drop(len(self._output) - _MAX_BUFFERED)

    def _drop(self, count: int) -> None:
        if count > 0:
            del self._output[:count]
            self._dropped += count
