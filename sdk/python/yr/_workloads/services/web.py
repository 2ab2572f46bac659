"""A web application behind uvicorn, on sockets that only the daemon can use."""

from __future__ import annotations

import asyncio
import hmac
import importlib
import importlib.util
import os
import socket
from concurrent.futures import Future, wait
from contextlib import nullcontext
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable

from yr._core.process import tracing
from yr._workloads.services import disconnects, djangostatic, frames, wsgi, wsgiframes
from yr._workloads.services.entries import WSGI
from yr._workloads.services.failure import Failure, check_reachable, describe_with_location
from yr._workloads.services.mainthread import MainThread

HEADER = b"x-yr-app"  # "SECRET PREFIX CLIENT"
REQUEST_HEADER = b"x-yr-request"  # the ID by which the daemon asks whether a request is finished
ARRIVAL = 0.01  # seconds in which the application begins a request that has already been sent
KEEP_ALIVE = 300  # seconds; longer than the daemon keeps a connection, so that none is closed under a request
OLDEST_UVICORN = (0, 20)
BACKLOG = 2048
STARTED_EVERY = 0.002
CONTAINED_NAME = 9  # characters; innerNameLen in workloads/services/app.go
RESERVED_SECONDS = 2  # of the grace period are reserved for the lifespan shutdown and pre_stop


def missing(interface: str) -> list[str]:
    """Return the server packages that an interface needs and that are not installed."""
    needed = ["uvicorn", "a2wsgi" if interface == WSGI else "websockets"]
    lacking = [name for name in needed if importlib.util.find_spec(name) is None]
    return [*lacking, "httptools", "uvloop"] if "uvicorn" in lacking else lacking


def check_uvicorn(version: str) -> None:
    """Refuse a version of uvicorn that is too old."""
    if tuple(int(number) for number in version.split(".")[:2]) < OLDEST_UVICORN:
        oldest = ".".join(map(str, OLDEST_UVICORN))
        advice = "raise its version in the requirements, or start it yourself with --command"
        raise Failure("load", f"a web application needs uvicorn {oldest} or later, and has {version}; {advice}")


def _bind(name: str) -> socket.socket:
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(f"\0yr-app-{name}")
    return listener


def _trace_of(scope: dict[str, Any]) -> tracing.Scope:
    return tracing.Scope(tracing.of_traceparent(dict(scope["headers"]).get(b"traceparent", b"")))


