"""The names and the code of the application that this process belongs to. workloads/parts sets the variables."""

from __future__ import annotations

import functools
import importlib
import json
import os
import sys
from typing import Any

from yr._base import context as _context, django as _django


def qualified(name: str) -> str:
    """Return the cluster's name for an actor class or a topic of the application."""
    return f"{own}.{name}" if (own := _context.application()) else name


def system(name: str) -> str:
    """Return the cluster's name for an actor system, which may or may not be a class of the release."""
    return qualified(name) if name and name in os.environ.get("YR_RELEASE_ACTORS", "").split(",") else name


def prepare_worker(options: dict[str, Any]) -> None:
    """Pass the release's code and packages on to the functions and the child processes that a worker starts."""
    from yr._programs import options as _options

    _context.pass_release_on()
    own = json.loads(options.get("runtime_env") or "{}")
    shared = {key: own[key] for key in ("working_dir", "pip", "image") if key in own}
    _options.inherited.update(runtime=options.get("runtime", ""), runtime_env=shared)
    if root := os.environ.get("ENV_DELEGATE_DOWNLOAD"):
        paths = [path for path in sys.path if path.startswith(root)]
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [*paths, os.environ.get("PYTHONPATH")]))


def load(entry: str) -> Any:
    """Import ``module`` or ``module:name``."""
    _prepare_imports()
    module, _, name = entry.partition(":")
    found = importlib.import_module(module)
    return getattr(found, name) if name else found


def uses_django() -> bool:
    """Return whether the release is a Django project."""
    return "DJANGO_SETTINGS_MODULE" in os.environ


@functools.cache
def _prepare_imports() -> None:
    if uses_django():
        importlib.import_module("django").setup()
        _django.close_lost_connections()
