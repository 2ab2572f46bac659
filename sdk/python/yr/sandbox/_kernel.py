"""A Python session inside a sandbox. This file's text runs there with ``python3 -c``, so it imports nothing of yr.

    python3 -c TEXT SESSION MARKER TIMEOUT CELLS IPYTHON < code

Each such command is a client. It starts the session's process if there is none, passes it the code and its own output
streams, and finally prints the marker and the outcome as JSON. CELLS is the text of ``_cells``, and IPYTHON is ``True``
or ``False``. The sandbox may have Python 3.7.
"""

from __future__ import annotations

import array
import atexit
import contextlib
import gc
import io
import json
import os
import resource
import signal
import socket
import struct
import sys
import threading
import time
import traceback
import types
from typing import Any

_GRACE = 3.0  # seconds that interrupted code has to end
_START = 60.0  # seconds that a new session has to import IPython
_MAX_TEXT = 1 << 20  # characters of a value or a traceback
_FIRST_MARK = 1 << 51  # the processes of one call inherit a value of RLIMIT_RSS, which the kernel does not enforce


def _send(connection: socket.socket, message: dict[str, Any]) -> None:
    connection.sendall(json.dumps(message).encode() + b"\n")


def _is_own_user(connection: socket.socket) -> bool:
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    return bool(struct.unpack("3I", credentials)[1] == os.geteuid())


def _cut(text: str) -> str:
    return text if len(text) <= _MAX_TEXT else text[:_MAX_TEXT] + "\n[truncated]"


def _set_mark(mark: int) -> None:
    with contextlib.suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_RSS, (mark, resource.RLIM_INFINITY))


def _kill_marked(mark: int, spared: int) -> None:
    deadline, found = time.monotonic() + _GRACE, True
    while found and time.monotonic() < deadline:
        found = False
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as file:
                fields = file.read().rpartition(b")")[2].split()
                if pid != spared and int(fields[22]) == mark and fields[0] != b"Z":
                    os.kill(pid, signal.SIGKILL)
                    found = True


def _flush_and_exit(number: int, _: object) -> None:
    """End the session at a pause. Python's default would lose what open files have buffered."""
    try:
        atexit._run_exitfuncs()
        for candidate in gc.get_objects():
            with contextlib.suppress(Exception):  # it may be closed
                if issubclass(type(candidate), io.IOBase):
                    candidate.flush()
    finally:
        os._exit(128 + number)


class _Session:
    """Runs the code of one client at a time."""

    def __init__(self) -> None:
        self._own_module = sys.modules["__main__"]
        sys.modules["__main__"] = module = types.ModuleType("__main__")
        source, ipython = sys.argv[-2:]
        self._library = types.ModuleType("_cells")
        exec(source, vars(self._library))
        self._cells = self._library.open_cells(module, ipython == "True")
        self._calls = 0
        self._running: socket.socket | None = None
        self._pid = os.getpid()
        signal.signal(signal.SIGINT, self._interrupt)
        signal.signal(signal.SIGTERM, _flush_and_exit)
        os.register_at_fork(after_in_child=lambda: signal.signal(signal.SIGTERM, signal.SIG_DFL))

    def _interrupt(self, *_: object) -> None:
        if self._running:
            self._running = None
            raise KeyboardInterrupt

    def _interrupt_at_hangup(self, connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            connection.recv(1)
        if self._running is connection:
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)

    def serve(self, connection: socket.socket) -> None:
        mark = _FIRST_MARK + int.from_bytes(os.urandom(6), "little")
        _set_mark(mark)
        _send(connection, {"pid": self._pid, "mark": mark, "new": self._calls == 0})
        ancillary = connection.recvmsg(1, socket.CMSG_SPACE(8))[1]
        for target, stream in zip((1, 2), array.array("i", ancillary[0][2])):
            os.dup2(stream, target)
            os.close(stream)
        with connection.makefile("rb") as lines:
            code = json.loads(lines.readline())["code"]
        outcome = {}
        self._calls += 1
        try:
            try:
                self._running = connection
                threading.Thread(target=self._interrupt_at_hangup, args=(connection,), daemon=True).start()
                result = self._cells.run(code)
                outcome["result"] = result and _cut(result)
            finally:
                self._running = None
        except BaseException as e:
            frames = e.__traceback__
            while frames and (frames.tb_frame.f_globals is globals() or self._library.is_internal(frames.tb_frame)):
                frames = frames.tb_next
            outcome["error"] = _cut("".join(traceback.format_exception(type(e), e, frames)))
        if os.getpid() != self._pid:  # the code has forked
            os._exit(0)
        _send(connection, {**outcome, "outputs": self._cells.outputs})


def _serve(listener: socket.socket) -> None:
    os.setsid()
    null, session = os.open(os.devnull, os.O_RDWR), _Session()
    os.register_at_fork(after_in_child=listener.close)
    sys.argv, sys.path = [""], ["", *sys.path]
    while True:
        for stream in 0, 1, 2:
            os.dup2(null, stream)
        with contextlib.suppress(OSError, IndexError, ValueError), listener.accept()[0] as connection:
            if _is_own_user(connection):
                session.serve(connection)


def _connect(address: str) -> tuple[socket.socket, bool]:
    """Return a connection to the session, and whether this call has started the session."""
    started = False
    for _ in range(100):
        connection = socket.socket(socket.AF_UNIX)
        if connection.connect_ex(address) == 0 and _is_own_user(connection):
            return connection, started
        connection.close()
        with socket.socket(socket.AF_UNIX) as listener:
            try:
                listener.bind(address)
            except OSError:  # another client is starting the session
                time.sleep(0.05)
                continue
            listener.listen()
            started = True
            if os.fork() == 0:
                try:
                    _serve(listener)
                finally:
                    os._exit(1)
    raise SystemExit("another program has the address of the Python session")


def _receive(connection: socket.socket, timeout: float | None) -> dict[str, Any]:
    connection.settimeout(timeout)
    line = bytearray()
    while not line.endswith(b"\n"):
        part = connection.recv(1 << 16)
        if not part:
            raise ConnectionResetError
        line += part
    return dict(json.loads(line))


def _end_call(connection: socket.socket, session: dict[str, Any]) -> str:
    """Interrupt code that has timed out, and say what has become of the session."""
    connection.shutdown(socket.SHUT_WR)
    _kill_marked(session["mark"], session["pid"])
    try:
        _receive(connection, _GRACE)
    except OSError:
        _kill_marked(session["mark"], 0)
        return "it could not be interrupted, so the session was ended and its variables are lost"
    _kill_marked(session["mark"], session["pid"])
    return "the session keeps its variables"


def _call(address: str, timeout: float | None) -> dict[str, Any]:
    code, session = sys.stdin.buffer.read().decode(), {}
    connection, started = _connect(address)
    with connection:
        try:
            session = _receive(connection, timeout and timeout + (_START if started else _GRACE))
            connection.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [1, 2]))])
            _send(connection, {"code": code})
            outcome = _receive(connection, timeout)
        except socket.timeout:
            fate = _end_call(connection, session) if session else "the session still runs earlier code"
            outcome = {"error": f"the code timed out after {timeout:g} s; {fate}"}
        except OSError:
            outcome = {"error": "the session has ended, perhaps at the memory limit, and its variables are lost"}
    return {**outcome, "new_session": session.get("new", False)}


if __name__ == "__main__":
    _name, _marker, _timeout = sys.argv[1:4]
    _outcome = _call(f"\0yr-python-{_name}", float(_timeout) or None)
    with open(1, "wb") as _stdout:
        _stdout.write(f"\0{_marker}{json.dumps(_outcome)}\n".encode())
