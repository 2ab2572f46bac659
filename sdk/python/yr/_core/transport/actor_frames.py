"""Calls of actors, and requests about tasks, as frames of the session, where threads share reads and writes.

A frame is never sent twice.
"""

from __future__ import annotations

import select
import time
from typing import TYPE_CHECKING

from yr._core.protocol import wire

if TYPE_CHECKING:
    from yr._core.transport.loop_replies import LoopReplies
    from yr._core.transport.session import Session

MAX_PAYLOAD = 64 << 10  # bytes; a larger frame would delay the session's other frames
MAX_PENDING = 512  # half of what the node allows, because threads count without a lock
# Coroutines leave room for threads. They use less of a tenant's limit of requests than a loop's executor can.
MAX_AWAITED, MAX_AWAITED_OF_TENANT = 256, 4
_FRESH_SECONDS = 0.001  # after a reply, the connection counts as open for this long
_WITHDRAWN = _CONTINUED = 1  # flags of ACTOR_CALL and of ACTOR_REPLY


class ActorFrames:
    """The calls of one session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._pending: dict[int, list[bytes]] = {}  # corr -> the parts of its reply; also of calls that were withdrawn
        self._replied_at = 0.0
        self._on_loops: LoopReplies | None = None
        session.handlers[wire.ACTOR_REPLY] = self._on_reply

    def can_send(self, payload: bytes, feature: str = "actor_calls") -> bool:
        """Return whether a call can be sent now. Otherwise the caller uses HTTP, which also waits for a restart."""
        session = self._session
        if not session.welcome.get(feature) or len(payload) > MAX_PAYLOAD:
            return False
        if time.monotonic() - self._replied_at > _FRESH_SECONDS:
            session.poll()  # notices a daemon that has ended
        return not (session.dead or session.resuming) and len(self._pending) < MAX_PENDING

    def can_await(self) -> bool:
        """Return whether there is room for ``call_async``."""
        limit = MAX_AWAITED_OF_TENANT if self._session.welcome.get("tenant") else MAX_AWAITED
        return len(self._pending) < limit and hasattr(select, "epoll")  # gevent removes it

    def call(self, target: str, tenant: str, traceparent: str, payload: bytes, timeout: float) -> tuple[int, bytes]:
        """hot: return the status and the body of the reply. After an ``OSError``, the outcome is unknown."""
        session = self._session
        corr, welcome, values = session.number(), session.welcome, session.objects.values
        reply: bytes | None = None

        def is_over() -> bool:
            return values[corr] is not None or self._is_disconnected(welcome)

        try:
            self._queue(corr, f"{target}\n{tenant}\n{traceparent}\n".encode() + payload)
            session.flush()
            session.wait(is_over, time.monotonic() + timeout, (corr,))
            reply = values[corr]
        finally:
            values.pop(corr, None)
            self._end(corr, welcome, withdraw=reply is None)
        return self._unpack(reply, welcome)

    async def call_async(
        self, target: str, tenant: str, payload: bytes, timeout: float, withdraw: bool
    ) -> tuple[int, bytes]:
        """hot: like ``call``. Without ``withdraw``, the node goes on with a request that nobody awaits any more."""
        session = self._session
        if not self._on_loops:
            from yr._core.transport.loop_replies import LoopReplies  # asyncio is slow to import

            self._on_loops = LoopReplies(session)
        corr, welcome = session.number(), session.welcome
        try:
            self._queue(corr, f"{target}\n{tenant}\n\n".encode() + payload)
            await self._on_loops.wait(corr, timeout)
        finally:
            reply = session.objects.values.pop(corr, None)
            self._end(corr, welcome, withdraw=withdraw and reply is None)
        return self._unpack(reply, welcome)

    def _queue(self, corr: int, body: bytes) -> None:
        values, out, frame = self._session.objects.values, self._session.out, wire.frame(wire.ACTOR_CALL, body, corr)
        parts: list[bytes] = []
        # At once: the call is queued, and its reply is expected.
        values[corr] = None
        self._pending[corr] = parts
        out.append(frame)

    def _is_disconnected(self, welcome: object) -> bool:
        session = self._session
        return bool(session.dead) or session.resuming or session.welcome is not welcome

    def _end(self, corr: int, welcome: object, withdraw: bool) -> None:
        if self._is_disconnected(welcome):
            self._pending.pop(corr, None)
        elif withdraw:
            self._session.send(wire.frame(wire.ACTOR_CALL, b"", corr, _WITHDRAWN))

    def _unpack(self, reply: bytes | None, welcome: object) -> tuple[int, bytes]:
        if reply is None:
            is_disconnected = self._is_disconnected(welcome)
            raise ConnectionResetError("the connection has ended") if is_disconnected else TimeoutError("timed out")
        self._replied_at = time.monotonic()
        return int.from_bytes(reply[-2:], "little"), reply[:-2]

    def _on_reply(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> tuple[list[bytes], bytes] | None:
        parts = self._pending.get(corr)
        if parts is None:
            return None
        if flags & _CONTINUED:
            return parts, buf[pos:end]
        self._session.objects.set(corr, b"".join((*parts, buf[pos:end])))
        self._pending.pop(corr, None)
        return None
