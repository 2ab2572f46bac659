"""Loads a service's entry point, and detects whether it is an event handler, an ASGI or a WSGI application."""

from __future__ import annotations

import ast
import importlib
import os
import sys
from typing import Any, Callable

from yr._base import deferred
from yr._workloads.services.failure import Failure, describe_with_location

EVENT, ASGI, WSGI = "event", "asgi", "wsgi"
_FORMS = "a handler takes (event, context), a web application (scope, receive, send) or (environ, start_response)"


def load(entry: str) -> tuple[Callable[..., Any], str]:
    """The code that an entry names, and its interface. A factory is called, with the literals in ``name(...)``."""
    name, called, arguments = entry.partition("(")
    code = _served(find(name))
    interface = None if called else _interface(code)
    if interface:
        return code, interface
    if not called and not _takes(code):
        raise Failure("load", f"{name} takes {deferred.signature(code, follow_wrapped=False)}; {_FORMS}")
    args, kwargs = _literals(entry, arguments or ")")
    try:
        made = _served(code(*args, **kwargs))
    except BaseException as e:
        raise Failure(
            "load", f"{name} was called as the factory of an application, and failed: {describe_with_location(e)}"
        ) from e
    if not callable(made) or not (interface := _interface(made)):
        raise Failure("load", f"{name} was called as a factory, and returned a {type(made).__name__}; {_FORMS}")
    return made, interface


def _served(code: Any) -> Any:
    """Return the ASGI application of a Gradio interface, which is callable but no handler; else the code."""
    gradio = sys.modules.get("gradio")
    if gradio is None or not isinstance(code, getattr(gradio, "Blocks", ())):
        return code
    try:
        return gradio.mount_gradio_app(importlib.import_module("fastapi").FastAPI(openapi_url=None), code, path="")
    except Exception as e:
        raise Failure("load", f"the Gradio interface cannot be served: {describe_with_location(e)}") from e


def has_gradio(app: Any) -> bool:
    """Return whether a Gradio interface is mounted in an application. Its queue is in the memory of one instance."""
    routes = getattr(app, "routes", None) if "gradio" in sys.modules else None
    mounted = [getattr(route, "app", None) for route in routes] if isinstance(routes, list) else []
    return any(type(inner).__module__.startswith("gradio.") for inner in (app, *mounted))


def find(name: str) -> Callable[..., Any]:
    """Import ``module.function`` or ``module:function``; the function may be an attribute of an object."""
    path = name.replace(":", ".")
    if not path.rpartition(".")[0]:
        raise Failure("load", f"{name!r} names no code; write MODULE.FUNCTION, such as app.handler")
    try:
        found: Callable[..., Any] = _resolve(path)
    except BaseException as e:
        advice = ""
        if isinstance(e, ModuleNotFoundError):
            where = os.environ.get("RUNTIME_CODE_ROOT") or "the function's code"
            advice = f"; on node {os.environ.get('NODE_ID')} it is neither in {where} nor among its pip packages"
        raise Failure("load", f"{name} cannot be loaded: {describe_with_location(e)}{advice}") from e
    if kind := _kind_of_part(found):
        advice = "list its module under `modules` in [tool.yr] of pyproject.toml, and run `yr deploy .`"
        raise Failure("load", f"{name} is {kind}, which takes no requests; {advice}")
    if not callable(found):
        raise Failure("load", f"{name} is a {type(found).__name__}; name a function or a web application")
    return found


def _kind_of_part(code: Any) -> str:
    """Say whether code is a task or an actor class, without importing their modules."""
    task = getattr(sys.modules.get("yr._workloads.tasks.handles.task"), "Task", ())
    actor = getattr(sys.modules.get("yr.actors"), "Actor", ())
    if isinstance(code, task):
        return "a task"
    return "an actor class" if isinstance(code, type) and issubclass(code, actor) else ""


def _resolve(path: str) -> Any:
    module, _, attribute = path.rpartition(".")
    try:
        owner = importlib.import_module(module)
    except ModuleNotFoundError as e:
        parent, _, last = (e.name or "").rpartition(".")
        if not path.startswith(f"{e.name}.") or not hasattr(sys.modules.get(parent), last):
            raise
        owner = _resolve(module)
    return getattr(owner, attribute)


def _literals(entry: str, arguments: str) -> tuple[list[Any], dict[str, Any]]:
    try:
        call: Any = ast.parse(f"factory({arguments}", mode="eval").body
        return [ast.literal_eval(a) for a in call.args], {k.arg: ast.literal_eval(k.value) for k in call.keywords}
    except (SyntaxError, ValueError, AttributeError):
        raise Failure("load", f"{entry}: a factory's arguments are literals, as in create_app('live', n=2)") from None


def _interface(code: Callable[..., Any]) -> str | None:
    """Detect the interface from the names and the number of the parameters."""
    try:
        names = list(deferred.signature(code, follow_wrapped=False).parameters)
    except ValueError:
        return EVENT
    if names[1:3] == ["receive", "send"]:
        return ASGI
    if names[1:2] == ["start_response"] or names[:1] == ["environ"]:
        return WSGI
    if _takes(code, "event", "context"):
        return EVENT
    return ASGI if names[:1] == ["scope"] and _takes(code, "scope", "receive", "send") else None


def _takes(code: Callable[..., Any], *args: str) -> bool:
    try:
        deferred.signature(code, follow_wrapped=False).bind(*args)
    except TypeError:
        return False
    return True
