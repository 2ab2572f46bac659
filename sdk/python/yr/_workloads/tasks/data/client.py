"""The client for tasks. Requests go to this process's node, which forwards them to the task's owner.

Starts and waits are frames of the session where that is possible. All else, and every retry, is HTTP.
"""

from __future__ import annotations

import contextlib
import json
import time
from typing import Any, Callable
from urllib.parse import urlencode

import msgpack

from yr._base.backoff import Backoff
from yr._base.context import PerProcess
from yr._core.services.runtime import current, require
from yr._core.transport.actor_frames import ActorFrames
from yr._core.transport.http import KeptConnection, tenant_header
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.data.door import Away
from yr.exception import YRError, YRRuntimeError, YRValueError
from yr.runtime_holder import global_runtime

RETRY_TIMEOUT = 60.0  # seconds for which a request is retried: longer than it takes to replace a master
_RESPONSE_TIMEOUT = 45.0
_LOAD_TIMEOUT = 2000.0  # longer than a node lets a worker install packages
_PREFIX, _IN_FRAMES = "/yr/v1/tasks", ("", "/wait")
_HEADERS = "Content-Type: application/msgpack\r\n"
_RETRYABLE_CODES = (3002, 4002, 9000, 9008, 9010)  # the cluster may be back soon
_NO_SPACE = 4204  # a master's disk is full, or the tenant has reached its quota
_KINDS: dict[int, type[YRError]] = {
    errors.INVALID: YRValueError,
    errors.CONFLICT: errors.TaskError,
    errors.NOT_FOUND: errors.NotFound,
}

_idle: PerProcess[list[tuple[Any, KeptConnection]]] = PerProcess(list)  # connections with their nodes
local: Callable[[str, str, dict[str, Any]], Any] | None = None  # replaces the cluster under yr.testing
waits_for_space: Callable[[], bool] | None = None  # set in a worker, whose task must not fail for lack of space


def session() -> Any:
    """Return this process's session with its node."""
    runtime = global_runtime.get_runtime()
    try:
        return runtime.session
    except RuntimeError:
        raise YRRuntimeError("tasks need a cluster; in local mode call the function itself") from None


def node() -> tuple[Any, Any]:
    """Return a cache key that changes when this process may have connected to another cluster."""
    if local:
        return local, None
    own = session()
    return own, own.node_path()


def tenant() -> str:
    """Return this process's tenant."""
    return "default" if local else require().tenant


def blocking() -> Any:
    """Return a context in which a waiting worker releases its CPU share."""
    if local:
        return contextlib.nullcontext()
    return (getattr(current(), "blocking", None) or contextlib.nullcontext)()


def lender() -> dict[str, str]:
    """Return the field of a wait that lets the awaited tasks borrow this process's resources, if it has any."""
    runtime = None if local else current()
    return {"worker_on": runtime.node} if runtime and runtime.blocking else {}


def get(path: str, **query: Any) -> Any:
    """Send a GET request."""
    return local("GET", path, query) if local else _request("GET", f"{path}?{urlencode(query)}", None, RETRY_TIMEOUT)


def heartbeat(timeout: float) -> float:
    """Ping the daemon. Return the seconds that it may be unresponsive before a worker must exit; 0 is unlimited."""
    return float(_request("GET", "/pulse", None, timeout))


def post(path: str, body: dict[str, Any], timeout: float = RETRY_TIMEOUT) -> Any:
    """Send a POST request. A retry sets ``body["again"]``."""
    return local("POST", path, body) if local else _request("POST", path, body, timeout)


async def try_post(path: str, body: dict[str, Any]) -> Any:
    """hot: send a start or a wait once, without a thread. After ``None``, the caller passes ``body`` to ``post``."""
    packed = _pack(body)
    frames = _frames_for(path, packed)
    if not (frames and frames.can_await()):
        return None
    with contextlib.suppress(OSError):
        is_wait = path == "/wait"
        status, response = await frames.call_async(_PREFIX + path, tenant(), packed, _RESPONSE_TIMEOUT, is_wait)
        if status == 200:
            return msgpack.unpackb(response)
    body["again"] = True
    return None


def _pack(body: dict[str, Any]) -> bytes:
    return msgpack.packb(body, unicode_errors="backslashreplace")  # type: ignore[no-any-return]


def _frames_for(path: str, body: bytes) -> ActorFrames | None:
    runtime = current()
    frames = getattr(runtime, "actor_frames", None) if path in _IN_FRAMES else None
    return frames if frames and tenant().isprintable() and frames.can_send(body, "task_requests") else None


def check_code(declaration: dict[str, Any]) -> None:
    """Have a worker load a declaration's code. Raise if that fails."""
    with blocking():
        _request("POST", "/functions/check", declaration, RETRY_TIMEOUT, _LOAD_TIMEOUT)


def _request(method: str, path: str, body: dict[str, Any] | None, timeout: float, response_timeout: float = 0) -> Any:
    response_timeout = response_timeout or min(_RESPONSE_TIMEOUT, timeout)
    own, deadline = session(), time.monotonic() + timeout
    delay, backoff = 0.0, Backoff(0.01, 0.5)  # no delay at first: an idle connection may just have been closed
    while True:
        packed = b"" if body is None else _pack(body)
        try:
            if body and "again" not in body and (frames := _frames_for(path, packed)):
                status, response = frames.call(_PREFIX + path, tenant(), "", packed, response_timeout)
            else:
                status, response = _exchange(own.node_path(), method, path, packed, response_timeout)
        except OSError as e:
            why = f"the node does not answer ({e}); see `yr status`"
        else:
            if status == 200:
                return msgpack.unpackb(response)
            if response[:1] != b"{" or (status == 404 and b"there is no route" in response):
                raise errors.NotFound(
                    errors.NOT_FOUND, message=f"the master of tasks is too old for {path}; upgrade it"
                )
            error = json.loads(response)
            code, why = error["code"], error["message"]
            if code == _NO_SPACE and waits_for_space and waits_for_space():
                deadline = time.monotonic() + timeout
            elif code not in _RETRYABLE_CODES:
                raise _KINDS.get(code, YRRuntimeError)(code, message=why)
        if time.monotonic() + delay > deadline:
            raise Away(3002, message=f"no answer about tasks within {timeout:.0f} s: {why}")
        if body is not None:
            body["again"] = True
        time.sleep(delay)
        delay = backoff.next()


def _exchange(where: Any, method: str, path: str, body: bytes, timeout: float) -> tuple[int, bytes]:
    idle, headers = _idle.get(), _HEADERS + tenant_header(tenant())
    connection = _take_idle(idle, where) or KeptConnection(where)
    try:
        response = connection.exchange(method, _PREFIX + path, headers, body, timeout)
    except BaseException:
        connection.close()
        raise
    idle.append((where, connection))
    return response


def _take_idle(idle: list[tuple[Any, KeptConnection]], where: Any) -> KeptConnection | None:
    with contextlib.suppress(IndexError):
        while True:
            its_node, connection = idle.pop()
            if its_node == where:
                return connection
            connection.close()
    return None
