"""Offers a container's API socket on the container's loopback, for clients that only speak TCP."""

from __future__ import annotations

import contextlib
import os
import socket
import socketserver
import threading

from yr._core.transport.http import Connection


def listen() -> str:
    """Start forwarding, and return the address."""
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), _Forwarder)
    server.daemon_threads = True
    server.socket.listen(socket.SOMAXCONN)
    threading.Thread(target=server.serve_forever, name="yr-api-port", daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


class _Forwarder(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.closing(Connection(os.environ["YR_AGENT_SOCKET"], None)) as api:
            api.connect()
            responses = threading.Thread(target=_copy, args=(api.sock, self.request), daemon=True)
            responses.start()
            _copy(self.request, api.sock)
            responses.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
