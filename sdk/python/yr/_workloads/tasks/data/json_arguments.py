"""Converts the arguments that Java, Go or an HTTP client has sent as JSON to the types of a task's annotations."""

from __future__ import annotations

import inspect
import types
import typing
from typing import Any, Callable

from yr._workloads.tasks.data import errors


def convert(
    function: Callable[..., Any], args: Any, kwargs: dict[str, Any], warn: Callable[[str], None]
) -> tuple[Any, dict[str, Any]]:
    """Return the converted arguments. Raise ``Fatal`` if one does not fit, because a retry would get the same."""
    from yr.actors._load import load

    try:
        bound = inspect.signature(function).bind(*args, **kwargs)
    except (TypeError, ValueError):  # the call itself reports that, or a built-in function has no signature
        return args, kwargs
    for name, plain in bound.arguments.items():
        parameter = bound.signature.parameters[name]
        if parameter.annotation is parameter.empty or plain is parameter.default:
            continue
        try:
            hint = _resolve(function, parameter)
        except (NameError, TypeError) as e:
            warn(f"UnconvertedArgument: {name} stays plain JSON, because a worker cannot evaluate its annotation: {e}")
            continue
        try:
            bound.arguments[name] = load(hint, list(plain) if isinstance(plain, tuple) else plain, {}, name)
        except ValueError as e:
            raise errors.Fatal(f"an argument does not fit its annotation: {e}") from None
    return bound.args, bound.kwargs


def _resolve(function: Callable[..., Any], parameter: inspect.Parameter) -> Any:
    """Evaluate one annotation, so that an unknown name in another does not matter."""
    alone = types.SimpleNamespace(__annotations__={"hint": parameter.annotation})
    hint = typing.get_type_hints(alone, getattr(inspect.unwrap(function), "__globals__", {}))["hint"]
    if parameter.kind is parameter.VAR_POSITIONAL:
        return types.GenericAlias(list, hint)
    return types.GenericAlias(dict, (str, hint)) if parameter.kind is parameter.VAR_KEYWORD else hint
