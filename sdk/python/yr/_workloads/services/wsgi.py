"""Makes a WSGI application behind a2wsgi behave as it does on gunicorn."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any, Callable

from yr._workloads.services.disconnects import App, ClientDisconnected, is_disconnected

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


def wrap(app: App, adapt: Callable[[App], App]) -> App:
    """Return an ASGI application. ``adapt`` wraps WSGI as ASGI.

    After a disconnect, the response is closed at its next chunk, and reading the upload fails.
    """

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

    adapted = adapt(respond)
    allowed = {name.strip() for name in os.environb.get(b"YR_UNDERSCORE_HEADERS", b"").lower().split(b",")}

    async def serve(scope: dict[str, Any], receive: Any, send: Any) -> None:
        async def receive_or_raise() -> Any:
            message = await receive()
            if message["type"] == "http.disconnect":
                raise ClientDisconnected
            return message

        if scope["type"] == "http" and b"*" not in allowed:
            # WSGI gives X_User the same name as X-User, so a client could forge a header that a proxy sets.
            scope["headers"] = [pair for pair in scope["headers"] if b"_" not in pair[0] or pair[0] in allowed]
        scope[_GONE] = lambda: is_disconnected(send)
        await adapted(scope, receive_or_raise, send)

    return serve
