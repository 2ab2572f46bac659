"""Ends a response when its client disconnects. uvicorn silently drops the data, so an endless stream would go on."""

from __future__ import annotations

import time
from typing import Any, Callable

App = Callable[..., Any]

# Seconds that an ASGI application has to notice by itself. Frameworks do, and then still run background tasks.
LINGER = 1.0


class ClientDisconnected(BrokenPipeError):
    """Raised where an application reads or writes."""

    def __init__(self) -> None:
        super().__init__("the visitor has left")


def is_disconnected(send: Any) -> bool:
    """Read the server's disconnect flag. ASGI reports a disconnect only through ``receive``, which the application
    owns.
    """
    return bool(getattr(getattr(send, "__self__", None), "disconnected", False))


def _has_length(headers: Any) -> bool:
    return any(name.lower() == b"content-length" for name, _ in headers)


def wrap_asgi(app: App) -> App:
    """Make ``send`` raise when a stream outlasts its client.

    A response with a content length is left alone: it ends by itself, and background work may follow it.
    """

    def serve(scope: dict[str, Any], receive: Any, send: Any) -> Any:
        headers, since = (), 0.0

        async def send_or_raise(message: dict[str, Any]) -> None:
            nonlocal headers, since
            if "headers" in message:
                headers = message["headers"]
            elif message.get("more_body") and is_disconnected(send) and not _has_length(headers):
                since = since or time.monotonic()
                if time.monotonic() - since > LINGER:
                    raise ClientDisconnected
            await send(message)

        return app(scope, receive, send_or_raise if scope["type"] == "http" else send)

    return serve
