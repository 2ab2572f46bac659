"""Objects as this process sees them: made, waited for, read in place.

The runtime's other half: ``runtime.Runtime`` adds calls and instances. Every method may be called from
every thread.
"""

from __future__ import annotations

import itertools
import operator
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, Callable

from yr._base import edition as _edition
from yr._base.edition import Rule
from yr._base.switching import SWITCHES_ANYWHERE
from yr._core.encoding import serialization
from yr._core.encoding.serialization import Serialized
from yr._core.process.callbacks import Callbacks
from yr._core.process.references import AWAY, FOREIGN, Callback, Ending, Local, nested
from yr._core.protocol import wire
from yr._core.protocol.ids import Sequence
from yr._core.protocol.wire import Failure, Place
from yr._core.services.wait_list import MIN_LENGTH, WaitList
from yr._core.shared_memory import shm
from yr._core.transport.connection import SessionLost
from yr._core.transport.session import Session
from yr.exception import remote_error
from yr.log import get_logger
from yr.object_ref import ObjectRef

FINALIZED = "already finalized"
_JOB_ENDED, _SESSION_FINALIZED = 1017, 9000  # error codes

SILENCE = 5.0  # seconds of waiting after which a program is told what holds it up
CATCH_UP_TIMEOUT = 1.0
PAUSE = 60.0  # seconds until it may be told again

_FAILURE_CHECK = 0.25  # seconds between two looks of a get with fail_fast; longer for long lists
_FOREVER = float("inf")
_MISSING = object()
_OR_FOREIGN = itertools.repeat(FOREIGN)
_NOT_ASKED = frozenset(map(type, (FOREIGN, AWAY)))
_NOT_HERE = _NOT_ASKED | {type(None)}
_INLINE = frozenset((bytes,))
_id_of = operator.attrgetter("_id")
_PACK_PUT = wire.PUT_HEAD.pack


