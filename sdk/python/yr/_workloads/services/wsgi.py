"""Makes a WSGI application behave as it does on gunicorn, whether a request comes through a2wsgi or as a frame."""

from __future__ import annotations

import importlib
import io
import os
from collections.abc import Iterator
from typing import Any, Callable

from yr._workloads.services.disconnects import App, ClientDisconnected, is_disconnected
from yr._workloads.services.threads import Threads
from yr._workloads.services.wsgiframes import Exchange

_GONE = "yr.gone"  # key in an ASGI scope

Write = Callable[[bytes], None]


class _Response:
    """Holds the status back until the body begins, so that an error can still replace it (PEP 3333)."""

    def __init__(self, start_response: Callable[..., Write], gone: Callable[[], bool]) -> None:
        self._start_response, self._gone = start_response, gone
        self._head: tuple[str, Any] | None = None
        self._write: Write | None = None  # exists once the head is sent

    def start(self, status: str, headers: Any, exc_info: Any = None) -> Write:
        """Serve as the application's ``start_response``."""
        if exc_info and self._write:
            raise exc_info[1].with_traceback(exc_info[2])
        if exc_info or not self._head:
            self._head = status, headers
        return self.write

    def send_head(self) -> Write:
        """Send the status and the headers, unless they have been sent."""
        if self._write is None:
            if self._head is None:
                raise RuntimeError("the application did not call start_response")
            self._write = self._start_response(*self._head)
        return self._write

    def write(self, chunk: bytes) -> None:
        """Serve as the application's ``write``."""
        if self._gone():
            raise ClientDisconnected
        self.send_head()(chunk)


def normalize(app: App) -> App:
    """Return a generator function that starts its response once, and closes it at the next chunk after a disconnect."""

    def respond(environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
        gone = environ["asgi.scope"][_GONE]
        response = _Response(start_response, gone)
        environ["wsgi.input_terminated"] = True  # otherwise frameworks ignore a body without a length
        body = app(environ, response.start)
        try:
            for chunk in body:
                if gone():
                    break
                response.send_head()
                yield chunk
            response.send_head()
        finally:
            if hasattr(body, "close"):
                body.close()

    return respond


class Adapter:
    """Runs a WSGI application in at most ``concurrency`` threads, which both kinds of requests share."""

    def __init__(self, app: App, concurrency: int) -> None:
        a2wsgi = importlib.import_module("a2wsgi.wsgi")
        self.threads = Threads(concurrency)
        self._app = normalize(app)
        self._build_environ = a2wsgi.build_environ
        self._middleware = a2wsgi.WSGIMiddleware(self._app)
        self._middleware.executor = self.threads
        self._allowed = {name.strip() for name in os.environb.get(b"YR_UNDERSCORE_HEADERS", b"").lower().split(b",")}

    async def serve_asgi(self, scope: dict[str, Any], receive: Any, send: Any) -> None:
        """Serve a request of uvicorn. After a disconnect, reading the upload fails."""

        async def receive_or_raise() -> Any:
            message = await receive()
            if message["type"] == "http.disconnect":
                raise ClientDisconnected
            return message

        if scope["type"] == "http":
            self._prepare(scope, lambda: is_disconnected(send))
        await self._middleware(scope, receive_or_raise, send)

    def serve_frame(self, scope: dict[str, Any], exchange: Exchange) -> None:
        """hot: serve a request in the calling thread."""
        self._prepare(scope, lambda: exchange.disconnected)
        exchange.run(lambda start: self._app(self._build_environ(scope, io.BytesIO(exchange.body)), start))

    def _prepare(self, scope: dict[str, Any], gone: Callable[[], bool]) -> None:
        if b"*" not in self._allowed:
            # WSGI gives X_User the same name as X-User, so a client could forge a header that a proxy sets.
            scope["headers"] = [pair for pair in scope["headers"] if b"_" not in pair[0] or pair[0] in self._allowed]
        scope[_GONE] = gone
