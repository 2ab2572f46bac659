"""The client for actors. Requests go to this process's node: calls as frames, and all others over HTTP."""

from __future__ import annotations

import functools
import json
import select
import socket
import threading
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from yr._base.context import PerProcess
from yr._core.process import tracing
from yr._core.services.runtime import Runtime
from yr._core.transport import http
from yr._programs import release as _release
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from concurrent.futures import Executor

PARAM_INVALID, USER_EXCEPTION, COMMUNICATION, DESERIALIZATION, USAGE = 1001, 2002, 3002, 4003, 4008

_TIMEOUT = 3600.0  # seconds; the node bounds every wait itself, unless it hangs
_THREADS = 256  # awaited calls that a process has under way; more wait
_thread_state = PerProcess(threading.local)
local: Any = None  # replaces the node under yr.testing


class ActorError(YRRuntimeError):
    """A call of an actor has failed; ``code`` says how (docs/actors.md)."""


class _Connection(http.KeptConnection):
    """A connection that its thread reuses for the next request."""

    def __init__(self, where: Any) -> None:
        super().__init__(where)
        self._node = where

    def serves(self, where: Any) -> bool:
        sock = self._connection.sock
        if self._node != where or sock is None:
            return False
        hung_up = select.poll()
        hung_up.register(sock if isinstance(sock, socket.socket) else sock.carrier.sock, select.POLLIN)
        return not hung_up.poll(0)

    def __del__(self) -> None:
        self.close()


def runtime() -> Runtime:
    """Return this process's runtime. Raises in local mode."""
    found: Any = global_runtime.get_runtime()
    if not isinstance(found, Runtime):
        raise ActorError(USAGE, message="actors need a cluster; call yr.init() without local_mode")
    return found


def _new_pool() -> Executor:
    """Return a thread pool for awaited calls. A loop's default pool is small, and shared with other code."""
    from concurrent.futures import ThreadPoolExecutor

    return ThreadPoolExecutor(_THREADS, "yr-actors")


threads = PerProcess(_new_pool)


def qualified(name: str) -> str:
    """Return the node's name for a class or a topic. The simulator has no applications."""
    return name if local else _release.qualified(name)


def time_of(text: str) -> datetime:
    """Parse a timestamp of a response."""
    whole, _, fraction = text.rstrip("Z").partition(".")
    return datetime.fromisoformat(f"{whole}.{fraction:0<6.6}").replace(tzinfo=timezone.utc)


def actor_request(method: str, names: tuple[str, ...], body: bytes | None = None, **query: Any) -> Any:
    """Send a request to ``/actors/NAMES``, without retries, and return the response."""
    for name in names:
        if not isinstance(name, str) or name in ("", ".", ".."):
            raise ActorError(
                PARAM_INVALID, message=f"{name!r:.60} cannot be used as a name; write 1 to 200 bytes of text"
            )
    if local:
        return local.actor_request(method, names, body, query)
    # An actor's method uses HTTP. Reading the session would hide its worker's new tasks from yr._worker.inline.
    is_call = method == "POST" and bool(names) and "callers" not in query
    return request(method, _path_of(names), body, is_call=is_call, **query)


@functools.lru_cache(1024)
def _path_of(names: tuple[str, ...]) -> str:
    return "/".join(["/actors", *(quote(name, safe="") for name in names)])


def request(method: str, target: str, body: bytes | None, *, is_call: bool = False, **query: Any) -> Any:
    """Send a request to any path, without retries, and return the response."""
    if local:
        return local.request(method, target, query)
    own, body = runtime(), body or b""
    encoded = "noted=1" if query == {"noted": 1} else urlencode(query)  # hot: most calls have no other parameter
    traceparent = tracing.traceparent() or ""
    try:
        with own.blocked():
            if is_call and own.tenant.isprintable() and own.actor_frames.can_send(body):
                status, text = own.actor_frames.call(f"{target}?{encoded}", own.tenant, traceparent, body, _TIMEOUT)
            else:
                status, text = _exchange(own, method, f"{target}?{encoded}", traceparent, body)
        response = json.loads(text)
    except (OSError, ValueError) as e:
        why = f"the node did not answer {target} ({e!r}), which may have been done or not; see `yr status`"
        raise ActorError(COMMUNICATION, message=why) from e
    if status != 200:
        raise ActorError(response["code"], message=response["message"])
    return response


def _exchange(own: Runtime, method: str, target: str, traceparent: str, body: bytes) -> tuple[int, bytes]:
    state = _thread_state.get()
    connection = vars(state).pop("connection", None)  # an interrupted request's connection is not reused
    where = own.session.node_path()
    if connection is None or not connection.serves(where):
        connection = _Connection(where)
    headers = (f"Traceparent: {traceparent}\r\n" if traceparent else "") + http.tenant_header(own.tenant)
    response: tuple[int, bytes] = connection.exchange(method, target, headers, body, _TIMEOUT)
    state.connection = connection
    return response
