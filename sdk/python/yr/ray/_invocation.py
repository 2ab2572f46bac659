"""``__ray_invocation_decorator__``, with which a function or a method wraps its own ``remote`` in the caller."""

from __future__ import annotations

import inspect
from typing import Any, Callable

from yr.ray._objects import converted
from yr.ray._strict import follows_ray

DECORATOR = "__ray_invocation_decorator__"


def of_function(function: Any) -> Any:
    """Return a function's decorator, or None."""
    decorator = vars(function).get(DECORATOR) if inspect.isfunction(function) else None
    return decorator if decorator and follows_ray(f"{DECORATOR} has no effect") else None


def of_methods(user_class: type) -> dict[str, Any]:
    """Return the decorators of a class's methods, by the methods' names."""
    members = {name: member for base in reversed(user_class.__mro__) for name, member in vars(base).items()}
    return {name: decorator for name, member in members.items() if (decorator := of_function(member))}


def decorated(invoke: Callable[..., Any], decorator: Any) -> Callable[..., Any]:
    """Return a ``remote`` that goes through the decorator."""

    def submit(args: Any, kwargs: dict[str, Any]) -> Any:
        return converted(invoke(*args, **kwargs))

    return lambda *args, **kwargs: decorator(submit)(args, kwargs)
