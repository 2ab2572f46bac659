"""Tells a Django project how to serve its uploads. They may be private, so yr serves none without a declaration."""

from __future__ import annotations

import contextlib
import json
import os
import re
from importlib import import_module
from typing import Any

from yr._base import context as _context, django as _django


def warning() -> str:
    """Return advice if nothing serves ``MEDIA_ROOT``, or an empty string."""
    if not _django.is_ready():
        return ""
    settings = import_module("django.conf").settings
    url = str(settings.MEDIA_URL or "")
    if not settings.MEDIA_ROOT or not re.match("/[^/]", url) or _is_served(url):
        return ""
    problem = f"nothing serves Django's MEDIA_ROOT at {url}. If every visitor may read the uploads"
    folder, steps = _in_project(settings.MEDIA_ROOT), []
    if not _context.application():
        steps.append("deploy the project's folder")
    if not folder:
        folder = "media"
        steps.append('set MEDIA_ROOT = BASE_DIR / "media"')
    lasting = os.environ.get("YR_RELEASE_LASTING", "").split(":")
    if not any(f"{folder}/".startswith(path.rstrip("/") + "/") for path in lasting):
        steps.append(f"add {json.dumps(folder)} to lasting in [tool.yr]")
    table = f"[tool.yr.services.{os.environ['RUNTIME_FUNC_NAME']}]"
    steps.append(f"add files = {{ {json.dumps(url.rstrip('/'))} = {json.dumps(folder)} }} to {table}")
    return f"{problem}, {', and '.join(steps)}"


def _is_served(url: str) -> bool:
    """Return whether the service declares a part of the URL, or the project has a route for it."""
    declared = [path.rstrip("/") + "/" for path in os.environ.get("YR_SERVED_PATHS", "").splitlines()]
    if any(path.startswith(url) or url.startswith(path) for path in declared):
        return True
    with contextlib.suppress(Exception):  # there is no route, or the routes fail, which the first request reports
        route = import_module("django.urls").resolve(url + "photo.jpg").route
        return url.strip("/") in route.replace("\\", "")  # a route for all paths serves pages
    return False


def _in_project(root: Any) -> str:
    """Return a folder's path relative to the project, or an empty string if the folder is outside."""
    for top in os.getcwd(), os.environ.get("ENV_DELEGATE_DOWNLOAD", "."):
        relative = os.path.relpath(os.path.realpath(root), os.path.realpath(top))
        if relative.split("/")[0] not in (".", ".."):
            return relative
    return ""
