"""Serves the daemon's frames to a WSGI application. One thread reads a request, runs it and writes the response.

The event loop takes no part. ``_socket`` stands in for ``socket``, whose class gevent may have replaced.
"""

from __future__ import annotations

import _socket
import contextvars
import logging
from collections.abc import Generator
from time import sleep
from typing import Any, Callable

from yr._workloads.services import frames
from yr._workloads.services.disconnects import ClientDisconnected
from yr._workloads.services.threads import Threads

# Takes a request's exchange, its scope and the daemon's two fields. It raises PermissionError to refuse a stranger.
App = Callable[["Exchange", frames.Message, bytes, bytes], None]

READ_BYTES = 64 << 10
ACCEPT_PAUSE = 0.1  # seconds to wait when the process has no descriptor for a connection


class Listener:
    """Accepts connections on behalf of a started uvicorn server, whose graceful shutdown waits for their requests."""

    def __init__(self, descriptor: int, app: App, threads: Threads, server: Any) -> None:
        self.app, self.threads = app, threads
        self.context = contextvars.copy_context()  # each request gets a copy
        self.running: set[Exchange] = server.server_state.connections  # uvicorn waits until this is empty
        self.closed = False
        self._socket = _socket.socket(fileno=descriptor)
        self._socket.setblocking(False)
        self._socket.listen(server.config.backlog)
        server.servers.append(self)
        threads.watch(descriptor, self._accept)

    def close(self) -> None:
        """Refuse new connections and requests. uvicorn calls this."""
        self._socket.shutdown(_socket.SHUT_RD)  # wakes a thread, which closes the socket
        self.closed = True

    async def wait_closed(self) -> None:
        """Do nothing, because ``close`` takes effect at once. uvicorn calls this."""

    def _accept(self) -> None:
        if self.closed:
            self.threads.forget(self._socket.fileno())
            self._socket.close()
            return
        try:
            descriptor, _ = self._socket._accept()  # type: ignore[attr-defined]
            self.threads.watch(descriptor, Connection(descriptor, self).read)
        except OSError:
            sleep(ACCEPT_PAUSE)
        self.threads.watch_again(self._socket.fileno())


class Connection:
    """Belongs to the thread that ``read`` runs in, until that thread calls ``release``."""

    def __init__(self, descriptor: int, listener: Listener) -> None:
        self.socket = _socket.socket(fileno=descriptor)
        self.socket.setblocking(True)  # whatever default timeout the application has set
        self._listener = listener
        self._partial = b""  # kept between calls, so that an incomplete request holds no thread

    def read(self) -> None:
        """hot: read what has arrived, and run the request if it is complete."""
        listener, exchange = self._listener, Exchange(self)
        listener.running.add(exchange)  # before closed is read, so that a shutdown misses no request
        try:
            # The daemon sends a request elsewhere if the connection is closed with the request unread.
            data = b"" if listener.closed else self.socket.recv(READ_BYTES)
            request = frames.decode_request(self._partial + data, {})
            if request:
                self._partial = b""
                scope, exchange.body, origin, request_id = request
                exchange.bodiless = scope["method"] == "HEAD"
                listener.context.copy().run(listener.app, exchange, scope, origin, request_id)
            elif data:
                self._partial += data
                exchange.release()
        except (OSError, ValueError):
            pass  # the peer has gone, or is not the daemon
        finally:
            listener.running.discard(exchange)
            if exchange.connection:
                exchange.connection = None
                listener.threads.forget(self.socket.fileno())
                self.socket.close()

    def release(self) -> None:
        """Let any thread read the next request."""
        self._listener.threads.watch_again(self.socket.fileno())


class Exchange(frames.Encoder):
    """The server's side of WSGI for one request."""

    body = b""  # of the request

    def __init__(self, connection: Connection) -> None:
        self.connection: Connection | None = connection  # until the response is complete

    def shutdown(self) -> None:
        """Let the request finish. uvicorn calls this."""

    def release(self) -> None:
        """Give up the connection. The application may go on, as in the ``close`` of its response."""
        connection, self.connection = self.connection, None
        if connection:
            connection.release()

    def has_left(self) -> bool:
        """Ask the socket whether the client has left. Any thread may call this."""
        if connection := self.connection:
            try:
                return not connection.socket.recv(1, _socket.MSG_PEEK | _socket.MSG_DONTWAIT)
            except OSError as e:
                return isinstance(e, ConnectionError)
        return self.disconnected

    def run(self, respond: Callable[[Any], Generator[bytes, None, None]]) -> None:
        """hot: call ``respond`` with a ``start_response``. If it fails, respond with status 500 or break off."""
        try:
            chunks = respond(self._start_response)
            try:
                for chunk in chunks:
                    self._write(chunk)
                self._write(b"", more=False)
            finally:
                chunks.close()
        except ClientDisconnected:
            pass
        except BaseException:
            logging.getLogger("uvicorn.error").exception("Exception in WSGI application")
            if not self.started:
                self.start(500, frames.ERROR_HEADERS)
                self._write(frames.ERROR_TEXT, more=False)
            elif self.head:
                self._send(self.head)

    def _start_response(self, status: str, headers: list[tuple[str, str]]) -> Callable[[bytes], None]:
        encoded = [(name.strip().encode("latin1"), value.strip().encode("latin1")) for name, value in headers]
        self.start(int(status.partition(" ")[0]), encoded)
        return self._write

    def _write(self, chunk: bytes, more: bool = True) -> None:
        if self.disconnected:
            raise ClientDisconnected
        data, last = self.encode(chunk, more)
        if data:
            self._send(data)
        elif self.has_left():  # an empty chunk is the application's way to ask
            self.disconnected = True
            raise ClientDisconnected
        if last:
            self.release()

    def _send(self, data: bytes) -> None:
        try:
            if self.connection:
                self.connection.socket.sendall(data, _socket.MSG_NOSIGNAL)
        except OSError:
            self.disconnected = True
            raise ClientDisconnected from None
