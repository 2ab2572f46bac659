"""WSGI applications behind the daemon's frames, over real sockets and threads."""

from __future__ import annotations

import contextvars
import os
import queue
import socket
import struct
import threading
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any, Callable

import pytest
from yr._workloads.services import wsgi, wsgiframes

PATIENCE = 30  # seconds
FAILED = [b"500\ncontent-type\ntext/plain; charset=utf-8\ncontent-length\n21", b"Internal Server Error", b""]
LENGTH, SIZED = [("Content-Length", "2")], b"200\nContent-Length\n2"


def frame(method: bytes = b"POST", origin: bytes = b"secret") -> bytes:
    head = method + b"\n/\n\n" + origin + b"\nrequest\nx_user\nroot"
    return struct.pack("<II", len(head), 2) + head + b"hi"


def response(connection: socket.socket) -> list[bytes]:
    """Read chunks until the response or the connection ends."""
    chunks: list[bytes] = []
    with connection.makefile("rb") as reader:
        while chunks[-1:] != [b""] and (size := reader.read(4)):
            chunks.append(reader.read(struct.unpack("<I", size)[0]))
    return chunks


class Site:
    """An application with its threads and its listener."""

    def __init__(self, app: Callable[..., Any], concurrency: int) -> None:
        self.adapter, self.connections = wsgi.Adapter(app, concurrency), []
        self.exchanges: list[wsgiframes.Exchange] = []
        self.address = f"\0yr-test-{os.urandom(8).hex()}"
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(self.address)
        server = SimpleNamespace(servers=[], server_state=SimpleNamespace(connections=set()))
        server.config = SimpleNamespace(backlog=16)
        self.listener = wsgiframes.Listener(listener.detach(), self.call, self.adapter.threads, server)

    def call(self, exchange: wsgiframes.Exchange, scope: Any, origin: bytes, _request: bytes) -> None:
        if origin != b"secret":
            raise PermissionError
        self.exchanges.append(exchange)
        self.adapter.serve_frame(scope, exchange)

    def send(self, data: bytes) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        self.connections.append(connection)
        connection.settimeout(PATIENCE)
        connection.connect(self.address)
        connection.sendall(data)
        return connection


@pytest.fixture
def serve() -> Iterator[Callable[..., Site]]:
    sites, others = [], set(threading.enumerate())

    def start(app: Callable[..., Any], concurrency: int = 1) -> Site:
        sites.append(Site(app, concurrency))
        return sites[-1]

    yield start
    for site in sites:
        for connection in site.connections:
            connection.close()
        site.adapter.threads._exit()
    for thread in set(threading.enumerate()) - others:
        thread.join(PATIENCE)
        assert not thread.is_alive()


