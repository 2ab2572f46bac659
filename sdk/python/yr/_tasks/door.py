"""Requests to the home of tasks, by way of this process's node."""

from __future__ import annotations

import contextlib
import json
import os
import time
from typing import Any, Callable
from urllib.parse import urlencode

import msgpack

from yr._core.current import current, require
from yr._core.http import KeptConnection
from yr.exception import YRError, YRRuntimeError, YRValueError
from yr.runtime_holder import global_runtime

from . import errors

PATIENCE = 60.0  # seconds for which a request is made again: longer than it takes to replace a master
_ANSWER_WITHIN = 45.0
_HEADERS = "Content-Type: application/msgpack\r\n"
_PASSING = (3002, 4002, 9000, 9008, 9010)  # codes of a cluster that may be back soon
_KINDS: dict[int, type[YRError]] = {
    errors.INVALID: YRValueError,
    errors.CONFLICT: errors.TaskError,
    errors.NOT_FOUND: errors.NotFound,
}

_idle: list[tuple[tuple[int, Any], KeptConnection]] = []  # with the process and the node that each is for
local: Callable[[str, str, dict[str, Any]], Any] | None = None  # under yr.testing: answers a method, path and request


class Away(YRRuntimeError):
    """The cluster did not answer in time."""


def session() -> Any:
    """That of this process."""
    runtime = global_runtime.get_runtime()
    try:
        return runtime.session
    except RuntimeError:
        raise YRRuntimeError("tasks need a cluster; in local mode call the function itself") from None


def node() -> tuple[Any, Any]:
    """Changes when this process may be speaking to other records than before."""
    if local:
        return local, None
    own = session()
    return own, own.node_path()


def tenant() -> str:
    """That of this process."""
    return "default" if local else require().tenant


def blocking() -> Any:
    """A context for waiting, in which a worker lends its CPU share to what it waits for."""
    return (getattr(current(), "blocking", None) or contextlib.nullcontext)()


def get(path: str, **query: Any) -> Any:
    """Read something."""
    return local("GET", path, query) if local else _ask("GET", f"{path}?{urlencode(query)}", None, PATIENCE)


def pulse(patience: float) -> float:
    """Ask this process's daemon how long it may be silent before a worker must end; 0 is for ever."""
    return float(_ask("GET", "/pulse", None, patience))


def post(path: str, body: dict[str, Any], patience: float = PATIENCE) -> Any:
    """Have something done. When it has to be sent again, ``body["again"]`` says so."""
    return local("POST", path, body) if local else _ask("POST", path, body, patience)


def _ask(method: str, path: str, body: dict[str, Any] | None, patience: float) -> Any:
    own, deadline, pause = session(), time.monotonic() + patience, 0.0
    while True:
        packed = None if body is None else msgpack.packb(body, unicode_errors="backslashreplace")
        try:
            status, answer = _exchange(own.node_path(), method, path, packed, min(_ANSWER_WITHIN, patience))
        except OSError as e:
            why = f"the node does not answer ({e}); see `yr status`"
        else:
            if status == 200:
                return msgpack.unpackb(answer)
            if answer[:1] != b"{":
                raise errors.NotFound(
                    errors.NOT_FOUND, message=f"the master of tasks is too old for {path}; upgrade it"
                )
            refusal = json.loads(answer)
            code, why = refusal["code"], refusal["message"]
            if code not in _PASSING:
                raise _KINDS.get(code, YRRuntimeError)(code, message=why)
        if time.monotonic() + pause > deadline:
            raise Away(3002, message=f"no answer about tasks within {patience:.0f} s: {why}")
        if body is not None:
            body["again"] = True
        time.sleep(pause)
        pause = min(0.5, 2 * pause + 0.01)


def _exchange(where: Any, method: str, path: str, body: bytes | None, timeout: float) -> tuple[int, bytes]:
    owner = (os.getpid(), where)
    connection = _take(owner) or KeptConnection(where)
    try:
        answer = connection.exchange(method, "/yr/v1/tasks" + path, _HEADERS, body or b"", timeout)
    except BaseException:
        connection.close()
        raise
    _idle.append((owner, connection))
    return answer


def _take(owner: tuple[int, Any]) -> KeptConnection | None:
    with contextlib.suppress(IndexError):
        while True:
            whose, connection = _idle.pop()
            if whose == owner:
                return connection
            connection.close()
    return None
