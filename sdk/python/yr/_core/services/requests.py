"""The part of the runtime that finds, awaits and ends instances, and cancels calls."""

from __future__ import annotations

import functools
import time
from typing import Any, Callable

from yr._core.protocol import control, wire
from yr._core.protocol.wire import Failure
from yr._core.services.inbox import Inbox
from yr._core.services.instances import Instances
from yr._core.services.values import Values
from yr._core.transport.connection import SessionLost
from yr.exception import remote_error

_RELEASE_ROUNDS = 3  # a bound, because other threads may drop references all the time


class Requests(Values):
    """The requests about existing instances and calls. ``Runtime`` sets the fields."""

    _inbox: Inbox
    _instances: Instances
    _numbers: Callable[[], int]  # returns the next number of a target

    def bind(self, instance_id: str) -> int:
        """Give an instance that somebody else made a number in this session."""
        self._check_open("failed to invoke instance")
        return self._instances.bind(instance_id.encode(), self._numbers)

    def instance_ready(self, instance_id: str, timeout: float) -> str:
        """Wait until an instance runs; return its real id, or raise why it could not be made."""
        id = instance_id.encode()
        _held = self.bind(instance_id)  # keeps its entry
        real_id: bytes = self._await_instance(self._instances.key(id), instance_id, timeout)
        return real_id.decode()

    def name_holder(self, instance_id: str, timeout: float) -> tuple[str, bytes]:
        """Wait until a new instance has claimed its name; return the id and the handle object of the name's holder."""
        key = self._instances.name_key(instance_id.encode())
        if key not in self._values:  # it was created in an earlier session
            return instance_id, b""
        holder, handle_object = self._await_instance(key, instance_id, timeout)
        return holder.decode(), handle_object

    def name_refused(self, instance_id: str) -> bool:
        """Return whether a new instance has failed because one of another class has its name."""
        return instance_id.encode() in self._instances.duplicates

    def send_releases(self) -> None:
        """Queue the releases of dropped references ahead of the next frame, even while another thread is writing."""
        self.session.flush()
        for _ in range(_RELEASE_ROUNDS):
            if self.session.dropped or self._objects.gone:
                self.catch_up()

    def export_handle(self, instance_id: str) -> None:
        """Prepare for a handle that leaves this process uncounted, and may overtake the frames of this session."""
        id = instance_id.encode()
        if self._instances.stop_counting(id, self._numbers) or self._instances.is_creating(id):
            self.catch_up()

    def _await_instance(self, key: bytes, instance_id: str, timeout: float) -> Any:
        self.session.flush()
        if not self._objects.is_ready(key):
            with self.blocked():
                done = functools.partial(self._objects.is_ready, key)
                self.session.wait(done, time.monotonic() + timeout, (key,))
        outcome = self._values.get(key)
        if isinstance(outcome, Failure):
            raise remote_error(outcome.code, outcome.payload, outcome.serialized, "failed to create instance")
        if outcome is None:
            self._check_open("failed to create instance")
            text = f"instance {instance_id} is not running after {timeout:g} s; see `yr why {instance_id}`"
            raise remote_error(4005, text.encode(), False, "failed to create instance")
        return outcome

    def lookup(self, name: str, namespace: str) -> dict[str, Any] | None:
        """Find a named instance, which may still be in the making; ``None`` if there is none.

        Keys are the fields of ``Found``.
        """
        self.send_releases()  # A handle that was just dropped frees its name first.
        body = control.encode(control.LOOKUP, {"name": name, "namespace": namespace})
        found = control.decode(control.FOUND, self._ask(wire.LOOKUP, body, 30.0, "failed to get instance"))
        if not found["instance_id"]:
            return None
        found["instance_id"] = found["instance_id"].decode()
        return found

    def kill(self, instance_id: str, wait: bool, timeout: float = 30, **how: bool) -> None:
        """End an instance; with ``wait`` return when its process is gone. ``how`` has further fields of ``Kill``."""
        if not how.get("restart"):
            self._instances.children.pop(instance_id, None)
        body = control.encode(control.KILL, {"instance_id": instance_id.encode(), "wait": wait, **how})
        if wait:  # the node bounds it by the grace period, which may be longer than any timeout here
            timeout = float("inf")
        reply = self._ask(wire.KILL, body, timeout, "failed to kill instance")
        status = control.decode(control.STATUS, reply)
        if status["code"]:
            raise remote_error(status["code"], status["message"].encode(), False, "failed to kill instance")

    def cancel(self, refs: list[Any], force: bool, recursive: bool, raises: bool = False) -> None:
        """Cancel the calls behind ``refs``; those that ended are left alone."""
        self._check_open("failed to cancel")
        ids = [ref._id for ref in refs]
        for at in range(0, len(ids), wire.MAX_IDS):
            message = {"ids": ids[at : at + wire.MAX_IDS], "force": force, "recursive": recursive, "interrupt": True}
            frame = wire.frame(wire.CANCEL, control.encode(control.CANCEL, {**message, "raise": raises}))
            self._inbox.remember_cancel(ids[at : at + wire.MAX_IDS], frame)
            self.session.out.append(frame)
        self.session.flush()

    def _ask(self, kind: int, body: bytes, timeout: float, prefix: str) -> bytes:
        self._check_open(prefix)
        session = self.session
        try:
            with self.blocked():
                reply = session.ask(kind, body, timeout)
        except SessionLost as e:
            raise self._ended(str(e), prefix) from None
        if reply is None:
            text = f"the yr daemon gave no answer within {timeout:g} s; see `yr status`"
            raise remote_error(4005, text.encode(), False, prefix)
        return reply
