"""The instances that this session made or bound: their numbers, and whether they run.

How an instance stands is an entry of the session's table like that of an object: ``None`` while it
is being made, then its real id as bytes, or a ``Failure``. Waiting for it is waiting for that entry.
"""

from __future__ import annotations

from typing import Callable

from . import control, wire
from .session import Session
from .switching import RLock
from .wire import Failure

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

    def made(self, number: int, id: bytes, frame: bytes, named: bool = False) -> None:
        """Record and send a CREATE."""
        with self._lock:
            if named:
                self._session.objects.values[self.name_key(id)] = None
            self._numbers[id] = number
            self._creating[id] = frame
            self._session.objects.values[self.key(id)] = None
            self._session.out.append(frame)

    def bind(self, id: bytes, next_number: Callable[[], int]) -> int:
        """Return the number of an instance, giving it one with BIND if it has none."""
        with self._lock:
            number = self._numbers.get(id)
            if number is not None:
                return number
            number = self._numbers[id] = next_number()
            self._session.objects.values[self.key(id)] = None
            self._session.out.append(self._bind_frame(number, id))
            return number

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
