"""An interactive command in a sandbox, as ``yrcli exec`` runs it."""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import struct
import termios
import weakref
from concurrent.futures import Future
from typing import Any

_WAIT = 1.0  # seconds that a read or a write waits at most
_MAX_RESPONSE = 256 << 10  # bytes per response, for each stream
_NOT_STARTED = 126
_SIGNALLED = 128  # plus the signal's number is the exit code, as in a shell


class Attached:
    """The pipes or the terminal of one command. One thread may read while another writes."""

    def __init__(self, argv: list[str], terminal: bool, no_stdin: bool = False) -> None:
        """Open the pipes or terminal. ``order`` is the request for the guard, and ``ended`` gets its response."""
        self._terminal = terminal
        self._open: list[int] = []
        weakref.finalize(self, _close, self._open)  # once no thread can be using them
        if terminal:
            self._input, theirs = self._pair(os.openpty())
            self._outputs = {"stdout": self._input}
            redirect, source, out, err = '<>"$0" >&0 2>&0', os.ttyname(theirs), os.devnull, os.devnull
        else:
            theirs, self._input = self._pair(os.pipe())
            stdout, stderr = self._pair(os.pipe()), self._pair(os.pipe())
            self._outputs = {"stdout": stdout[0], "stderr": stderr[0]}
            redirect, source, out, err = '<"$0"', _path(theirs), _path(stdout[1]), _path(stderr[1])
            source = os.devnull if no_stdin else source
        for fd in (self._input, *self._outputs.values()):
            os.set_blocking(fd, False)
        # The shell leads a new session, so a terminal that it opens is the one that controls it.
        self.order = {"argv": ["/bin/sh", "-c", f'exec "$@" {redirect}', source, *argv], "out": out, "err": err}
        self._woken, wake = os.pipe()
        self._open.append(self._woken)
        self.ended: Future[dict[str, Any]] = Future()
        self.ended.add_done_callback(lambda _: os.close(wake))
        self._last_reads = 16  # after the command ends, since background processes may print forever

    def _pair(self, fds: tuple[int, int]) -> tuple[int, int]:
        self._open += fds
        return fds

    def read(self) -> dict[str, Any]:
        """Return new output as ``stdout`` and ``stderr``, and ``exit_code`` after the last output."""
        _wait(select.POLLIN, self._woken, *self._outputs.values())
        ended = self.ended.done()
        output: dict[str, Any] = {}
        for name, fd in self._outputs.items():
            if text := _drain(fd):
                output[name] = text
        self._last_reads -= ended
        if not ended or (output and self._last_reads > 0):
            return output
        response = self.ended.result()
        if "error" in response:
            return {"stderr": f"{response['error']}\n".encode(), "exit_code": _NOT_STARTED}
        status = response["status"]
        return {**output, "exit_code": status if status >= 0 else _SIGNALLED - status}

    def write(self, data: bytes) -> int:
        """Write to the command's input, and return the number of bytes accepted."""
        if self._input not in self._open:
            raise ValueError("the command's input is closed")
        _wait(select.POLLOUT, self._input)
        try:
            return os.write(self._input, data)
        except BlockingIOError:
            return 0

    def close_input(self) -> None:
        """Send end-of-file to the command."""
        if self._terminal:
            self.write(b"\x04")
        elif self._input in self._open:
            self._open.remove(self._input)
            os.close(self._input)
            self._input = -1

    def resize(self, rows: int, columns: int) -> None:
        """Set the size of its terminal, if it has one."""
        if self._terminal:
            fcntl.ioctl(self._input, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))


def _path(fd: int) -> str:
    return f"/proc/{os.getpid()}/fd/{fd}"


def _wait(event: int, *fds: int) -> None:
    poller = select.poll()
    for fd in fds:
        poller.register(fd, event)
    poller.poll(_WAIT * 1000)


def _drain(fd: int) -> bytes:
    text = b""
    with contextlib.suppress(BlockingIOError):
        while len(text) < _MAX_RESPONSE and (more := os.read(fd, _MAX_RESPONSE)):
            text += more
    return text


def _close(fds: list[int]) -> None:
    for fd in fds:
        os.close(fd)