def echo(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    assert "HTTP_X_USER" not in environ
    start_response("200 OK", LENGTH)
    return [environ["wsgi.input"].read()]


@pytest.mark.parametrize(
    "method, status, headers, body, chunks",
    [
        (b"GET", "200 OK", [], [b"a", b"", b"b"], [b"200", b"a", b"b", b""]),
        (b"GET", "200 OK", LENGTH, [b"a", b"b", b""], [SIZED, b"a", b"b", b""]),
        (b"HEAD", "200 OK", LENGTH, [b"a", b"b"], [SIZED, b""]),
        (b"HEAD", "200 OK", [], iter(lambda: b"endless", None), [b"200", b""]),
        (b"GET", "204 No Content", [], [], [b"204", b""]),
        (b"GET", "200 OK", [("a", "b\nset-cookie\nc")], [], FAILED),
        (b"GET", "OK", [], [], FAILED),
        (b"GET", "200 OK", LENGTH, [b"a"], [SIZED, b"a"]),
        (b"GET", "200 OK", LENGTH, [b"abc"], [SIZED]),
        (b"GET", "200 OK", [], ["text"], [b"200"]),
    ],
)
def test_only_a_complete_response_ends_with_an_empty_chunk(
    serve: Any, method: bytes, status: str, headers: list, body: Any, chunks: list
) -> None:
    def app(environ: dict[str, Any], start_response: Any) -> Any:
        start_response(status, headers)
        return body

    assert response(serve(app).send(frame(method))) == chunks


def test_frames_and_submitted_calls_share_one_thread_but_no_context(serve: Any) -> None:
    user, seen = contextvars.ContextVar("user", default=""), set()

    def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
        seen.add((threading.current_thread(), user.get()))
        user.set("ada")
        return echo(environ, start_response)

    site = serve(app)
    for connection in [site.send(frame()) for _ in range(3)]:
        assert response(connection) == [SIZED, b"hi", b""]
    thread = site.adapter.threads.submit(threading.current_thread).result(PATIENCE)
    assert seen == {(thread, "")}
    assert not thread.daemon, "the threads that a request starts would not be waited for"


def test_as_many_requests_run_at_once_as_there_are_slots(serve: Any) -> None:
    together = threading.Barrier(4, timeout=PATIENCE)

    def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
        together.wait()
        return echo(environ, start_response)

    site = serve(app, concurrency=4)
    for connection in [site.send(frame()) for _ in range(8)]:
        assert response(connection) == [SIZED, b"hi", b""]


def test_incomplete_and_invalid_requests_hold_no_thread(serve: Any) -> None:
    site = serve(echo)
    incomplete = site.send(frame()[:11])
    for invalid in frame(origin=b"guess"), struct.pack("<II", 1 << 30, 0), struct.pack("<II", 0, 0):
        assert response(site.send(invalid)) == []
    incomplete.sendall(frame()[11:])
    assert response(incomplete) == [SIZED, b"hi", b""]


def test_a_connection_takes_its_next_request_while_the_last_response_is_being_closed(serve: Any) -> None:
    may_close = threading.Event()

    def app(environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
        yield from echo(environ, start_response)
        may_close.wait(2 * PATIENCE)

    connection = serve(app, concurrency=2).send(frame())
    assert response(connection) == [SIZED, b"hi", b""]
    connection.sendall(frame())
    assert response(connection) == [SIZED, b"hi", b""]
    may_close.set()


@pytest.mark.parametrize("chunk", [b"", b"more"])
def test_an_endless_response_is_closed_when_its_client_has_left(serve: Any, chunk: bytes) -> None:
    closed = threading.Event()

    def app(environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
        start_response("200 OK", [])
        try:
            while True:
                yield chunk
        finally:
            closed.set()

    site = serve(app)
    connection = site.send(frame())
    assert connection.recv(1)
    assert not site.exchanges[0].has_left()
    connection.close()
    assert closed.wait(PATIENCE)
    assert site.exchanges[0].has_left()


def test_a_shutdown_finishes_running_requests_and_leaves_later_ones_unread(serve: Any) -> None:
    begun: queue.Queue[threading.Event] = queue.Queue()

    def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
        begun.put(may_end := threading.Event())
        may_end.wait(PATIENCE)
        return echo(environ, start_response)

    site = serve(app)
    connection = site.send(frame())
    may_end = begun.get(timeout=PATIENCE)
    site.listener.close()
    assert site.listener.running
    with pytest.raises(ConnectionRefusedError):
        site.send(frame())
    may_end.set()
    assert response(connection) == [SIZED, b"hi", b""]
    connection.sendall(frame())
    with pytest.raises(ConnectionResetError):  # by which the daemon knows that it may send the request again
        connection.recv(1)


def test_the_exit_of_a_forked_child_leaves_the_threads_running(serve: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    site = serve(echo)
    with monkeypatch.context() as in_child:
        in_child.setattr(os, "getpid", lambda: 0)
        site.adapter.threads._exit()
    assert response(site.send(frame())) == [SIZED, b"hi", b""]
