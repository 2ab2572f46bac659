"""Finding what a function's description names, and telling what it is."""

from __future__ import annotations

import importlib
import os
from typing import Any, Callable

from yr._core import deferred

from .failure import Failure, located

EVENT, ASGI, WSGI = "event", "asgi", "wsgi"


def find(name: str) -> Callable[..., Any]:
    """Import ``module.function`` or ``module:function``."""
    module, _, attribute = name.replace(":", ".").rpartition(".")
    if not module:
        raise Failure("load", f"{name!r} names no code; write MODULE.FUNCTION, such as app.handler")
    try:
        found: Callable[..., Any] = getattr(importlib.import_module(module), attribute)
    except BaseException as e:
        advice = ""
        if isinstance(e, ModuleNotFoundError):
            where = os.environ.get("RUNTIME_CODE_ROOT") or "the function's code"
            advice = f"; on node {os.environ.get('NODE_ID')} it is neither in {where} nor among its pip packages"
        raise Failure("load", f"{name} cannot be loaded: {located(e)}{advice}") from e
    if not callable(found):
        raise Failure("load", f"{name} is a {type(found).__name__}; name a function or a web application")
    return found


def interface(name: str, code: Callable[..., Any]) -> str:
    """Tell by its parameters how code wants to be called."""
    try:
        signature = deferred.signature(code, follow_wrapped=False)
    except ValueError:
        return EVENT
    names = list(signature.parameters)
    if names[1:3] == ["receive", "send"]:
        return ASGI
    if names[1:2] == ["start_response"] or names[:1] == ["environ"]:
        return WSGI
    try:
        signature.bind("event", "context")
    except TypeError:
        raise Failure(
            "load",
            f"{name} takes {signature}; a handler takes (event, context), "
            "a web application (scope, receive, send) or (environ, start_response)",
        ) from None
    return EVENT