class Server:
    """Runs uvicorn on the main thread's loop. If uvicorn stops by itself, as on SIGTERM, the process exits."""

    def __init__(self, app: Callable[..., Any], interface: str, concurrency: int, main: MainThread) -> None:
        check_reachable()
        self.caller_left: ContextVar[Callable[[], bool] | None] | None = None  # see yr.batching
        self._running: set[bytes] = set()  # the IDs of requests
        self._waiters: dict[bytes, Future[None]] = {}  # for the ends of requests, by ID
        try:
            app = djangostatic.wrap(app, interface == WSGI)
        except Exception as e:
            raise Failure(
                "load", f"Django's settings for static files cannot be used: {describe_with_location(e)}"
            ) from e
        try:
            uvicorn = importlib.import_module("uvicorn")
            check_uvicorn(uvicorn.__version__)
            self._wsgi = wsgi.Adapter(app, concurrency) if interface == WSGI else None
        except ModuleNotFoundError as e:
            raise Failure("load", f"a web application needs {e.name}; add it to pip, as `yr deploy` does") from None
        self._app = self._wsgi.serve_asgi if self._wsgi else disconnects.wrap_asgi(app)
        self.name, self.frames_name, self.secret = (os.urandom(16).hex() for _ in range(3))
        if "YR_CONTAINER_RUNTIME" in os.environ:
            self.name = self.name[:CONTAINED_NAME]
        config = uvicorn.Config(
            self._serve,
            interface="asgi3",
            log_level="warning",
            access_log=False,
            proxy_headers=False,
            server_header=False,
            date_header=False,  # the daemon adds it
            backlog=BACKLOG,
            timeout_keep_alive=KEEP_ALIVE,
        )
        config.timeout_graceful_shutdown = int(os.environ["PRE_STOP_TIMEOUT"])  # no argument before uvicorn 0.22
        self._server = uvicorn.Server(config)
        self._stopped, self._why = False, ""
        self._serving = main.start(self._server.serve([_bind(self.name)]))
        while not self._server.started:
            if wait([self._serving], STARTED_EVERY).done:
                logs = f"yr logs {os.environ.get('INSTANCE_ID')}"
                raise Failure("initializer", f"the startup of the application failed{self._why}; `{logs}` shows why")
        listener = _bind(self.frames_name)
        if self._wsgi:
            wsgiframes.Listener(listener.detach(), self._call_in_thread, self._wsgi.threads, self._server)
        else:
            main.start(frames.listen(listener, self._call, self._server)).result()
        self._serving.add_done_callback(lambda _: None if self._stopped else main.shut_down())

    def stop(self, seconds: int) -> None:
        """Wait for the application's background tasks, and run its shutdown."""
        self._stopped = True
        self._server.config.timeout_graceful_shutdown = max(1, seconds - RESERVED_SECONDS)
        self._server.should_exit = True
        wait([self._serving], seconds)

    async def finished(self, request: bytes) -> None:
        """Wait until the application has finished a request."""
        await asyncio.sleep(ARRIVAL)
        ended = self._waiters[request] = Future()  # before the check, because another thread may end the request
        try:
            if request in self._running:
                await asyncio.shield(asyncio.wrap_future(ended))
        finally:
            self._waiters.pop(request, None)

    async def _serve(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        if scope["type"] == "lifespan":
            await self._lifespan(scope, receive, send)
            return
        headers = dict(scope["headers"])
        scope["headers"] = [pair for pair in scope["headers"] if pair[0] not in (HEADER, REQUEST_HEADER)]
        await self._call(scope, receive, send, headers.get(HEADER, b""), headers.get(REQUEST_HEADER, b""))

    async def _call(self, scope: dict[str, Any], receive: Any, send: Any, origin: bytes, request: bytes) -> None:
        """hot: run a request. ``origin`` and ``request`` are the values of HEADER and REQUEST_HEADER."""
        self._begin(scope, origin, request)
        if self.caller_left is not None:
            self.caller_left.set(partial(disconnects.is_disconnected, send))
        try:
            if tracing.on:
                with _trace_of(scope):
                    await self._app(scope, receive, send)
            else:
                await self._app(scope, receive, send)
        except disconnects.ClientDisconnected:
            pass
        finally:
            self._end(request)

    def _call_in_thread(
        self, exchange: wsgiframes.Exchange, scope: dict[str, Any], origin: bytes, request: bytes
    ) -> None:
        """hot: do what ``_call`` does, for a frame to a WSGI application."""
        assert self._wsgi
        self._begin(scope, origin, request)
        if self.caller_left is not None:
            self.caller_left.set(exchange.has_left)
        try:
            with _trace_of(scope) if tracing.on else nullcontext():
                self._wsgi.serve_frame(scope, exchange)
        finally:
            self._end(request)

    def _begin(self, scope: dict[str, Any], origin: bytes, request: bytes) -> None:
        secret, _, rest = origin.partition(b" ")
        if not hmac.compare_digest(secret, self.secret.encode()):
            raise PermissionError("a request did not come through the daemon")
        scope["root_path"], _, client = rest.decode().partition(" ")
        scope["client"], scope["server"] = (client, 0), None
        if (b"x-forwarded-proto", b"https") in scope["headers"]:
            scope["scheme"] += "s"
        if request:
            self._running.add(request)

    def _end(self, request: bytes) -> None:
        self._running.discard(request)
        if ended := self._waiters.pop(request, None):
            ended.set_result(None)

    async def _lifespan(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        """Keep the reason of a startup that fails, which uvicorn only logs."""

        async def note(message: dict[str, Any]) -> None:
            if message["type"] == "lifespan.startup.failed" and (text := message.get("message", "").strip()):
                self._why = ": " + text.splitlines()[-1]
            await send(message)

        await self._app(scope, receive, note)
