"""ASGI applications behind the daemon's frames, over a real socket."""

from __future__ import annotations

import asyncio
import socket
import struct
from types import SimpleNamespace
from typing import Any

import pytest
from yr._workloads.services import disconnects, frames

FAILED = [b"500\ncontent-type\ntext/plain; charset=utf-8\ncontent-length\n21", b"Internal Server Error", b""]
SIZED = b"200\ncontent-length\n2"


def start(*headers: tuple[bytes, bytes], status: int = 200) -> frames.Message:
    return {"type": "http.response.start", "status": status, "headers": iter(headers)}


def sized() -> frames.Message:
    return start((b"content-length", b"2"))


def body(data: bytes, more: bool = False) -> frames.Message:
    return {"type": "http.response.body", "body": data, "more_body": more}


async def call(app: frames.App, method: bytes = b"POST") -> tuple[frames.Connection, Any, Any]:
    """Deliver a request byte by byte, and return the connection and the daemon's reader and writer."""
    ours, theirs = socket.socketpair()
    shared = SimpleNamespace(tasks=set(), connections=set(), state={"model": 1})
    connection = frames.Connection(app, SimpleNamespace(server_state=shared, lifespan=shared))
    await asyncio.get_running_loop().connect_accepted_socket(lambda: connection, theirs)
    head = method + b"\n/a%20b\nq=1\norigin\nrequest\nx-empty\n"
    for byte in struct.pack("<II", len(head), 2) + head + b"hi":
        connection.data_received(bytes([byte]))
    return (connection, *await asyncio.open_connection(sock=ours))


@pytest.mark.parametrize(
    "method, messages, chunks",
    [
        (b"GET", [start(), body(b"a", True), body(b"", True), body(b"b")], [b"200", b"a", b"b", b""]),
        (b"GET", [sized(), body(b"ab", True), body(b"")], [SIZED, b"ab", b""]),
        (b"HEAD", [sized(), body(b"a", True), body(b"b")], [SIZED, b""]),
        (b"GET", [start(status=204), body(b"null")], [b"204", b""]),
        (b"GET", [], FAILED),
        (b"GET", [body(b"a")], FAILED),
        (b"GET", [start((b"a", b"b\nset-cookie\nc"))], FAILED),
        (b"GET", [start(status=42)], FAILED),
        (b"GET", [sized(), body(b"a")], [SIZED]),
        (b"GET", [sized(), body(b"abc")], [SIZED]),
        (b"GET", [start(), body(b"a", True)], [b"200", b"a"]),
    ],
)
def test_only_a_complete_response_ends_with_an_empty_chunk(method: bytes, messages: list, chunks: list) -> None:
    async def app(scope: Any, receive: Any, send: Any, *_: bytes) -> None:
        for message in messages:
            await send(message)

    async def main() -> None:
        connection, reader, writer = await call(app, method)
        connection.shutdown()
        assert await reader.read() == b"".join(struct.pack("<I", len(chunk)) + chunk for chunk in chunks)
        writer.close()

    asyncio.run(main())


def test_a_slow_client_holds_the_application_back_until_it_leaves() -> None:
    seen = []

    async def app(scope: Any, receive: Any, send: Any, *_: bytes) -> None:
        seen.append((scope["path"], scope["headers"], scope["state"], (await receive())["body"]))
        await send(start())
        for _ in range(9):
            await send(body(bytes(4 << 20), True))
        seen.append(await receive())

    async def main() -> None:
        connection, reader, writer = await call(app)
        await reader.readexactly(100)
        assert connection.transport.get_write_buffer_size() <= 4 << 20
        writer.close()
        await asyncio.wait(connection.tasks)

    asyncio.run(main())
    assert seen == [("/a b", [(b"x-empty", b"")], {"model": 1}, b"hi"), {"type": "http.disconnect"}]


def test_a_stream_that_never_yields_notices_a_broken_connection() -> None:
    async def main() -> None:
        connected, noticed = asyncio.Event(), []

        async def app(scope: Any, receive: Any, send: Any, *_: bytes) -> None:
            await connected.wait()
            await send(start())
            writer.get_extra_info("socket").shutdown(socket.SHUT_RDWR)
            await send(body(b"a", True))
            await send(body(b"b", True))
            noticed.append(disconnects.is_disconnected(send))

        connection, _, writer = await call(app)
        connected.set()
        await asyncio.wait(connection.tasks)
        writer.close()
        assert noticed == [True]

    asyncio.run(main())
