"""What differs between Linux and macOS. On macOS the package is a client, and reaches nodes only over TCP.

No other module reads ``sys.platform``, so the tests can select the code for macOS on Linux.
"""

from __future__ import annotations

import signal
import socket
import struct
import sys

RUNS_NODES = sys.platform == "linux"
NO_NODE = "nodes run only on Linux; name a cluster with `yr login HOST:PORT` or YR_SERVER_ADDRESS"

_IDLE_SECONDS, _PROBE_SECONDS, _PROBES = 5, 3, 3  # of TCP keep-alive, as the node sets it

if sys.platform == "linux":
    NOWAIT = socket.MSG_DONTWAIT | socket.MSG_NOSIGNAL
    STEP_TIMEOUT_SIGNAL = signal.SIGRTMIN + 6  # a signal that programs do not use

    def configure_tcp(sock: socket.socket, timeout: float, is_session: bool) -> None:
        """Make a connection fail if its peer is gone, or acknowledges nothing for ``timeout`` seconds (0: default)."""
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(timeout * 1000))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, _IDLE_SECONDS)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, _PROBE_SECONDS)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, _PROBES)

else:
    import math

    NOWAIT = socket.MSG_DONTWAIT
    STEP_TIMEOUT_SIGNAL = signal.SIGURG  # macOS has no real-time signals

    # From <sys/socket.h> and <netinet/tcp.h> of macOS. Not every Python has names for them.
    _SO_NOSIGPIPE = 0x1022
    _TCP_KEEPALIVE, _TCP_RXT_CONNDROPTIME, _TCP_KEEPINTVL, _TCP_KEEPCNT = 0x10, 0x80, 0x101, 0x102
    _SEND_TIMEOUT = struct.pack("ll", 0, 1000)  # a timeval of 1 ms

    def configure_tcp(sock: socket.socket, timeout: float, is_session: bool) -> None:
        """Do the same as on Linux, and give ``NOWAIT`` its effect on the connection of a session."""
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        sock.setsockopt(socket.IPPROTO_TCP, _TCP_RXT_CONNDROPTIME, math.ceil(timeout))
        sock.setsockopt(socket.IPPROTO_TCP, _TCP_KEEPALIVE, _IDLE_SECONDS)
        sock.setsockopt(socket.IPPROTO_TCP, _TCP_KEEPINTVL, _PROBE_SECONDS)
        sock.setsockopt(socket.IPPROTO_TCP, _TCP_KEEPCNT, _PROBES)
        sock.setsockopt(socket.SOL_SOCKET, _SO_NOSIGPIPE, 1)
        if is_session:
            # macOS ignores MSG_DONTWAIT when it sends, but a session must keep reading while its buffer is full.
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _SEND_TIMEOUT)
