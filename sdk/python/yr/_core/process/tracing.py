"""Tracks the current trace context, and sends spans to the node.

A context is 25 bytes, as in a frame: trace id, span id, flags. The daemon makes the spans of calls; this module only
carries their contexts. If the program has imported OpenTelemetry, both see the same current span. It is never
imported from here.
"""

from __future__ import annotations

import contextvars
import functools
import importlib.util
import os
import random
import struct
import sys
from collections.abc import Iterable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from yr._core.process.current import current as current_runtime
from yr._core.protocol import wire

MAX_TEXT, MAX_ATTRIBUTES = 2048, 64  # of a span; more is cut off
MAX_SPAN = 48 << 10  # bytes, beyond which events are left out; the node takes 64 KiB
_API = "opentelemetry.trace"
_TAIL = struct.pack("<BH", wire.TAG_SPAN, 25)
_random = random.SystemRandom().random  # the program's own sequence is left alone

on = False  # this process's node records traces
used = False  # tracing is on and a context may exist; the only flag that a call checks
_ratio = 0.0
_api: Any = None  # opentelemetry.trace, once the program has imported it
_context: contextvars.ContextVar[bytes] = contextvars.ContextVar("yr_trace_context", default=b"")
_only = b""  # the task's context, if tasks run one at a time; used by the threads that the task starts


def configure(enabled: bool, ratio: float) -> None:
    """Apply the settings from the node's WELCOME."""
    global on, used, _ratio, _api
    on, _ratio = enabled, ratio
    _api = sys.modules.get(_API) if on else None
    used = _api is not None
    if on and _api is None and not any(isinstance(finder, _ImportWatch) for finder in sys.meta_path):
        sys.meta_path.insert(0, _ImportWatch())


def current() -> bytes:
    """Return the context of the innermost span, be it yr's or OpenTelemetry's; empty if there is none."""
    if _api is not None and (span := _api.get_current_span().get_span_context()).is_valid:
        ids: bytes = (span.trace_id << 64 | span.span_id).to_bytes(24, "big")
        return ids + (b"\1" if span.trace_flags & 1 else b"\0")
    return _context.get() or _only


def tail() -> bytes:
    """Return the current context as the tail of a CALL."""
    context = current()
    return context and _TAIL + context


def traceparent() -> str:
    """Return the current context as a W3C header."""
    context = used and current()
    return f"00-{context[:16].hex()}-{context[16:24].hex()}-{context[24:].hex()}" if context else ""


def of_traceparent(header: bytes) -> bytes:
    """Read a header that the daemon has written."""
    return bytes.fromhex(header[3:].decode().replace("-", ""))


def child(parent: bytes) -> bytes:
    """Return the context of a new span. Without a parent it begins a trace, which the node's ratio samples."""
    if parent:
        return parent[:16] + os.urandom(8) + parent[24:]
    return os.urandom(24) + (b"\1" if _random() < _ratio else b"\0")


def sampled(context: bytes) -> bool:
    """Return whether the spans of this context's trace are recorded."""
    return context[24:] == b"\1"


def unsampled() -> bytes:
    """Return the current context in a form in which nothing is recorded."""
    context = current()
    return context and context[:24] + b"\0"


class Scope:
    """Makes a context the current one in a ``with`` block; an empty one changes nothing.

    With ``only`` it also counts for threads that have none.
    """

    __slots__ = ("_attached", "_before", "_context", "_only", "_token")

    def __init__(self, context: bytes, only: bool = False) -> None:
        self._context, self._only = context, only

    def __enter__(self) -> None:
        global used, _only
        if not self._context:
            return
        used = on
        self._token = _context.set(self._context)
        self._attached = _attach(_api.NonRecordingSpan(_span_context(self._context))) if _api else None
        if self._only:
            self._before, _only = _only, self._context

    def __exit__(self, *_: object) -> None:
        global _only
        if not self._context:
            return
        if self._only:
            _only = self._before
        if self._attached is not None:
            sys.modules["opentelemetry.context"].detach(self._attached)
        _context.reset(self._token)


# ---- OpenTelemetry


