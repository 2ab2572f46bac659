"""``@ray.remote``."""

from __future__ import annotations

import functools
from typing import Any

from yr.ray import _options, _wrappers
from yr.ray.actor import ActorClass
from yr.ray.remote_function import RemoteFunction


def remote(*args: Any, **options: Any) -> Any:
    """Turn a function into a remote function, or a class into an actor class, with or without default options."""
    if len(args) == 1 and callable(args[0]) and not options:
        return _decorate({}, args[0])
    if args or not options:
        raise AssertionError("write @ray.remote without parentheses, or with keywords, as in @ray.remote(num_cpus=2)")
    return functools.partial(_decorate, options)


def _decorate(options: dict[str, Any], target: Any) -> Any:
    if isinstance(target, type):
        return ActorClass(target, options)
    if isinstance(target, (RemoteFunction, ActorClass)) or not (callable(target) and hasattr(target, "__qualname__")):
        raise TypeError(f"@ray.remote takes a function or a class, but got {target!r}")
    function = RemoteFunction(target, options)
    _options.check_num_returns(options, _wrappers.is_generator(target))
    return function
