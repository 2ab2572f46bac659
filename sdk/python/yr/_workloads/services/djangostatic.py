"""Serves the static files of a Django project. Django leaves that to a web server in front, and here there is none."""

from __future__ import annotations

import asyncio
import mimetypes
import os
import sys
from collections.abc import Iterator
from http import HTTPStatus
from importlib import import_module
from typing import Any, BinaryIO, Callable

App = Callable[..., Any]

CHUNK = 256 << 10
_SERVERS = ("whitenoise", "servestatic")  # packages with which a project serves them itself


def wrap(app: App, is_wsgi: bool) -> App:
    """Serve the files below ``STATIC_URL``, if the process has a project with ``django.contrib.staticfiles``."""
    apps = getattr(sys.modules.get("django.apps"), "apps", None)
    if apps is None or not apps.ready or not apps.is_installed("django.contrib.staticfiles"):
        return app
    settings = import_module("django.conf").settings
    url = settings.STATIC_URL or ""
    if not _is_local(url):
        return app
    if not settings.FORCE_SCRIPT_NAME:
        _link_below_prefix()
    if any(name in sys.modules for name in _SERVERS):
        return app
    url = url.removeprefix((settings.FORCE_SCRIPT_NAME or "").rstrip("/"))

    def name_in(scope: dict[str, Any]) -> str:
        if scope.get("method") in ("GET", "HEAD") and scope["path"].startswith(below := scope["root_path"] + url):
            return str(scope["path"][len(below) :])
        return ""

    async def serve_asgi(scope: dict[str, Any], receive: Any, send: Any) -> None:
        if (name := name_in(scope)) and (file := await asyncio.to_thread(_find, name, settings.STATIC_ROOT)):
            await _send(file, scope, send)
        else:
            await app(scope, receive, send)

    def serve_wsgi(environ: dict[str, Any], start_response: Any) -> Any:
        scope = environ["asgi.scope"]
        if (name := name_in(scope)) and (file := _find(name, settings.STATIC_ROOT)):
            return _read(file, scope, start_response)
        return app(environ, start_response)

    return serve_wsgi if is_wsgi else serve_asgi


def _is_local(url: str) -> bool:
    return url.startswith("/") and not url.startswith("//")


def _link_below_prefix() -> None:
    """Make static links use each request's prefix. Django fixes ``STATIC_URL`` once, but an app has several paths."""
    storage = import_module("django.contrib.staticfiles.storage").staticfiles_storage
    prefix, plain = import_module("django.urls").get_script_prefix, storage.url

    def url(*args: Any, **kwargs: Any) -> str:
        link: str = plain(*args, **kwargs)
        return prefix() + link[1:] if _is_local(link) else link

    storage.url = url


def _find(name: str, collected: str | None) -> str | None:
    """Find a file among those that ``collectstatic`` has collected, or would collect."""
    if "\0" in name or any(not part or part.startswith(".") for part in name.split("/")):
        return None
    if collected and os.path.isfile(file := os.path.join(collected, name)):
        return file
    found: str | None = import_module("django.contrib.staticfiles.finders").find(name)
    return found if found and os.path.isfile(found) else None


def _head(file: BinaryIO, scope: dict[str, Any]) -> tuple[HTTPStatus, list[tuple[str, str]]]:
    stat = os.fstat(file.fileno())
    tag = f'"{stat.st_mtime_ns:x}-{stat.st_size:x}"'
    headers = [("etag", tag), ("cache-control", "no-cache")]
    if (b"if-none-match", tag.encode()) in scope["headers"]:
        return HTTPStatus.NOT_MODIFIED, headers
    kind, packed = mimetypes.guess_type(file.name)
    kind = kind if kind and not packed else "application/octet-stream"
    return HTTPStatus.OK, [*headers, ("content-type", kind), ("content-length", str(stat.st_size))]


async def _send(path: str, scope: dict[str, Any], send: Any) -> None:
    with open(path, "rb") as file:
        status, headers = _head(file, scope)
        encoded = [(name.encode(), value.encode()) for name, value in headers]
        await send({"type": "http.response.start", "status": status.value, "headers": encoded})
        has_body = status == HTTPStatus.OK and scope["method"] == "GET"
        while has_body and (chunk := await asyncio.to_thread(file.read, CHUNK)):
            await send({"type": "http.response.body", "body": chunk, "more_body": True})
    await send({"type": "http.response.body"})


def _read(path: str, scope: dict[str, Any], start_response: Any) -> Iterator[bytes]:
    with open(path, "rb") as file:
        status, headers = _head(file, scope)
        start_response(f"{status.value} {status.phrase}", headers)
        has_body = status == HTTPStatus.OK and scope["method"] == "GET"
        while has_body and (chunk := file.read(CHUNK)):
            yield chunk
