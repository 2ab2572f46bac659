"""Calls of actors as frames of the session, where threads share reads and writes. A call is never sent twice."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from yr._core.protocol import wire

if TYPE_CHECKING:
    from yr._core.transport.session import Session

MAX_PAYLOAD = 64 << 10  # bytes; a larger frame would delay the session's other frames
MAX_PENDING = 512  # half of what the node allows, because threads count without a lock
_FRESH_SECONDS = 0.001  # after a reply, the connection counts as open for this long
_WITHDRAWN = _CONTINUED = 1  # flags of ACTOR_CALL and of ACTOR_REPLY


class ActorFrames:
    """The calls of one session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._pending: dict[int, list[bytes]] = {}  # corr -> the parts of its reply; also of calls that were withdrawn
        self._replied_at = 0.0
        session.handlers[wire.ACTOR_REPLY] = self._on_reply

    def can_send(self, payload: bytes) -> bool:
        """Return whether a call can be sent now. Otherwise the caller uses HTTP, which also waits for a restart."""
        session = self._session
        if not session.welcome.get("actor_calls") or len(payload) > MAX_PAYLOAD:
            return False
        if time.monotonic() - self._replied_at > _FRESH_SECONDS:
            session.poll()  # notices a daemon that has ended
        return not (session.dead or session.resuming) and len(self._pending) < MAX_PENDING

    def call(self, target: str, tenant: str, traceparent: str, payload: bytes, timeout: float) -> tuple[int, bytes]:
        """hot: return the status and the body of the reply. After an ``OSError``, the outcome is unknown."""
        session = self._session
        corr, welcome, values, out = session.number(), session.welcome, session.objects.values, session.out
        frame = wire.frame(wire.ACTOR_CALL, f"{target}\n{tenant}\n{traceparent}\n".encode() + payload, corr)
        reply: bytes | None = None
        parts: list[bytes] = []

        def is_disconnected() -> bool:
            return bool(session.dead) or session.resuming or session.welcome is not welcome

        try:
            # At once: the call is queued, and its reply is expected.
            values[corr] = None
            self._pending[corr] = parts
            out.append(frame)

            session.flush()
            session.wait(lambda: values[corr] is not None or is_disconnected(), time.monotonic() + timeout, (corr,))
            reply = values[corr]
        finally:
            values.pop(corr, None)
            if is_disconnected():
                self._pending.pop(corr, None)
            elif reply is None:
                session.send(wire.frame(wire.ACTOR_CALL, b"", corr, _WITHDRAWN))
        if reply is None:
            raise ConnectionResetError("the connection has ended") if is_disconnected() else TimeoutError("timed out")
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
