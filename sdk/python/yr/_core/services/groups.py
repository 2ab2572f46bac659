"""Resource groups that this process made, and questions about them.

A group is asked for with an identifier made here, so that a daemon that was restarted can be told of
it again, with the nodes that have its bundles.
"""

from __future__ import annotations

import itertools
import threading
import time
from contextlib import AbstractContextManager
from typing import Callable, NamedTuple

from yr._base.switching import RLock
from yr._core.protocol import control, wire
from yr._core.protocol.ids import Sequence
from yr._core.transport.connection import SessionLost
from yr._core.transport.session import Session
from yr.exception import remote_error

PENDING, CREATED, FAILED = 0, 1, 2
ASK_TIMEOUT = 30.0

CREATE = "Failed to create resource group"
REMOVE = "Failed to remove resource group"
WAIT = "Failed to wait resource group"


class _Asked(NamedTuple):
    name: str
    corr: int  # the answer is filed under it


class Groups:
    """Kept by the runtime. ``_lock`` protects the table of groups that were asked for."""

    def __init__(self, session: Session, sequence: Sequence, blocked: Callable[[], AbstractContextManager]) -> None:
        self._session = session
        self._sequence = sequence
        self._blocked = blocked
        self._lock = RLock()
        self._asked: dict[str, _Asked] = {}
        self._numbers: set[int] = set()  # in the names of groups that stand for one call
        session.handlers[wire.GROUP_ANSWER] = session.file_reply

    def create(self, name: str, strategy: str, bundles: list, timeout_ms: int = 0, **flags: bool) -> str:
        """Ask for a group; return its id at once. ``timeout_ms`` 0: it may find room at any time.

        ``flags`` are further fields of the group. For a detached group, this waits until the cluster has stored it.
        """
        id = self._sequence.one()
        group: dict = {"name": name, "strategy": strategy, "bundles": [{"resources": b} for b in bundles], "id": id}
        group.update(flags)
        if flags.get("detached"):
            _one(self._ask({"create": group}, CREATE), CREATE)
            return id.decode()
        ask = control.encode(control.GROUP_ASK, {"create": group, "timeout_ms": timeout_ms})
        corr = self._session.request(wire.GROUP_ASK, ask)
        with self._lock:
            self._asked[id.decode()] = _Asked(name, corr)
        self._session.flush()
        return id.decode()

    def create_nameless(self, strategy: str, bundles: list, timeout_ms: int = 0) -> str:
        """Ask for a group that nobody needs to know; return its name.

        Names are used again after :meth:`remove`, so that a function which runs in one group after the other has
        the same options each time, and needs no new definition.
        """
        with self._lock:
            number = next(n for n in itertools.count() if n not in self._numbers)
            self._numbers.add(number)
        name = f"{self._sequence.prefix.decode()}/{number}"
        self.create(name, strategy, bundles, timeout_ms)
        return name

    def wait(self, id: str, timeout: float | None) -> dict | None:
        """Wait until a group of this process is there and return it; ``None`` if it is not in time.

        Raises why it cannot be made.
        """
        with self._lock:
            asked = self._asked.get(id)
        if asked is None:
            return None
        session, values = self._session, self._session.objects.values
        if values.get(asked.corr) is None:
            until = time.monotonic() + (timeout if timeout is not None else threading.TIMEOUT_MAX)
            session.flush()
            with self._blocked():
                session.wait(lambda: values.get(asked.corr) is not None, until, (asked.corr,))
        reply = values.get(asked.corr)
        if reply is None:
            if session.dead:
                raise remote_error(3002, session.dead.encode(), False, WAIT)
            return None
        return _one(reply, WAIT)

    def find(self, name: str) -> dict | None:
        """What the cluster knows of a group, ``None`` if there is none."""
        return _one(self._ask({"list": name}, WAIT), "")

    def remove(self, name: str) -> None:
        """End a group and what runs in it."""
        with self._lock:
            for id in sorted(id for id, asked in self._asked.items() if asked.name == name):
                asked = self._asked.pop(id)
                self._session.requests.pop(asked.corr, None)
                self._session.objects.values.pop(asked.corr, None)
        _one(self._ask({"remove": name}, REMOVE), REMOVE)
        own, _, number = name.rpartition("/")
        if own == self._sequence.prefix.decode():
            with self._lock:
                self._numbers.discard(int(number))

    def _ask(self, question: dict, prefix: str) -> bytes:
        session = self._session
        try:
            with self._blocked():
                reply = session.ask(wire.GROUP_ASK, control.encode(control.GROUP_ASK, question), ASK_TIMEOUT)
        except SessionLost as e:
            raise remote_error(3002, str(e).encode(), False, prefix) from None
        if reply is None:
            text = f"the yr daemon gave no answer within {ASK_TIMEOUT:g} s; see `yr status`"
            raise remote_error(4005, text.encode(), False, prefix)
        return reply

    def say_again(self, out: list) -> None:
        """Resuming: tell of the groups that are there. Questions without an answer are asked again by themselves."""
        with self._lock:
            asked = list(self._asked.values())
        for one in asked:
            reply = self._session.objects.values.get(one.corr)
            if reply is None:
                continue
            for group in control.decode(control.GROUP_ANSWER, reply)["groups"]:
                if group["state"] != FAILED:
                    del group["status"]
                    ask = control.encode(control.GROUP_ASK, {"create": group})
                    out.append(wire.frame(wire.GROUP_ASK, ask, self._session.number()))


def _one(reply: bytes, prefix: str) -> dict | None:
    """The group in an answer; raises its error if ``prefix`` says what was being done."""
    answer = control.decode(control.GROUP_ANSWER, reply)
    status = answer["status"] or {"code": 0, "message": ""}
    if status["code"] and prefix:
        raise remote_error(status["code"], status["message"].encode(), False, prefix)
    groups: list = answer["groups"]
    return groups[0] if groups else None
