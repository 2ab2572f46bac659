"""A web application behind uvicorn, on sockets that only the daemon can use."""

from __future__ import annotations

import asyncio
import hmac
import importlib
import importlib.util
import os
import socket
from concurrent.futures import wait
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable

from yr._core.process import tracing
from yr._workloads.services import disconnects, djangostatic, frames, greenlets, wsgi
from yr._workloads.services.entries import WSGI
from yr._workloads.services.failure import Failure, check_reachable, describe_with_location
from yr._workloads.services.mainthread import MainThread

HEADER = b"x-yr-app"  # "SECRET PREFIX CLIENT"
REQUEST_HEADER = b"x-yr-request"  # the ID by which the daemon asks whether a request is finished
ARRIVAL = 0.01  # seconds in which the event loop begins a request that has already been sent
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


class Server:
    """Runs uvicorn on the main thread's loop. If uvicorn stops by itself, as on SIGTERM, the process exits."""

    def __init__(self, app: Callable[..., Any], interface: str, concurrency: int, main: MainThread) -> None:
        check_reachable()
        self.caller_left: ContextVar[Callable[[], bool] | None] | None = None  # see yr.batching
        self._running: dict[bytes, asyncio.Event | None] = {}  # by request ID; the event exists once there is a waiter
        try:
            uvicorn = importlib.import_module("uvicorn")
            check_uvicorn(uvicorn.__version__)
            if interface == WSGI:
                adapt = partial(importlib.import_module("a2wsgi").WSGIMiddleware, workers=concurrency)
                with greenlets.unpatched_queues():
                    app = wsgi.wrap(app, adapt)
            else:
                app = disconnects.wrap_asgi(app)
        except ModuleNotFoundError as e:
            raise Failure("load", f"a web application needs {e.name}; add it to pip, as `yr deploy` does") from None
        try:
            self._app = djangostatic.wrap(app)
        except Exception as e:
            raise Failure(
                "load", f"Django's settings for static files cannot be used: {describe_with_location(e)}"
            ) from e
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
        main.start(frames.listen(_bind(self.frames_name), self._call, self._server)).result()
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
        if request in self._running:
            ended = self._running[request] = self._running[request] or asyncio.Event()
            await ended.wait()

    async def _serve(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        if scope["type"] == "lifespan":
            await self._lifespan(scope, receive, send)
            return
        headers = dict(scope["headers"])
        scope["headers"] = [pair for pair in scope["headers"] if pair[0] not in (HEADER, REQUEST_HEADER)]
        await self._call(scope, receive, send, headers.get(HEADER, b""), headers.get(REQUEST_HEADER, b""))

    async def _call(self, scope: dict[str, Any], receive: Any, send: Any, origin: bytes, request: bytes) -> None:
        """hot: run a request. ``origin`` and ``request`` are the values of HEADER and REQUEST_HEADER."""
        secret, _, rest = origin.partition(b" ")
        if not hmac.compare_digest(secret, self.secret.encode()):
            raise PermissionError("a request did not come through the daemon")
        scope["root_path"], _, client = rest.decode().partition(" ")
        scope["client"], scope["server"] = (client, 0), None
        if (b"x-forwarded-proto", b"https") in scope["headers"]:
            scope["scheme"] += "s"
        if request:
            self._running[request] = None
        if self.caller_left is not None:
            self.caller_left.set(partial(disconnects.is_disconnected, send))
        try:
            if tracing.on:
                with tracing.Scope(tracing.of_traceparent(dict(scope["headers"]).get(b"traceparent", b""))):
                    await self._app(scope, receive, send)
            else:
                await self._app(scope, receive, send)
        except disconnects.ClientDisconnected:
            pass
        finally:
            if ended := self._running.pop(request, None):
                ended.set()

    async def _lifespan(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        """Keep the reason of a startup that fails, which uvicorn only logs."""

        async def note(message: dict[str, Any]) -> None:
            if message["type"] == "lifespan.startup.failed" and (text := message.get("message", "").strip()):
                self._why = ": " + text.splitlines()[-1]
            await send(message)

        await self._app(scope, receive, note)
