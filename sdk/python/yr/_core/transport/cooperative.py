"""Makes a socket of gevent keep the two promises on which a session relies.

gevent waits whenever the kernel says EAGAIN. So ``MSG_DONTWAIT`` would block, and ``SO_RCVTIMEO`` would never let a
reader look at its deadline.
"""

from __future__ import annotations

import errno
import select
import socket
import struct
from typing import Any, Callable

from yr._base.origin import ours


class CooperativeSocket:
    """Without a timeout, the socket inside never waits. This class then waits in ``poll``, which gevent has patched."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._read_ms: float | None = None  # the value of SO_RCVTIMEO

    def __getattr__(self, name: str) -> Any:
        return getattr(self._sock, name)

    def settimeout(self, seconds: float | None) -> None:
        """See ``socket.settimeout``."""
        self._sock.settimeout(seconds or 0)

    def setsockopt(self, level: int, option: int, value: Any) -> None:
        """See ``socket.setsockopt``."""
        if (level, option) == (socket.SOL_SOCKET, socket.SO_RCVTIMEO):
            seconds, microseconds = struct.unpack("ll", value)
            self._read_ms = seconds * 1000 + microseconds / 1000
        self._sock.setsockopt(level, option, value)

    def recv(self, size: int, flags: int = 0) -> Any:
        """See ``socket.recv``."""
        return self._attempt(lambda: self._sock.recv(size, flags), flags, select.POLLIN, self._read_ms)

    def recv_into(self, buffer: Any, size: int = 0, flags: int = 0) -> Any:
        """See ``socket.recv_into``."""
        return self._attempt(lambda: self._sock.recv_into(buffer, size, flags), flags, select.POLLIN, self._read_ms)

    def send(self, data: Any, flags: int = 0) -> Any:
        """See ``socket.send``."""
        return self._attempt(lambda: self._sock.send(data, flags), flags, select.POLLOUT, None)

    def _attempt(self, call: Callable[[], Any], flags: int, event: int, timeout_ms: float | None) -> Any:
        while True:
            try:
                return call()
            except BlockingIOError as e:
                if flags & socket.MSG_DONTWAIT or not ours(e):
                    raise
            poller = select.poll()
            poller.register(self._sock, event)
            if not poller.poll(timeout_ms):
                raise BlockingIOError(errno.EAGAIN, "nothing has arrived")
