"""Calls an ASGI application with requests that the daemon has already parsed, so that HTTP is handled only once.

gateway/frontend/frames.go describes the format. A connection carries one request at a time, so the socket provides
flow control, and a closed connection means that the client has left. Applications see the behavior of uvicorn.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import struct
from collections.abc import Awaitable
from typing import Any, Callable
from urllib.parse import unquote

App = Callable[..., Awaitable[None]]  # takes ASGI's arguments, and then the daemon's two fields
Message = dict[str, Any]

MAX_REQUEST = 4 << 20  # bytes; more than the daemon accepts as headers and a small body
_SIZES = struct.Struct("<II")
_size = struct.Struct("<I").pack
_END = _size(0)

ERROR_TEXT = b"Internal Server Error"
ERROR_HEADERS = (b"content-type", b"text/plain; charset=utf-8"), (b"content-length", b"%d" % len(ERROR_TEXT))


def decode_request(data: bytes, state: dict[str, Any]) -> tuple[Message, bytes, bytes, bytes] | None:
    """hot: return a request's scope, its body and the daemon's two fields, or ``None`` if it is incomplete.

    Raises:
        ValueError: the request is too large or malformed.
    """
    if len(data) < _SIZES.size:
        return None
    head_size, body_size = _SIZES.unpack_from(data)
    body_at = _SIZES.size + head_size
    if body_at + body_size > MAX_REQUEST:
        raise ValueError("the request is too large")
    if len(data) < body_at + body_size:
        return None
    method, path, query, origin, request, *fields = data[_SIZES.size : body_at].split(b"\n")
    scope = {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "scheme": "http",
        "method": method.decode(),
        "path": unquote(path.decode()),
        "raw_path": path,
        "query_string": query,
        "headers": list(zip(fields[::2], fields[1::2])),
        "state": state.copy(),
    }
    return scope, data[body_at:], origin, request


class Encoder:
    """Turns one response into chunks, and checks it."""

    started = False
    disconnected = False  # nobody reads the rest of the response; disconnects.is_disconnected reads this
    bodiless = False  # the response's body is dropped
    head = b""  # the response's head, while it waits to be written together with the body
    remaining: int | None = None  # of the content length

    def start(self, status: int, headers: Any) -> None:
        """hot: encode the head."""
        fields, length = [b"%d" % status], None
        for name, value in headers:
            fields += name, value
            if name.lower() == b"content-length":
                length = int(value)
        head = b"\n".join(fields)
        if head.count(b"\n") >= len(fields) or not 200 <= status < 600:
            raise RuntimeError(f"the response has a line break in a header, or its status {status} is invalid")
        self.started, self.remaining, self.head = True, length, _size(len(head)) + head
        self.bodiless = self.bodiless or status in (204, 304)

    def encode(self, body: bytes, more: bool) -> tuple[bytes, bool]:
        """hot: return the bytes to write for a part of the body, and whether they complete the response."""
        last = not more
        if self.bodiless:
            body, last = b"", True
            if more and self.remaining is None:  # the stream may be endless
                self.disconnect()
        elif self.remaining is not None:
            self.remaining -= len(body)
            if self.remaining < 0 or (last and self.remaining):
                raise RuntimeError("the size of the response differs from its Content-Length")
            last = not self.remaining
        data = b"".join((self.head, _size(len(body)) if body else b"", body, _END if last else b""))
        self.head = b""
        return data, last

    def disconnect(self) -> None:
        """Record that nobody reads the rest of the response."""
        self.disconnected = True


async def listen(listener: socket.socket, app: App, server: Any) -> None:
    """Accept connections on behalf of a started uvicorn server, which includes them in its graceful shutdown."""
    loop = asyncio.get_running_loop()
    backlog = server.config.backlog
    server.servers.append(await loop.create_server(lambda: Connection(app, server), sock=listener, backlog=backlog))


class Connection(asyncio.Protocol):
    """Reads requests, and starts a task for each."""

    def __init__(self, app: App, server: Any) -> None:
        self.app = app
        self.loop = asyncio.get_running_loop()
        self.exchange: Exchange | None = None  # the request whose response the daemon is reading
        self.writable: asyncio.Event | None = None  # exists while the write buffer is full
        self.closing = False
        self.tasks: set[asyncio.Task[None]] = server.server_state.tasks
        self._connections = server.server_state.connections
        self._state: dict[str, Any] = getattr(server.lifespan, "state", {})  # since uvicorn 0.21
        self._partial = b""

    def connection_made(self, transport: Any) -> None:
        """Register with uvicorn."""
        self.transport: asyncio.Transport = transport
        self._connections.add(self)

    def connection_lost(self, exc: Exception | None) -> None:
        """Tell the running request that its client has left."""
        self._connections.discard(self)
        if self.exchange:
            self.exchange.disconnect()
            self.exchange = None
        self.resume_writing()

    def pause_writing(self) -> None:
        """Make ``send`` wait."""
        self.writable = asyncio.Event()

    def resume_writing(self) -> None:
        """Let ``send`` continue."""
        if self.writable:
            self.writable.set()
            self.writable = None

    def shutdown(self) -> None:
        """Close after the current response. uvicorn calls this."""
        self.closing = True
        if self.exchange is None:
            self.transport.close()

    def data_received(self, data: bytes) -> None:
        """hot: start the application once the request is complete."""
        self._partial += data
        try:
            decoded = decode_request(self._partial, self._state)
        except ValueError:
            self.transport.abort()
            return
        if self.exchange:
            self.transport.abort()
            return
        if decoded is None:
            return
        self._partial = b""
        scope, body, origin, request = decoded
        exchange = self.exchange = Exchange(self, body, scope["method"] == "HEAD")
        exchange.task = self.loop.create_task(exchange.run(scope, origin, request))
        self.tasks.add(exchange.task)


class Exchange(Encoder):
    """The ``receive`` and ``send`` of one request."""

    task: asyncio.Task[None]
    _complete = False
    _over: asyncio.Event | None = None  # exists once receive has had to wait

    def __init__(self, connection: Connection, body: bytes, bodiless: bool) -> None:
        self._connection = connection
        self._body: bytes | None = body
        self.bodiless = bodiless

    async def run(self, scope: Message, origin: bytes, request: bytes) -> None:
        """Call the application. If it fails, respond with status 500 or break off the response."""
        try:
            await self._connection.app(scope, self.receive, self.send, origin, request)
            if not self._complete and not self.disconnected:
                raise RuntimeError("the application returned without completing its response")
        except BaseException:
            logging.getLogger("uvicorn.error").exception("Exception in ASGI application")
            if not self.started:
                await self.send({"type": "http.response.start", "status": 500, "headers": ERROR_HEADERS})
                await self.send({"type": "http.response.body", "body": ERROR_TEXT})
            elif self._connection.exchange is self:
                self._flush_head()
                self._connection.transport.close()
        finally:
            self._connection.tasks.discard(self.task)

    def disconnect(self) -> None:
        """Record that nobody reads the rest of the response."""
        self.disconnected = True
        if self._over:
            self._over.set()

    async def receive(self) -> Message:
        """Return the body, and after that wait for the end of the response or a disconnect."""
        if not self._complete and not self.disconnected:
            if self._body is not None:
                body, self._body = self._body, None
                return {"type": "http.request", "body": body, "more_body": False}
            self._over = self._over or asyncio.Event()
            await self._over.wait()
        return {"type": "http.disconnect"}

    async def send(self, message: Message) -> None:
        """hot: write a part of the response."""
        connection = self._connection
        if connection.writable and connection.exchange is self:
            await connection.writable.wait()
        if self.disconnected:
            return
        kind = message["type"]
        if kind == "http.response.start" and not self.started:
            self.start(message["status"], message.get("headers", ()))
            if self.remaining is None:
                self._flush_head()
            else:
                connection.loop.call_soon(self._flush_head)
        elif kind == "http.response.body" and self.started and not self._complete:
            self._write_body(message.get("body", b""), message.get("more_body", False))
        else:
            raise RuntimeError(f"the ASGI message {kind!r} is not valid at this point of the response")

    def _flush_head(self) -> None:
        if self.head and not self._connection.transport.is_closing():
            self._connection.transport.write(self.head)
            self.head = b""

    def _write_body(self, body: bytes, more: bool) -> None:
        connection = self._connection
        data, last = self.encode(body, more)
        if connection.exchange is self and connection.transport.is_closing():
            self.disconnect()  # a stream that never yields to the loop would keep connection_lost from running
        elif connection.exchange is self:
            connection.transport.write(data)
            if last:
                connection.exchange = None
                if connection.closing:
                    connection.transport.close()
        if not more:
            self._complete = True
            if self._over:
                self._over.set()
