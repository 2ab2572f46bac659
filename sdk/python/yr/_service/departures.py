"""Ending an answer whose visitor has left. uvicorn drops what is sent to nobody, so an endless stream would go on."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any, Callable

App = Callable[..., Any]

# Seconds that an ASGI application has to notice by itself. Frameworks do, and then still run background tasks.
LINGER = 1.0
_GONE = "yr.gone"  # in a scope


class VisitorLeft(BrokenPipeError):
    """Raised where an application reads or writes."""

    def __init__(self) -> None:
        super().__init__("the visitor has left")


def has_left(send: Any) -> bool:
    """ASGI tells it only through ``receive``, whose messages are the application's; uvicorn's request knows."""
    return bool(getattr(getattr(send, "__self__", None), "disconnected", False))


def of_asgi(app: App) -> App:
    """``send`` raises if a stream goes on. A body with a length ends by itself, and may have work behind it."""

    async def serve(scope: dict[str, Any], receive: Any, send: Any) -> None:
        sized, since = False, 0.0

        async def send_or_raise(message: dict[str, Any]) -> None:
            nonlocal sized, since
            if isinstance(headers := message.get("headers"), (list, tuple)):
                sized = any(name.lower() == b"content-length" for name, _ in headers)
            elif not sized and message.get("more_body") and has_left(send):
                since = since or time.monotonic()
                if time.monotonic() - since > LINGER:
                    raise VisitorLeft
            await send(message)

        await app(scope, receive, send_or_raise if scope["type"] == "http" else send)

    return serve


def of_wsgi(app: App, adapt: Callable[[App], App]) -> App:
    """The body is closed after its next piece, and an upload that broke off raises. ``adapt`` makes ASGI of WSGI."""

    def respond(environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
        gone = environ["asgi.scope"][_GONE]

        def start(*args: Any, **kwargs: Any) -> Callable[[bytes], None]:
            write = start_response(*args, **kwargs)

            def write_or_raise(piece: bytes) -> None:
                if gone():
                    raise VisitorLeft
                write(piece)

            return write_or_raise

        environ["wsgi.input_terminated"] = True  # or frameworks read no body that has no length
        body = app(environ, start)
        try:
            for piece in body:
                if gone():
                    return
                yield piece
        finally:
            if hasattr(body, "close"):
                body.close()

    adapted = adapt(respond)

    async def serve(scope: dict[str, Any], receive: Any, send: Any) -> None:
        async def receive_or_raise() -> Any:
            message = await receive()
            if message["type"] == "http.disconnect":
                raise VisitorLeft
            return message

        scope[_GONE] = lambda: has_left(send)
        await adapted(scope, receive_or_raise, send)

    return serve