def _span_context(context: bytes) -> Any:
    if not context:
        return _api.INVALID_SPAN_CONTEXT
    trace_id, span_id = int.from_bytes(context[:16], "big"), int.from_bytes(context[16:24], "big")
    return _api.SpanContext(trace_id, span_id, True, _api.TraceFlags(context[24]))


def _attach(span: Any) -> Any:
    return sys.modules["opentelemetry.context"].attach(_api.set_span_in_context(span))


class _ImportWatch:
    """Notices when the program imports OpenTelemetry, which may be in the middle of a traced call."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != _API:
            return None
        sys.meta_path = [finder for finder in sys.meta_path if finder is not self]  # other threads may be iterating
        spec = importlib.util.find_spec(name)
        if spec is not None and spec.loader is not None:
            spec.loader = _Loader(spec.loader)  # type: ignore[assignment]
        return spec


class _Loader:
    """Stands in for the module's real loader until it is loaded."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        global _api, used
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        if not on:
            return

        class Following(module.NonRecordingSpan):
            """Always reports yr's current span, so that scopes that are already open need not detach it."""

            def get_span_context(self) -> Any:
                return _span_context(_context.get())

        _api, used = module, True
        _attach(Following(module.INVALID_SPAN_CONTEXT))


# ---- spans, in OTLP's protobuf

Attributes = dict[str, Any]


def send(
    context: bytes,
    parent: bytes,
    name: str,
    *,
    scope: str,
    start: float,
    end: float,
    error: str,
    attributes: Attributes,
    events: Sequence[tuple[float, str, Attributes]] = (),
) -> None:
    """Queue a span that has ended for the node, if its trace is sampled. Times are seconds since the epoch."""
    runtime = current_runtime()
    if not (on and sampled(context)) or runtime is None or runtime.session.dead:
        return
    span = [
        _field(1, context[:16]) + _field(2, context[16:24]) + _field(4, parent[16:24]) + _text(5, name),
        b"\x30\x01",  # the kind INTERNAL
        _time(7, start) + _time(8, end) + _attributes(9, attributes.items()),
        _field(15, _text(2, error) + b"\x18\x02") if error else b"",  # the status ERROR
    ]
    remaining = MAX_SPAN - sum(map(len, span))
    for sent, (at, what, details) in enumerate(events):
        event = _field(11, _time(1, at) + _text(2, what) + _attributes(3, details.items()))
        if (remaining := remaining - len(event)) < 0:
            span.append(b"\x60" + _varint(len(events) - sent))  # the number of dropped events
            break
        span.append(event)
    of_scope = _field(2, _field(1, _text(1, scope)) + _field(2, b"".join(span)))
    runtime.session.out.append(wire.frame(wire.SPANS, _field(1, _resource(os.getpid()) + of_scope)))
    runtime.session.arm()


@functools.lru_cache(maxsize=1)
def _resource(pid: int) -> bytes:
    service = os.environ.get("OTEL_SERVICE_NAME") or "python"
    return _field(1, _attributes(1, [("service.name", service), ("process.pid", pid)]))


def _varint(n: int) -> bytes:
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes((*out, n))


def _field(number: int, data: bytes) -> bytes:
    return _varint(number << 3 | 2) + _varint(len(data)) + data


def _text(number: int, value: object) -> bytes:
    return _field(number, shown(value).encode(errors="backslashreplace"))


def shown(value: object) -> str:
    """Return a value as bounded text, whatever its own methods do."""
    try:
        return str(value)[:MAX_TEXT]
    except Exception:
        return f"<{type(value).__name__}>"


def _time(number: int, seconds: float) -> bytes:
    return struct.pack("<BQ", number << 3 | 1, int(seconds * 1e9))


def _attributes(number: int, items: Iterable[tuple[str, Any]]) -> bytes:
    return b"".join(_field(number, _text(1, k) + _field(2, _value(v))) for k, v in list(items)[:MAX_ATTRIBUTES])


def _value(value: object) -> bytes:
    if isinstance(value, bool):
        return b"\x10" + _varint(value)
    if isinstance(value, int) and -(1 << 63) <= value < 1 << 63:
        return b"\x18" + _varint(value % (1 << 64))
    if isinstance(value, float):
        return struct.pack("<Bd", 0x21, value)
    return _text(1, value)
