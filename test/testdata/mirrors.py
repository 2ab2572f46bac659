"""An ASGI and a WSGI application that answer with the request as they saw it, except at some paths."""

from __future__ import annotations

import json
import sys
import zlib
from collections.abc import Iterator
from typing import Any

TEXT = [("content-type", "text/plain")]
ANSWERS: dict[str, tuple[int, list[tuple[str, str]], list[bytes]]] = {
    "/untyped": (200, [("content-length", "13")], [b"<html></html>"]),
    "/stream": (200, [], [b"<html>", b"", b"</html>"]),
    "/empty": (204, [], []),
    "/redirect": (302, [("location", "/next"), ("set-cookie", "a=1"), ("set-cookie", "b=2")], []),
}


def answer(path: str, body: bytes, seen: object) -> tuple[int, list[tuple[str, str]], list[bytes]]:
    if path == "/raises":
        raise ValueError(path)
    return ANSWERS.get(path) or (200, TEXT, [json.dumps([path, len(body), zlib.crc32(body), seen]).encode()])


async def asgi(scope: dict[str, Any], receive: Any, send: Any) -> None:
    if scope["type"] != "http":
        return
    body, more = b"", True
    while more:
        message = await receive()
        body, more = body + message["body"], message["more_body"]
    seen = [scope[key] for key in ("method", "scheme", "root_path", "raw_path", "query_string")]
    seen += sorted(pair for pair in scope["headers"] if pair[0] in (b"host", b"cookie", b"x-user", b"x_user"))
    status, headers, chunks = answer(scope["path"], body, repr(seen))
    encoded = [(name.encode(), value.encode()) for name, value in headers]
    await send({"type": "http.response.start", "status": status, "headers": encoded})
    for chunk in chunks:
        await send({"type": "http.response.body", "body": chunk, "more_body": True})
    if scope["path"] == "/breaks-off":
        raise ValueError
    await send({"type": "http.response.body"})


def wsgi(environ: dict[str, Any], start_response: Any) -> Iterator[bytes]:
    def report_error() -> None:
        try:
            raise ValueError
        except ValueError:
            start_response("503 Service Unavailable", TEXT, sys.exc_info())

    path = environ["PATH_INFO"]
    keys = "REQUEST_METHOD", "wsgi.url_scheme", "SCRIPT_NAME", "QUERY_STRING", "HTTP_HOST", "HTTP_COOKIE", "HTTP_X_USER"
    status, headers, chunks = answer(path, environ["wsgi.input"].read(), [environ.get(key) for key in keys])
    write = start_response(f"{status} Status", [] if path == "/replaced" else headers)
    if path == "/fails-before-the-body":
        raise ValueError
    if path == "/replaced":
        report_error()
    if path == "/writes":
        write(b"first")
    yield from chunks
    if path == "/breaks-off":
        report_error()
