"""Ray's options and conventions for generators that stream their items."""

from __future__ import annotations

import inspect
import itertools
import math
from typing import Any, Callable, NamedTuple

import yr
from yr import introspection, worker
from yr.ray import _names

RETRYING = "__ray_stream__"  # the prefix of a generator method's companion, for names and retries after exceptions
_DECLARED = "__ray_streams__"  # never called; the name ends with the options of the method's decorator
WINDOW = "_generator_backpressure_num_objects"


class YieldStats(NamedTuple):
    """The value of a ``yield`` expression."""

    object_creation_dur_s: float  # how long it took to serialize and store the item


def item_fields(options: dict[str, Any]) -> dict[str, Any]:
    """Return the keywords of yr's ``with_options`` for a streaming task or method."""
    window = options.get(WINDOW)
    return {"retry_items": True, "max_items_ahead": math.inf if window == -1 else window or None}


def declaring_names(name: str, options: dict[str, Any]) -> list[str]:
    """Return method names that carry a decorator's options to handles, which know nothing but names."""
    declared = {WINDOW: options.get(WINDOW), "retry_exceptions": bool(options.get("retry_exceptions"))}
    return [f"{_DECLARED}{name}={option}={value:d}" for option, value in declared.items() if value]


def method_invoker(instance: yr.InstanceProxy, name: str, options: dict[str, Any], fields: dict[str, Any]) -> Any:
    """Return the function that calls a streaming method. ``fields`` has further keywords of ``with_options``."""
    prefix = f"{_DECLARED}{name}="
    declared = (companion.split("=") for companion in dir(instance) if companion.startswith(prefix))
    effective = {**{option: int(value) for _, option, value in declared}, **options}
    own = yr.InstanceProxy.get_method(instance, name)
    is_named = options.get("name") and hasattr(instance, RETRYING + name)
    if not is_named and not effective.get("retry_exceptions"):
        return own.with_options(**fields, **item_fields(effective)).invoke
    companion = yr.InstanceProxy.get_method(instance, RETRYING + name)
    return through_companion(own, companion.with_options(**fields, **item_fields(effective)), options)


def through_companion(own: Any, companion: Any, *first: Any) -> Callable[..., Any]:
    """Return a function that checks its arguments for a method, and passes them to a companion after ``first``."""

    def invoke(*args: Any, **kwargs: Any) -> Any:
        introspection.check_arguments(own, args, kwargs)
        return companion.invoke(*first, *args, **kwargs)

    return invoke


def retrying(name: str, method: Any, retried_errors: Callable[[dict[str, Any], int], Any]) -> Callable[..., Any]:
    """Return a method that restarts a generator method after an exception, and skips the items that were delivered.

    Its first argument is the options of the call. ``retried_errors`` gets those and the number of retries so far.
    """

    def plain(self: Any, options: dict[str, Any], /, *args: Any, **kwargs: Any) -> Any:
        _names.announce(options.get("name"), name)
        delivered, stats = 0, None
        for retries in itertools.count():
            items = getattr(self, name)(*args, **kwargs)
            try:
                for index in itertools.count():
                    item = worker.resume(items, stats if index else None)
                    if index == delivered:
                        delivered += 1
                        stats = yield item
            except StopIteration:
                return _check_count(name, index, delivered)
            except retried_errors(options, retries):
                continue
            finally:
                items.close()
        return None

    async def asynchronous(self: Any, options: dict[str, Any], /, *args: Any, **kwargs: Any) -> Any:
        _names.announce(options.get("name"), name)
        delivered, stats = 0, None
        for retries in itertools.count():
            items = getattr(self, name)(*args, **kwargs)
            try:
                for index in itertools.count():
                    item = await items.asend(stats if index else None)
                    if index == delivered:
                        delivered += 1
                        stats = yield item
            except StopAsyncIteration:
                _check_count(name, index, delivered)
                return
            except retried_errors(options, retries):
                continue
            finally:
                await items.aclose()

    return asynchronous if inspect.isasyncgenfunction(method) else plain


def _check_count(name: str, count: int, delivered: int) -> None:
    if count < delivered:
        raise RuntimeError(
            f"{name} has yielded {count} items when it ran again, and {delivered} before; "
            "a generator that is retried must yield the same items in every run"
        )
