"""Keeps the idempotency keys of a method's own requests the same in all attempts of its message.

As in a task (``yr._tasks.step_keys``), a key depends on whether a time is a reading of the clock, and on the fields
that a class has. The first attempt decides both, and stores its decisions before it sends the request.
"""

from __future__ import annotations

import hashlib
import threading
from typing import Any, Callable

import msgpack

from yr._core.services.durable import Unsaved
from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.data.shapes import Shapes

from . import _node

_TTL = 7 * 86400  # seconds; as long as an actor remembers a key
_LONG_PAST = 10 * 86400  # an older time was not the present in any attempt whose decisions are still stored


class RequestKeys:
    """The decisions of one message, as one attempt uses them."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._stored: dict[str, Any] | None = None  # None until a request needs a decision

    def digest(self, message: str, request: Any, begun: float) -> bytes:
        """Return the digest for the key of a request."""
        where = "actor-requests/" + hashlib.sha256(ascii(message).encode()).hexdigest()
        new: dict[str, Any] = {}

        def decide(name: str, make: Callable[[], Any]) -> Any:
            if self._stored is None:
                self._stored = msgpack.unpackb(data) if (data := _storage().read(where)) else {}
            if name in self._stored:
                return self._stored[name]
            if name not in new:
                new[name] = make()
            return new[name]

        def omits(place: bytes, moment: fingerprint.CoarseTime, is_now: bool) -> bool:
            return moment.seconds > begun - _LONG_PAST and decide(place.hex(), lambda: is_now)

        try:
            with self._lock:
                digest = fingerprint.examine(request, begun, omits=omits, shape=Shapes(decide))[0].loose
                if new:
                    decisions = {**(self._stored or {}), **new}
                    _storage().write(where, msgpack.packb(decisions), ttl=_TTL)
                    self._stored = decisions
        except Unsaved as e:
            text = f"the request was not sent, because its idempotency key could not be stored: {e}; see `yr health`"
            raise _node.ActorError(_node.COMMUNICATION, message=text) from e
        return digest


def _storage() -> Any:
    return _node.local or _node.runtime().durable
