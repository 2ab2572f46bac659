"""Asking this process's node about actors, over HTTP."""

from __future__ import annotations

import functools
import json
import os
import select
import socket
import threading
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from yr._core import http, tracing
from yr._core.runtime import Runtime
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from concurrent.futures import Executor

PARAM_INVALID, USER_EXCEPTION, COMMUNICATION, DESERIALIZATION, USAGE = 1001, 2002, 3002, 4003, 4008

_TIMEOUT = 3600.0  # seconds; the node bounds every wait itself, unless it hangs
_THREADS = 256  # awaited calls that a process has under way; more wait
_kept = threading.local()
local: Any = None  # under yr.testing: what stands in for the node


class ActorError(YRRuntimeError):
    """A call of an actor has failed; ``code`` says how (docs/actors.md)."""


class _Connection(http.KeptConnection):
    """One that is kept for the next request of its thread."""

    def __init__(self, where: Any) -> None:
        super().__init__(where)
        self._owner = os.getpid(), where

    def serves(self, where: Any) -> bool:
        sock = self._connection.sock
        if self._owner != (os.getpid(), where) or sock is None:
            return False
        hung_up = select.poll()
        hung_up.register(sock if isinstance(sock, socket.socket) else sock.carrier.sock, select.POLLIN)
        return not hung_up.poll(0)

    def __del__(self) -> None:
        self.close()


def runtime() -> Runtime:
    """That of this process, which has a node."""
    found: Any = global_runtime.get_runtime()
    if not isinstance(found, Runtime):
        raise ActorError(USAGE, message="actors need a cluster; call yr.init() without local_mode")
    return found


@functools.lru_cache(maxsize=1)
def threads(pid: int) -> Executor:
    """Those in which a process waits for its coroutines. A loop's own are few, and others need them."""
    from concurrent.futures import ThreadPoolExecutor

    return ThreadPoolExecutor(_THREADS, "yr-actors")


def time_of(text: str) -> datetime:
    """Read a time of an answer."""
    whole, _, fraction = text.rstrip("Z").partition(".")
    return datetime.fromisoformat(f"{whole}.{fraction:0<6.6}").replace(tzinfo=timezone.utc)


def ask(method: str, names: tuple[str, ...], body: bytes | None = None, **query: Any) -> Any:
    """Send one request to ``/actors/NAMES``, once, and return its answer."""
    for name in names:
        if not isinstance(name, str) or name in ("", ".", ".."):
            raise ActorError(
                PARAM_INVALID, message=f"{name!r:.60} cannot be used as a name; write 1 to 200 bytes of text"
            )
    if local:
        return local.ask(method, names, body, query)
    return request(method, "/".join(["/actors", *(quote(name, safe="") for name in names)]), body, **query)


def request(method: str, target: str, body: bytes | None, **query: Any) -> Any:
    """The same for any path."""
    if local:
        return local.request(method, target, query)
    own = runtime()
    connection = vars(_kept).pop("connection", None)  # an interrupted request does not give it back
    where = own.session.node_path()
    if connection is None or not connection.serves(where):
        connection = _Connection(where)
    headers = f"Traceparent: {traceparent}\r\n" if (traceparent := tracing.traceparent()) else ""
    try:
        with own.blocked():
            status, text = connection.exchange(method, f"{target}?{urlencode(query)}", headers, body or b"", _TIMEOUT)
        answer = json.loads(text)
    except (OSError, ValueError) as e:
        why = f"the node did not answer {target} ({e!r}), which may have been done or not; see `yr status`"
        raise ActorError(COMMUNICATION, message=why) from e
    _kept.connection = connection
    if status != 200:
        raise ActorError(answer["code"], message=answer["message"])
    return answer
