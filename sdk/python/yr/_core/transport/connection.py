"""Connects a session's socket, performs the handshake, and defines the connection errors."""

from __future__ import annotations

import errno
import socket
from struct import Struct
from typing import Any, cast

from yr._core.protocol import control, wire
from yr._core.protocol.wire import FrameError

CONNECT_TIMEOUT = 10.0
SEND_BUFFER = 256 << 10  # bytes, which the kernel doubles; the sender of a larger batch sleeps until there is room
RECV_TICK = 0.5  # seconds a blocking read may take before the deadline is looked at again


class ConnectError(Exception):
    """The agent refused the session or could not be reached. ``code`` is public."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Dismissed(Exception):
    """The agent hung up on a worker that was starting: its job has ended, nothing is left to do."""


class SessionLost(Exception):
    """The connection is gone for good; the text says why and what to do."""


class HungUp(ConnectionResetError):
    """The other end closed the connection."""

    def __init__(self) -> None:
        super().__init__(errno.ECONNRESET, "the daemon closed the connection")


class _QuietSocket(socket.socket):
    """A socket that closes without a ``ResourceWarning`` if an exception has left it to the garbage collector.

    Python runs signal handlers while it formats that warning, and discards their exceptions, such as that of Ctrl-C.
    """

    __slots__ = ()
    __del__ = socket.SocketType.close  # a C function


def connect_socket(path: str) -> socket.socket:
    """Connect to the agent's Unix socket."""
    is_patched = socket.socket.__module__ != "socket"  # as by gevent
    sock = (socket.socket if is_patched else _QuietSocket)(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        sock.settimeout(CONNECT_TIMEOUT)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SEND_BUFFER)
        sock.connect(path)
        return adapted(sock)
    except BaseException:
        sock.close()
        raise


def adapted(sock: socket.socket) -> socket.socket:
    """Return a connected socket with a timeout in a form that a session can use, also if it is gevent's."""
    if not type(sock).__module__.startswith("gevent"):
        return sock
    from yr._core.transport.cooperative import CooperativeSocket

    return cast("socket.socket", CooperativeSocket(sock))


def read_frame(sock: socket.socket) -> tuple[int, int, int, bytes]:
    """Read one whole frame with a blocking socket; return ``(type, flags, corr, body)``."""
    head = _read_exactly(sock, wire.HEADER_LEN)
    length, kind, flags, corr = wire.decode_header(head)
    return kind, flags, corr, _read_exactly(sock, length)


def _read_exactly(sock: socket.socket, n: int) -> bytes:
    parts = []
    while n:
        part = sock.recv(min(n, 1 << 20))
        if not part:
            raise HungUp
        parts.append(part)
        n -= len(part)
    return b"".join(parts)


def handshake(sock: Any, hello: dict[str, Any], progress_fd: int) -> dict[str, Any]:
    """Send HELLO over a new connection, and return the Welcome. Raises ``ConnectError`` if the agent refuses."""
    try:
        data = wire.hello(control.encode(control.HELLO, hello))
        if progress_fd >= 0:
            rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, progress_fd.to_bytes(4, "little"))]
            data = data[sock.sendmsg([data], rights) :]
        if data:  # sending nothing fails too, if the agent has already answered and hung up
            sock.sendall(data)
        kind, _, _, body = read_frame(sock)
        if kind == wire.REJECT:
            status = control.decode(control.STATUS, body)
            raise ConnectError(status["code"], status["message"])
        if kind != wire.WELCOME:
            raise FrameError(f"expected WELCOME, got {wire.NAMES.get(kind, kind)}")
        sock.settimeout(None)
        seconds = int(RECV_TICK)
        timeval = Struct("ll").pack(seconds, int((RECV_TICK - seconds) * 1e6))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeval)
        return control.decode(control.WELCOME, body)
    except BaseException:
        sock.close()
        raise
