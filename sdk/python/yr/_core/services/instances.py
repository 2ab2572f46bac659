"""The instances that this session made or bound: their numbers, and whether they run.

How an instance stands is an entry of the session's table like that of an object: ``None`` while it
is being made, then its real id as bytes, or a ``Failure``. Waiting for it is waiting for that entry.
"""

from __future__ import annotations

from typing import Callable

from yr._base.switching import RLock
from yr._core.protocol import control, wire
from yr._core.protocol.wire import Failure
from yr._core.services.target_numbers import SWEEP_AT, Holders, called
from yr._core.transport.session import Session

NEW, RUNNING = 0, 3
DUPLICATED = 1004  # an error code
ENDED = frozenset((4, 6, 7, 8, 10))  # failed, fatal, schedule_failed, exited, evicted


class Instances:
    """Kept by the runtime. ``_lock`` protects the two tables."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._lock = RLock()
        self._numbers: dict = {}  # instance id -> number
        self._creating: dict = {}  # instance id -> CREATE frame, until it runs or fails
        self._waiting: dict = {}  # id of an existing instance that does not run yet -> ids bound to it
        self._counted: dict[bytes, bool] = {}  # instance id -> whether all handles from this process are counted
        self._aliases: dict[bytes, bytes] = {}  # id -> the older instance that had its name
        self.duplicates: set[bytes] = set()  # ids whose name an instance of another class had
        self.children: dict[str, object] = {}  # instance id -> its handle object, held as long as this process lives
        self._ended: set[bytes] = set()  # ids in ``_numbers`` whose instance has ended
        self._holders = Holders()
        self._free: list[int] = []  # numbers of instances that were forgotten
        self._sweep_at = SWEEP_AT

    @staticmethod
    def key(id: bytes) -> bytes:
        """Return the entry of an instance in the table of objects; no object has such an identifier."""
        return b"instance " + id

    @staticmethod
    def name_key(id: bytes) -> bytes:
        """Return the entry that says who has a new instance's name: ``(instance id, its handle object)``."""
        return b"name " + id

    def count(self, id: bytes) -> None:
        """Record that this process has a counted handle of an instance."""
        self._counted.setdefault(id, True)

    def stop_counting(self, id: bytes, next_number: Callable[[], int]) -> bool:
        """Tell the node that an instance has a handle which nobody counts. Return whether that is news."""
        with self._lock:
            if not self._counted.get(id):
                return False
            self._counted[id] = False
            self._session.out.append(self._bind_frame(self.bind(id, next_number), id))
            return True

    def is_creating(self, id: bytes) -> bool:
        """Return whether the node may not have read the CREATE of an instance yet."""
        return id in self._creating

    def take_number(self, next_number: Callable[[], int]) -> int:
        """Return a number that no instance has."""
        with self._lock:
            if len(self._numbers) >= self._sweep_at:
                self._sweep()
            return self._free.pop() if self._free else next_number()

    def _sweep(self) -> None:
        """Forget the ended instances and the aliases that have neither a handle nor an unfinished call."""
        held = self._holders.held()
        busy = called(self._session)
        values = self._session.objects.values
        for id, number in list(self._numbers.items()):
            is_obsolete = id in self._ended or (id in self._aliases and id not in self._creating)
            if not is_obsolete or id in held or number in busy:
                continue
            del self._numbers[id]
            self._ended.discard(id)
            self.duplicates.discard(id)
            self._counted.pop(id, None)
            self._aliases.pop(id, None)
            self.children.pop(id.decode(), None)
            values.pop(self.key(id), None)
            values.pop(self.name_key(id), None)
            self._free.append(number)
        self._sweep_at = max(SWEEP_AT, 2 * len(self._numbers))

    def made(self, number: int, id: bytes, frame: bytes, named: bool = False) -> int:
        """Record and send a CREATE. Return the number, which stays valid while the caller keeps that object."""
        with self._lock:
            if named:
                self._session.objects.values[self.name_key(id)] = None
            self._numbers[id] = number
            self._creating[id] = frame
            self._session.objects.values[self.key(id)] = None
            self._session.out.append(frame)
            return self._holders.hold(id, number)

    def bind(self, id: bytes, next_number: Callable[[], int]) -> int:
        """Return the number of an instance, as :meth:`made` does, giving it one with BIND if it has none."""
        with self._lock:
            number = self._numbers.get(id)
            if number is None:
                number = self._numbers[id] = self.take_number(next_number)
                self._session.objects.values[self.key(id)] = None
                self._session.out.append(self._bind_frame(number, id))
            return self._holders.hold(id, number)

    def on_event(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        """Handler of INSTANCE."""
        event = control.decode(control.INSTANCE_EVENT, bytes(buf[pos:end]))
        id, state = event["instance_id"], event["state"]
        if event["status"] and event["status"]["code"] == DUPLICATED:
            self.duplicates.add(id)
        if state != NEW:
            for named in (id, *self._waiting.get(id, ())):
                self._name_settled(named, event["bound_to"] or id, event["handle_object"])
        if state != RUNNING and state not in ENDED:
            if event["bound_to"]:  # what becomes of that one becomes of this one
                self._waiting.setdefault(event["bound_to"], []).append(id)
            return
        self._settle(id, state, event)
        for bound in self._waiting.pop(id, ()):
            self._settle(bound, state, {**event, "bound_to": id})

    def _name_settled(self, id: bytes, holder: bytes, handle_object: bytes) -> None:
        if self._session.objects.values.get(self.name_key(id), b"") is None:
            if holder != id:
                self._aliases[id] = holder
            self._session.objects.set(self.name_key(id), (holder, handle_object))

    def _settle(self, id: bytes, state: int, event: dict) -> None:
        self._creating.pop(id, None)
        key, objects = self.key(id), self._session.objects
        if state == RUNNING:
            objects.set(key, event["bound_to"] or id)
        elif objects.values.get(key, b"") is None:
            status = event["status"] or {"code": 1007, "message": "the instance ended"}
            if event["error"]:
                objects.set(key, Failure(status["code"] or 2002, True, event["error"]))
            else:
                objects.set(key, Failure(status["code"] or 1007, False, status["message"].encode()))
        if state == RUNNING:
            self._ended.discard(id)
        elif id in self._numbers:
            self._ended.add(id)

    def say_again(self, out: list) -> None:
        """Resuming: give every instance its number again."""
        with self._lock:
            for id, number in self._numbers.items():
                create = self._creating.get(id)
                if create:
                    out.append(create)
                if not create or self._counted.get(id) is False:
                    out.append(self._bind_frame(number, self._aliases.get(id, id)))

    def _bind_frame(self, number: int, id: bytes) -> bytes:
        message = {"number": number, "instance_id": id, "counted": self._counted.get(id, False)}
        return wire.frame(wire.BIND, control.encode(control.BIND, message))