class Values:
    """What one session does with objects."""

    def __init__(self, session: Session, sequence: Sequence) -> None:
        self.session = session
        self.blocking: Callable[[], Any] | None = None  # workers and jobs: a context around every wait
        self.in_job = False  # it is the program of a submitted job
        self.awaiting: Callable[[Any, int], Any] = lambda job, change: None  # workers: around every await
        self._sequence = sequence
        self._prefix = sequence.prefix
        self._next = sequence.next
        self._objects = session.objects
        self._values = session.objects.values
        self._out = session.out
        self._queued = session.queued
        self._memory = _memory_of(session)
        self._callbacks = Callbacks()
        self._silent_until = 0.0
        self._put_max = 0
        self._put_budget = 0
        self._wait_lists: list[WaitList] = []  # at most one; the thread that pops it owns it
        self.decode_value = serialization.decode_exact if _edition.has(Rule.EXACT_VALUES) else serialization.decode

    def put(self, value: Any, exact: bool = False) -> ObjectRef:
        """hot: make an object; small ones travel inline, others are written to shared memory here.

        Raises the pickling error of the value, and ``YRRuntimeError`` (4202) when the store is full.
        """
        session = self.session
        if session.dead:
            self._check_open("failed to put object")
        data = serialization.encode_exact(value) if exact else serialization.encode(value)
        id = b"%b%011x" % (self._prefix, self._next())
        if type(data) is bytes:
            n, objects, values, out = len(data), self._objects, self._values, self._out
            if n <= self._put_max and objects.inline_bytes + n <= self._put_budget and not SWITCHES_ANYWHERE:
                ref = ObjectRef(id)
                frame = _PACK_PUT(28 + n, 19, 0, 0, 0, id, 0, 0, 0, n) + data
                # At once: it is there, here and for the agent. See Objects.made.
                objects.inline_bytes += n
                objects.inline_puts[id] = n
                values[id] = data
                out.append(frame)

                self._queued()
                return ref
            return self._publish(id, Serialized([(0, data)], n, []), ())
        return self._publish(id, data, data.contains)

    def place(self, value: Serialized) -> Place:
        """Write a result to shared memory; the caller publishes the place."""
        return self._memory.write(value, "failed to put object", for_result=True)

    def discard(self, places: list[Place]) -> None:
        """Free places from :meth:`place` that will not be published."""
        self._memory.freed.append(places)

    def _publish(self, id: bytes, value: Serialized, contains: Any) -> ObjectRef:
        if len(contains) > wire.MAX_CONTAINS:
            raise ValueError(f"a value may hold {wire.MAX_CONTAINS} references, this one has {len(contains)}")
        objects, size = self._objects, value.size
        ref = ObjectRef(id)
        if size <= self._put_max and objects.inline_bytes + size <= self._put_budget:
            data = value.to_bytes()
            objects.made(id, data, self._out, wire.put(id, data, contains), size, contains)
        else:
            held: list = []
            freed = self._memory.freed
            try:
                place = self._memory.write(value, "failed to put object", held)
                objects.made(id, place, self._out, wire.put(id, place, contains), 0, contains, held)
            finally:
                # At once: what was not published is free.
                if held:
                    freed.append(held)
        if contains:
            self.session.pin_until_read(contains)
        self._queued()
        return ref

    def get(self, refs: list, timeout: float | None, allow_partial: bool = False, fail_fast: bool = False) -> list:
        """Return the values of ``refs`` in order; raise the first failure, or ``YRTimeoutError``.

        With ``allow_partial`` slots that are not ready in time are ``None``, unless none is ready.
        """
        values, began = self._values, time.monotonic()
        deadline = _FOREVER if timeout is None else began + timeout
        if len(refs) == 1:  # hot: a program's call and its small result
            id, soon = refs[0]._id, began + SILENCE
            if values.get(id, FOREIGN) is None and self.blocking is None and soon < deadline:
                self.session.flush()
                self.session.wait(lambda: values.get(id, FOREIGN) is not None, soon, (id,))
            value = values.get(id)
            if type(value) is bytes and id not in self._objects.contains:
                return [self.decode_value(value)]
        ids = list(map(_id_of, refs))
        raw = list(map(values.get, ids, _OR_FOREIGN))
        kinds = set(map(type, raw))
        if not _NOT_HERE.isdisjoint(kinds):
            if not _NOT_ASKED.isdisjoint(kinds):
                self._ask_for(ids, AWAY)
            if fail_fast:
                self._settle_or_raise(ids, deadline, began)
            else:
                self._settle(ids, len(ids), deadline, began)
            raw = list(map(values.get, ids, _OR_FOREIGN))
            kinds = set(map(type, raw))
            missing = raw.count(None) if type(None) in kinds else 0
            if missing and (not allow_partial or missing == len(raw)):
                raise _get_timeout(allow_partial)
        decode, holding = self.decode_value, self._objects.contains
        if holding and not holding.keys().isdisjoint(ids):
            decode = self._decode
        if kinds == _INLINE:
            return list(map(decode, raw))
        return [decode(v) if type(v) is bytes else self._open(id, v, deadline) for id, v in zip(ids, raw)]

    def _decode(self, data: Any) -> Any:
        return self._loaded(self.decode_value, data)

    def _loaded(self, load: Callable[..., Any], *args: Any) -> Any:
        """Load what may hold references: the agent is told of all of them in one frame."""
        outer, nested.table = nested.table, self._objects
        try:
            return load(*args)
        finally:
            nested.table = outer
            if self._objects.retained:
                self.session.retain()

    def wait(self, refs: list, num: int, timeout: float | None) -> list:
        """hot: wait until ``num`` of ``refs`` are ready, or the time is over; return their positions, at most ``num``.

        A program that waits for the next of a thousand calls comes here a thousand times with all of them.
        """
        found = self._ready_among(map(_id_of, refs), num)
        if len(found) < num:
            ids = list(map(_id_of, refs))
            if timeout == 0:
                self._poll(ids)
            else:
                self._ask_for(ids)
                self._settle(ids, num, _FOREVER if timeout is None else time.monotonic() + timeout)
            found = self._ready_among(ids, num)
        return found

    def wait_mixed(self, waited: list[Any], num: int, timeout: float | None) -> list[int]:
        """Wait like :meth:`wait` for references and generators."""
        deadline = _FOREVER if timeout is None else time.monotonic() + timeout
        is_ready = self._objects.is_ready

        def found() -> list[int]:
            ready = (is_ready(w._id) if isinstance(w, ObjectRef) else w._items.ready() for w in waited)
            return list(itertools.islice(itertools.compress(itertools.count(), ready), num))

        if len(found()) < num:
            self._poll(list(map(_id_of, waited)))
        while len(positions := found()) < num and time.monotonic() < deadline:
            self._check_open("failed to get object")
            with self.blocked():
                self.session.wait(lambda: len(found()) == num, deadline)
        return positions

    def _poll(self, ids: list[bytes]) -> None:
        """Read what has arrived. Objects of other processes take one round trip to the node, the first time."""
        if self._ask_for(ids):
            self.catch_up()
        else:
            self.session.flush()
            self.session.poll()

    def take_wait_list(self, refs: Any) -> WaitList | None:
        """Return the last wait's list if it equals ``refs``, which then need no checks. Otherwise drop the list."""
        try:
            last = self._wait_lists.pop()
        except IndexError:
            return None
        if type(refs) is list and last.refs == refs:
            return last
        self._objects.remove_watch(last)  # type: ignore[arg-type]
        return None

    def wait_in(self, last: WaitList | None, refs: list, num: int, timeout: float | None) -> list:
        """hot: wait like :meth:`wait`, and remember the unready references. ``last`` is from :meth:`take_wait_list`."""
        if last is None:
            found = self.wait(refs, num, timeout)
            if len(refs) - len(found) < MIN_LENGTH:
                return found
            last = WaitList(refs)
        else:
            found = [] if last.ranks else self._ready_among(map(_id_of, refs[: num + MIN_LENGTH]), num)
            if len(found) < num:
                if timeout == 0:
                    self._poll([] if last.ranks else list(map(_id_of, refs)))
                found = self._wait_indexed(last, num, _FOREVER if timeout is None else time.monotonic() + timeout)
        last.remove(found)
        self._wait_lists[:] = [last]
        return found

    def _wait_indexed(self, last: WaitList, num: int, deadline: float) -> list:
        session = self.session
        if not last.ranks:
            ids = last.index()
            self._ask_for(ids)
            for id in filter(self._objects.is_ready, ids):  # a watch on these would never be removed
                last.notify(id)
            last.count_ready()
            self._objects.add_watch(last.pending, last)
        while last.count_ready() < num and time.monotonic() < deadline:
            self._check_open("failed to get object")
            session.flush()
            with self.blocked():
                ready = session.wait(lambda: last.may_have(num), min(deadline, time.monotonic() + SILENCE))
            if not ready and self._explains_waits() and not session.dead and time.monotonic() < deadline:
                self._explain(next(iter(last.pending)))
        return last.take_ready(num)

    def housekeeping(self) -> bool:
        """Drop what is unused; true while there is more to do at once. For the background thread."""
        if self._wait_lists and any(last.expires < time.monotonic() for last in self._wait_lists):
            self.take_wait_list(None)
        self._objects.unread.report_dropped(self._values)
        return self._memory.housekeeping()

    def _ready_among(self, ids: Iterable[bytes], num: int) -> list:
        values, found = self._values, []
        for k, id in enumerate(ids):
            value = values.get(id, _MISSING)
            if value is not None and value is not FOREIGN:
                found.append(k)
                if len(found) >= num:
                    break
        return found

    def is_ready(self, ref: ObjectRef) -> bool:
        """Say whether a value or an error is there, without waiting."""
        if not self._objects.is_ready(ref._id):
            self._ask_for([ref._id])
            self.session.flush()
            self.session.poll()
        return self._objects.is_ready(ref._id)

    def _settle(self, ids: list, num: int, deadline: float, began: float = 0.0) -> None:
        """Wait until ``num`` of ``ids``, which were asked for, are ready or the time is over."""
        values = self._values
        pending = [id for id in dict.fromkeys(ids) if values.get(id, _MISSING) is None]
        missing = len(ids) - num
        if len(pending) <= missing:
            return
        if missing:

            def done() -> bool:
                pending[:] = [id for id in pending if values.get(id, _MISSING) is None]
                return len(pending) <= missing
        else:

            def done() -> bool:  # results come in about the order of their calls: look at the last one first
                while pending and values.get(pending[-1], _MISSING) is not None:
                    pending.pop()
                return not pending

        session = self.session
        session.flush()
        soon = (began or time.monotonic()) + SILENCE
        if self._explains_waits() and soon < deadline:
            with self.blocked():
                if session.wait(done, soon, tuple(pending), missing):
                    return
            if not done() and not session.dead:
                self._explain(pending[0])
        else:
            session.poll()
            if done():
                return
        with self.blocked():
            session.wait(done, deadline, tuple(pending), missing)
        if session.dead and not done():
            raise self._ended(session.dead, "failed to get object")

    def _explains_waits(self) -> bool:
        """Say whether this is a program, whose output somebody may be reading."""
        return self.blocking is None or self.in_job

    def _settle_or_raise(self, ids: list[bytes], deadline: float, began: float) -> None:
        """Wait for all objects, but look for a failure at intervals, so that results need not wake this thread."""
        while True:
            until = min(deadline, time.monotonic() + _FAILURE_CHECK * (1 + len(ids) / 5000))
            self._settle(ids, len(ids), until, began)
            if time.monotonic() < until:
                return
            raw = list(map(self._values.get, ids, _OR_FOREIGN))
            for id, value in zip(ids, raw):
                if isinstance(value, Failure):
                    self._open(id, value, deadline)  # raises
            if time.monotonic() >= deadline:
                return
            ids = [id for id, value in zip(ids, raw) if value is None]

    def _explain(self, id: bytes) -> None:
        """Say what keeps the first of the objects that are awaited from being made, if its call does not run."""
        now = time.monotonic()
        if now < self._silent_until:
            return
        self._silent_until = now + PAUSE
        from yr._core.services.explain import why  # its imports cost more than the rest of this package

        text = why(self.session.path, id.decode())
        if text:
            get_logger().warning("yr still waits: %s", text)

    def _ask_for(self, ids: list, also: Any = FOREIGN) -> bool:
        """Send GET for the objects that nobody pushes to us; with ``AWAY``, for those that left memory too."""
        values = self._values
        wanted = [id for id in ids if (v := values.get(id, _MISSING)) is FOREIGN or v is also]
        if wanted:
            for id in wanted:
                values[id] = None
            self.session.out.append(wire.ids_frame(wire.GET, list(dict.fromkeys(wanted))))
        return bool(wanted)

    def _open(self, id: bytes, value: Any, deadline: float) -> Any:
        """Turn anything but inline bytes into what ``get`` gives."""
        while isinstance(value, Place) or value is AWAY:
            view = None if value is AWAY else self._open_view(id, value, value)
            if view is not None:
                return self._decode(view)
            self._ask_for([id], AWAY)  # it left memory while we were looking
            self._settle([id], 1, deadline)
            value = self._values.get(id, FOREIGN)
            if value is None:
                raise _get_timeout(False)
        if type(value) is bytes:
            return self.decode_value(value)
        if isinstance(value, Failure):
            if value.code == shm.STORE_FULL and self._values.get(id) is value:
                self._values[id] = AWAY  # there was no room to read it; the next one to ask may be luckier
            raise self.failure(value)
        if isinstance(value, Local):
            if value.error is not None:
                raise value.error
            return value.value
        if value is None:
            return None
        self._check_open("failed to get object")
        text = f"object {id.decode()} is not known here: it was made in an earlier session, or released"
        raise remote_error(4299, text.encode(), False, "failed to get object")

    def leases(self) -> list:
        """Return the slabs that this session holds, as ``Lease`` messages."""
        return self._memory.leases()

    def failure(self, value: Failure) -> Exception:
        """Return the exception for an object that failed; a new one each time."""
        if self.session.closing and value.code == _JOB_ENDED:  # it has arrived just before the session closed
            value = Failure(_SESSION_FINALIZED, False, FINALIZED.encode())
        if value.serialized:
            self.session.objects.unread.read(value.payload)
        error: Exception = self._loaded(
            remote_error, value.code, value.payload, value.serialized, "failed to get object"
        )
        return error

    def peek(self, place: Place) -> memoryview:
        """Return a view that keeps nothing alive: the caller must know that the blob stays."""
        return memoryview(self._memory.mapping(place).array(place.offset, place.length)).cast("B")

    def view(self, id: bytes, place: Place) -> memoryview:
        """Return a view of a blob. While anything refers to its memory, this process refers to ``id``.

        For blobs that the agent keeps where they are meanwhile: arguments of a task, code.
        """
        view = self._open_view(id, place, None)
        assert view is not None
        return view

    def _open_view(self, id: bytes, place: Place, known: Place | None) -> memoryview | None:
        view, ref = Ending(), Ending()
        if not self._objects.open_view(id, known, view, ref):
            return None
        self.session.retain()
        return self._memory.view(place, view, ref)

    def adopt(self, id: bytes, ref: ObjectRef | None = None) -> None:
        """Count one more reference of this process to ``id``: ``ref``, if that is new and not counted."""
        self._objects.adopt(id, ref)
        self.session.retain()

    def set_local(self, id: bytes, outcome: Local) -> None:
        """Give an object a value in this process only."""
        self._objects.set(id, outcome)

    # ---- callbacks

    def when_ready(self, id: bytes, call: Callable[[], None]) -> None:
        """Have ``call()`` run once ``id`` is ready, in the thread that reads; it must not block."""
        self._check_open("failed to get object")
        session = self.session

        def once() -> None:
            session.watch_callbacks(-1)
            call()

        self._ask_for([id], AWAY)
        session.watch_callbacks(1)
        self._objects.add_watch([id], Callback(once))
        session.flush()

    def when_freed(self, id: bytes, call: Callable[[], None]) -> None:
        """Have user code run once the node has freed an object that this session has made."""
        self._check_open("failed to watch object")
        self.require_call_control("on_freed")
        if not id.startswith(self._prefix):
            raise ValueError(f"object {id.decode()} was made by another process or session; call on_freed there")
        session = self.session
        corr = session.request(wire.AWAIT_FREE, id)

        def freed() -> None:
            if self._values.pop(corr, None) is not None:
                self.run_callback(call)

        self._objects.add_watch([corr], Callback(freed))
        session.queued()

    def require_call_control(self, feature: str) -> None:
        """Refuse a feature that a node of version 0.3.0 would ignore or misread."""
        if not self.session.welcome.get("call_control"):
            text = f"the node's version of yr does not support {feature}, please upgrade it."
            raise remote_error(1001, text.encode(), False, "failed to invoke instance")

    def run_callback(self, call: Callable[[], None]) -> None:
        """Run user code that waits for an object on a thread of its own kind."""
        self._callbacks.run(call)

    # ---- waiting and ending

    def catch_up(self) -> None:
        """Return when the agent has heard what this session has said, or does not answer."""
        if not self.session.dead:
            try:
                self.session.ask(wire.PING, b"", CATCH_UP_TIMEOUT)
            except SessionLost:
                pass

    @contextmanager
    def blocked(self) -> Iterator[None]:
        """Around every wait: a worker tells the agent that it gives its CPU share back."""
        if self.blocking is None:
            yield
        else:
            with self.blocking():
                yield

    def _check_open(self, prefix: str) -> None:
        if self.session.dead:
            raise self._ended(self.session.dead, prefix)

    def _ended(self, text: str, prefix: str) -> Exception:
        if self.session.closed:
            return remote_error(9000, FINALIZED.encode(), False, prefix)
        return remote_error(3002, text.encode(), False, prefix)


def _memory_of(session: Session) -> shm.Memory:
    if session.hello.get("apart"):
        from yr._core.shared_memory.remote_driver import RemoteMemory

        return RemoteMemory(session)
    return shm.Memory(session)


def _get_timeout(allow_partial: bool) -> Exception:
    text = f"Get object timeout. allowPartial = {str(allow_partial).lower()}"
    return remote_error(4005, text.encode(), False, "failed to get object")
