"""Serves the static files of a Django project. Django leaves that to a web server in front, and here there is none."""

from __future__ import annotations

import asyncio
import mimetypes
import os
import sys
from importlib import import_module
from typing import Any, Callable

App = Callable[..., Any]

CHUNK = 256 << 10
_SERVERS = ("whitenoise", "servestatic")  # packages with which a project serves them itself


def wrap(app: App) -> App:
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

    async def serve(scope: dict[str, Any], receive: Any, send: Any) -> None:
        if scope.get("method") in ("GET", "HEAD") and scope["path"].startswith(below := scope["root_path"] + url):
            file = await asyncio.to_thread(_find, scope["path"][len(below) :], settings.STATIC_ROOT)
            if file:
                await _send(file, scope, send)
                return
        await app(scope, receive, send)

    return serve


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


async def _send(path: str, scope: dict[str, Any], send: Any) -> None:
    with open(path, "rb") as file:
        stat = os.fstat(file.fileno())
        tag = f'"{stat.st_mtime_ns:x}-{stat.st_size:x}"'.encode()
        known = (b"if-none-match", tag) in scope["headers"]
        headers = [(b"etag", tag), (b"cache-control", b"no-cache")]
        if not known:
            kind, packed = mimetypes.guess_type(path)
            kind = kind if kind and not packed else "application/octet-stream"
            headers += [(b"content-type", kind.encode()), (b"content-length", b"%d" % stat.st_size)]
        await send({"type": "http.response.start", "status": 304 if known else 200, "headers": headers})
        while not known and scope["method"] == "GET" and (chunk := await asyncio.to_thread(file.read, CHUNK)):
            await send({"type": "http.response.body", "body": chunk, "more_body": True})
    await send({"type": "http.response.body"})
