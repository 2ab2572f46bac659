"""Spans: what a process was doing, from when to when.

    tracer = yr.trace.get_tracer("shop")
    with tracer.start_as_current_span("checkout", {"items": 3}) as span:
        span.add_event("paid")

A span begun inside another one is its child. An exception is noted in the span and goes on. If the node records traces
(docs/monitoring.md), spans are part of the trace of the call that runs, and calls made inside them are their children.
With ``ENABLE_TRACE=true`` in the environment, the SDK's logger writes a line ``trace info {...}`` when a span ends.
"""

from __future__ import annotations

import contextvars
import functools
import inspect
import json
import secrets
import time
from types import TracebackType
from typing import Any, Callable, TypeVar

from yr._base.booleans import variable_is_on
from yr._base.switching import RLock
from yr._core.process import tracing
from yr.log import get_logger, get_trace_id

__all__ = ["Span", "SpanContext", "Tracer", "get_tracer", "in_context_span"]

Function = TypeVar("Function", bound=Callable[..., Any])

_current: contextvars.ContextVar[Span | None] = contextvars.ContextVar("yr_span", default=None)
_tracers: dict[str, Tracer] = {}
_lock = RLock()


class Span:
    """Something that takes time. Use it with ``with``, or call :meth:`end`.

    Attributes:
        name, attributes: what it is.
        events: ``(time, name, attributes)`` of what happened meanwhile.
        start_time, end_time: seconds since the epoch; ``end_time`` is None until it ends.
        trace_id, span_id, parent_id: hexadecimal; children have their parent's ``trace_id``.
    """

    def __init__(self, name: str, tracer_name: str = "default", attributes: dict[str, Any] | None = None) -> None:
        parent = _current.get()
        self.name = name
        self.tracer_name = tracer_name
        self.attributes = dict(attributes or {})
        self.events: list[tuple[float, str, dict[str, Any]]] = []
        self._parent = self._context = b""
        if tracing.on:
            self._parent = tracing.current()
            self._context = tracing.child(self._parent)
            self.trace_id, self.span_id = self._context[:16].hex(), self._context[16:24].hex()
            self.parent_id = self._parent[16:24].hex()
        else:
            self.trace_id = parent.trace_id if parent else get_trace_id() or secrets.token_hex(16)
            self.span_id = secrets.token_hex(8)
            self.parent_id = parent.span_id if parent else ""
        self._scope = tracing.Scope(self._context)
        self._error = ""
        self.start_time = time.time()
        self.end_time: float | None = None
        self._token: contextvars.Token[Span | None] | None = None

    def set_attribute(self, key: str, value: Any) -> None:
        """Say something about it."""
        self.attributes[key] = value

    def set_attributes(self, attributes: dict[str, Any]) -> None:
        """Say several things about it."""
        self.attributes.update(attributes)

    def add_event(self, name: str, attributes: dict[str, Any] | None = None) -> None:
        """Note that something happened now."""
        self.events.append((time.time(), name, dict(attributes or {})))

    def record_exception(self, exception: BaseException) -> None:
        """Note an exception as an event."""
        self.add_event("exception", {"type": type(exception).__name__, "message": str(exception)})

    def end(self) -> None:
        """End it; only the first time counts."""
        if self.end_time is not None:
            return
        self.end_time = time.time()
        tracing.send(
            self._context,
            self._parent,
            self.name,
            scope=self.tracer_name,
            start=self.start_time,
            end=self.end_time,
            error=self._error,
            attributes=self.attributes,
            events=self.events,
        )
        if variable_is_on("ENABLE_TRACE"):
            told = {name: value for name, value in vars(self).items() if not name.startswith("_")}
            get_logger().warning("trace info %s", json.dumps(told, default=str))

    def __enter__(self) -> Span:
        self._token = _current.set(self)
        self._scope.__enter__()
        return self

    def __exit__(self, kind: Any, error: BaseException | None, where: TracebackType | None) -> None:
        if error is not None:
            self.record_exception(error)
            self._error = f"{type(error).__name__}: {tracing.shown(error)}"
        if self._token is not None:
            self._scope.__exit__()
            _current.reset(self._token)
            self._token = None
        self.end()


class SpanContext(Span):
    """A span by itself: ``with yr.trace.SpanContext("load"): ...``."""


class Tracer:
    """Begins spans. :func:`get_tracer` gives one."""

    def __init__(self, name: str) -> None:
        self.name = name

    def start_span(self, name: str, attributes: dict[str, Any] | None = None) -> Span:
        """Begin a span; with ``with`` it becomes the parent of those begun inside."""
        return Span(name, self.name, attributes)

    def start_as_current_span(self, name: str, attributes: dict[str, Any] | None = None) -> Span:
        """Begin a span, to be used with ``with``."""
        return Span(name, self.name, attributes)


def get_tracer(name: str = "default") -> Tracer:
    """The tracer of this name; the same one each time."""
    with _lock:
        return _tracers.setdefault(name, Tracer(name))


def in_context_span(span_name: str, attributes: dict[str, Any] | None = None) -> Callable[[Function], Function]:
    """Have every call of a function be a span; coroutine functions too.

    Example:
        @yr.trace.in_context_span("load")
        def load(path): ...
    """

    def decorate(function: Function) -> Function:
        if inspect.iscoroutinefunction(function):

            @functools.wraps(function)
            async def traced(*args: Any, **kwargs: Any) -> Any:
                with Span(span_name, attributes=attributes):
                    return await function(*args, **kwargs)
        else:

            @functools.wraps(function)
            def traced(*args: Any, **kwargs: Any) -> Any:
                with Span(span_name, attributes=attributes):
                    return function(*args, **kwargs)

        return traced  # type: ignore[return-value]

    return decorate
