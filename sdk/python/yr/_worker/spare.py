"""A copy of the template that is forked before anybody asks for it, so that the next worker waits for no fork.

The spare is the daemon's child, like a worker, and reads its order from a socket that only the template has. It ends
when the template closes that socket, or ends itself.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
from typing import Any

from . import written_pages


class Spare:
    """The template's side of one spare."""

    def __init__(self, pid: int, channel: socket.socket) -> None:
        self.pid, self._channel = pid, channel

    def start(self, order: dict[str, Any]) -> bool:
        """Make it the worker of an order; false if it has died."""
        with self._channel:
            try:
                self._channel.sendall(json.dumps(order).encode())
            except OSError:
                return False
        return True

    def close(self) -> None:
        """Let it end."""
        self._channel.close()


def fork(control: socket.socket, written: written_pages.Ranges) -> Spare | dict[str, Any] | None:
    """Return a new spare, or ``None`` if there can be none. In the spare itself, return its order when that comes."""
    try:
        ours, theirs = socket.socketpair()
    except OSError:
        return None
    with theirs:
        try:
            between = os.fork()
        except OSError:
            ours.close()
            return None
        if between == 0:
            ours.close()
            control.close()
            return _wait_as_spare(theirs, written)
    os.waitpid(between, 0)
    with contextlib.suppress(OSError, ValueError):
        return Spare(int(ours.recv(32, socket.MSG_DONTWAIT)), ours)
    ours.close()
    return None


def _wait_as_spare(channel: socket.socket, written: written_pages.Ranges) -> dict[str, Any]:
    """Fork again, so that the spare passes to the daemon. Return only in the spare, with an order."""
    with contextlib.suppress(OSError, ValueError):
        if pid := os.fork():
            channel.sendall(b"%d" % pid)
        else:
            with contextlib.suppress(OSError), open("/proc/self/comm", "wb", buffering=0) as name:
                name.write(b"yr-spare")
            written_pages.copy(written)
            order: dict[str, Any] = json.loads(b"".join(iter(lambda: channel.recv(1 << 16), b"")))
            return order
    os._exit(0)
