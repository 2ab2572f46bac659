"""A web application behind uvicorn, on a socket that only the daemon can use."""

from __future__ import annotations

import hmac
import importlib
import importlib.util
import os
import socket
import threading
from typing import Any, Callable

from .entries import WSGI
from .failure import Failure

HEADER = b"x-yr-app"  # "SECRET PREFIX CLIENT"
KEEP_ALIVE = 300  # seconds; longer than the daemon keeps a connection, so that none is closed under a request
BACKLOG = 2048
STARTED_EVERY = 0.002


def missing(interface: str) -> list[str]:
    """The packages that such an application needs around it, and that are not installed."""
    needed = ["uvicorn", "a2wsgi" if interface == WSGI else "websockets"]
    lacking = [name for name in needed if importlib.util.find_spec(name) is None]
    return [*lacking, "httptools", "uvloop"] if "uvicorn" in lacking else lacking


class Server:
    """Runs in a thread of its own from the start."""

    def __init__(self, app: Callable[..., Any], interface: str, concurrency: int) -> None:
        try:
            uvicorn = importlib.import_module("uvicorn")
            if interface == WSGI:
                app = importlib.import_module("a2wsgi").WSGIMiddleware(_with_whole_input(app), workers=concurrency)
        except ModuleNotFoundError as e:
            raise Failure("load", f"a web application needs {e.name}; add it to pip, as `yr deploy` does") from None
        self._app = app
        self.name, self.secret = os.urandom(16).hex(), os.urandom(16).hex()
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(f"\0yr-app-{self.name}")
        config = uvicorn.Config(
            self._serve,
            interface="asgi3",
            log_level="warning",
            access_log=False,
            proxy_headers=False,
            server_header=False,
            backlog=BACKLOG,
            timeout_keep_alive=KEEP_ALIVE,
            timeout_graceful_shutdown=1,
        )
        self._server = uvicorn.Server(config)
        self._thread = threading.Thread(target=self._server.run, args=([listener],), name="yr-web", daemon=True)
        self._thread.start()
        while not self._server.started:
            if not self._thread.is_alive():
                logs = f"yr logs {os.environ.get('INSTANCE_ID')}"
                raise Failure("initializer", f"the startup of the application failed; `{logs}` shows why")
            self._thread.join(STARTED_EVERY)

    def stop(self, seconds: float) -> None:
        """Run the application's shutdown."""
        self._server.should_exit = True
        self._thread.join(seconds)

    async def _serve(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        if scope["type"] != "lifespan":
            headers = dict(scope["headers"])
            secret, _, rest = headers.get(HEADER, b"").partition(b" ")
            if not hmac.compare_digest(secret, self.secret.encode()):
                raise PermissionError("a request did not come through the daemon")
            prefix, _, client = rest.decode().partition(" ")
            scope["headers"].remove((HEADER, headers[HEADER]))
            scope.update(root_path=prefix, client=(client, 0), server=None)
            if headers.get(b"x-forwarded-proto") == b"https":
                scope["scheme"] += "s"
        await self._app(scope, receive, send)


def _with_whole_input(app: Callable[..., Any]) -> Callable[..., Any]:
    """Frameworks read a body without a length only if the server says that its input ends."""

    def serve(environ: dict[str, Any], start_response: Any) -> Any:
        environ["wsgi.input_terminated"] = True
        return app(environ, start_response)

    return serve
