"""Shared memory over the session: leases slabs, fetches descriptors, answers FREED and RECLAIM."""

from __future__ import annotations

import math
import socket
import time
from typing import Any, Callable

from yr._base.origin import ours
from yr._base.pickling.copying import address_of
from yr._core.encoding.serialization import Serialized
from yr._core.protocol import control, wire
from yr._core.protocol.wire import FrameError, Place
from yr._core.shared_memory.memory import Arena, Descriptor, Mapping, Readers, Room, Wait, map_privately
from yr._core.shared_memory.views import Views, copied
from yr._core.transport.connection import SessionLost, connect_socket
from yr._core.transport.session import Session
from yr.exception import remote_error

STORE_FULL = 4202
FULL_PATIENCE = 5.0  # seconds that a full store is given to free something
FULL_LONGEST = 60.0  # as long as it does, unless the session says otherwise
SHORT_SECONDS = 2.0  # how long empty slabs go back at once after the agent said that memory is short
FULL_STEP = 0.02
MAP_PATIENCE = 10.0  # a restarted daemon is back within 3 s
MAP_STEP = 0.05
LEASE_LOST = (4299, 1014)  # the segment is gone, or is not known to be ours
MAX_ASKED = 1 << 62  # bytes: who asks for more gets the same refusal
LEASE_TIMEOUT = 30.0  # beyond the time that a request may wait
MAX_WAIT = 86_400.0  # seconds for one request
FORGOTTEN_SECONDS = 30.0  # longer than mapping a lease may take
TRIM_SECONDS = 0.5


class StoreError(Exception):
    """The agent could not give a slab."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


_UNMAPPED = (OSError, StoreError, FrameError)
# The errors of a request to a daemon that is stopping, paused or gone.
_UNANSWERED = (FrameError, ConnectionError, FileNotFoundError, BlockingIOError, socket.timeout)


def _unmapped(e: Exception) -> Exception:
    if isinstance(e, OSError) and not ours(e):
        return e
    text = f"shared memory of the object cannot be mapped: {e}"
    return remote_error(getattr(e, "code", 4299), text.encode(), False, "failed to get object")


class Memory:
    """The shared memory of one session."""

    def __init__(self, session: Session) -> None:
        self.patience = FULL_LONGEST  # seconds that a write may wait for room
        self._session = session
        self._arena = self._new_arena()
        self._readers = Readers(lambda segment, generation: self._map(segment, generation, False))
        self._views = Views(self._descriptor)
        self._trimmed = 0.0
        self._reclaim = False  # the background thread is to return what is empty
        self._shrink = False  # and the unused pages of sparse slabs
        self._leased: dict = {}  # (segment, generation) of leases without a slab, as far as we looked -> since when
        self._short = 0.0  # monotonic: until then memory is short
        self._eased = 0.0  # monotonic: when something was freed last

    def _new_arena(self) -> Arena:
        return Arena(self._lease, self._give_back, self._settle, reopen=self._reopen)

    def write(self, value: Serialized, prefix: str, held: list | None = None, for_result: bool = False) -> Place:
        """Place a value; raises ``YRRuntimeError`` with the agent's text when there is no room.

        ``held``: see :meth:`Arena.write`.
        """
        return self._with_room(prefix, self._arena.write, value, held, for_result)

    @property
    def freed(self) -> list:
        """Where lists of places go that are to be free."""
        return self._arena.freed

    def room(self, size: int, owner: Any, prefix: str) -> Room:
        """Return space for a large value that the program writes itself; raises like :meth:`write`."""
        return self._with_room(prefix, self._arena.room, size, owner)

    def published(self, room: Room) -> None:
        """A room is about to be published."""
        self._arena.published(room)

    def _with_room(self, prefix: str, take: Callable[..., Any], *what: Any) -> Any:
        try:
            return take(*what)
        except StoreError as e:
            raise remote_error(e.code, str(e).encode(), False, prefix) from None
        except SessionLost as e:
            code = 9000 if self._session.closed else 3002
            raise remote_error(code, str(e).encode(), False, prefix) from None
        except OSError as e:
            if not ours(e):
                raise
            text = f"shared memory cannot be mapped: {e}"
            raise remote_error(STORE_FULL, text.encode(), False, prefix) from None

    def mapping(self, place: Place) -> Mapping:
        """Return the mapping in which a blob lies. It is shared: programs get a :meth:`view`."""
        own = self._arena.mapping_of(place)
        if own is not None:
            return own
        try:
            return self._readers.mapping(place.segment, place.generation)
        except _UNMAPPED as e:
            raise _unmapped(e) from None

    def view(self, place: Place, *held: Any) -> memoryview:
        """hot: return the bytes of a blob, marked read-only. Who writes to them all the same changes nothing else.

        What is ``held`` stays as long as anything refers to that memory.
        """
        try:
            array = self._views.array(place, held)
        except _UNMAPPED as e:
            raise _unmapped(e) from None
        if array is None:
            array = copied(self.mapping(place), place, held)
        return memoryview(array).cast("B").toreadonly()

    def show(self, place: Place, pages: memoryview) -> None:
        """Have ``pages`` of the program's own show a blob that begins at a page. They can be written to then."""
        try:
            descriptor = self._views.descriptor(place)
            map_privately(descriptor.fd, place.offset, place.length, address_of(pages))
        except _UNMAPPED as e:
            raise _unmapped(e) from None

    def _descriptor(self, segment: int, generation: int) -> Descriptor:
        slab = self._arena.slabs.get((segment, generation))
        return (slab and slab.descriptor) or self._map(segment, generation, False)

    def _reopen(self, segment: int, generation: int) -> Descriptor:
        descriptor: Descriptor = self._with_room("failed to write a key", self._map, segment, generation, True)
        return descriptor

    def leases(self) -> list:
        """Return the slabs held, for a resuming HELLO."""
        with self._arena.lock:
            slabs = list(self._arena.slabs.values())
        return [{"segment": s.segment, "generation": s.generation, "size": s.size} for s in slabs]

    def housekeeping(self) -> bool:
        """Background: map pages, return what is not needed; true while there is more to do at once."""
        if self._arena.populate_some():
            return True
        now = time.monotonic()
        short = self._reclaim
        if short or now - self._trimmed > TRIM_SECONDS:
            self._trimmed = now
            self._reclaim = False
            self._arena.trim(everything=short)
            if self._shrink:
                self._shrink = False
                for slab, kept in self._arena.shrink():
                    self._session.out.append(wire.return_frame(slab.segment, slab.generation, kept))
            self._readers.trim()
            self._views.trim()
            if self._leased:
                self._return_forgotten(now)
        return False

    def on_freed(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> tuple:
        """Handler of FREED."""
        places = wire.decode_freed(buf, pos, end)
        self._session.objects.freed(places)
        self._eased = time.monotonic()
        if self._eased < self._short:
            self._give_up_empty()
        return self._arena.freed, places

    def on_reclaim(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        """Handler of RECLAIM."""
        self._shrink = bool(flags & wire.FLAG_SHRINK)
        self._short = time.monotonic() + SHORT_SECONDS
        self._give_up_empty()

    def on_evict(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> tuple:
        """Handler of EVICT: let go of what nobody here looks at."""
        self._short = time.monotonic() + SHORT_SECONDS
        agreed = self._session.objects.evict(wire.decode_ids(buf, pos, end), self._arena.owns)
        self._session.arm()
        return self._session.out, wire.ids_frame(wire.EVICTED, agreed, corr)

    def _give_up_empty(self) -> None:
        """Have the background thread return every slab that holds nothing."""
        self._reclaim = True
        self._session.arm()

    @property
    def views(self) -> Views:
        """The session's large views."""
        return self._views

    def close(self) -> None:
        """Let go of everything; views that users hold stay mapped."""
        self._arena.close()
        self._readers.close()
        self._views.close()

    def _lease(self, size: int, wish: int, wait: Wait) -> tuple | None:
        while True:
            lease = self._granted(size, wish, wait)
            if lease is None:
                if self._reclaim:  # the caller would refill an empty slab before the background thread returns it
                    self._arena.trim(everything=True)
                return None
            segment, generation = lease["segment"], lease["generation"]
            try:
                return segment, generation, lease["size"], self._map(segment, generation, True)
            except StoreError as e:
                if e.code not in LEASE_LOST or self._session.dead:
                    self._give_back(segment, generation)
                    raise
                # The daemon was restarted in between, and a lease that nobody had mapped went with it.
            except BaseException:
                self._give_back(segment, generation)
                raise

    def _granted(self, size: int, wish: int, wait: Wait) -> dict | None:
        """Ask for a lease, which waits in the node's queue; ``None`` if the caller is to look at its slabs again."""
        waited = time.monotonic() - wait.since
        left = min(max(self.patience - waited, 0.001), MAX_WAIT)
        request = {
            "size": min(size, MAX_ASKED),
            "wish": min(wish, MAX_ASKED),
            "wait_ms": math.ceil(left * 1000),
            "waited_ms": int(min(waited, MAX_WAIT) * 1000),
            "for_result": wait.for_result,
        }
        reply = self._session.ask(wire.LEASE, control.encode(control.LEASE_REQUEST, request), left + LEASE_TIMEOUT)
        if reply is None:
            raise StoreError(4005, f"the yr daemon gave no memory within {left + LEASE_TIMEOUT:.0f} s; see `yr status`")
        lease = control.decode(control.LEASE, reply)
        status = lease["status"] or {"code": 0, "message": ""}
        if lease["again"] or (status["code"] == STORE_FULL and self._paused_for_old_node(lease, size, wait)):
            return None
        if status["code"]:
            raise StoreError(status["code"], status["message"])
        return lease

    def _paused_for_old_node(self, refusal: dict, size: int, wait: Wait) -> bool:
        """Pause before a request is repeated, if a node without a queue has refused it and may soon have room."""
        now = time.monotonic()
        if refusal["spilling"]:
            self._eased = now
        never_fits = 0 < refusal["size"] < size
        is_late = now - max(wait.since, self._eased) > FULL_PATIENCE or now - wait.since > self.patience
        if refusal["final"] or never_fits or is_late:
            return False
        if not self._arena.freed:  # otherwise the caller may find room in its slabs
            self._arena.trim(everything=True)
        self._session.wait(lambda: bool(self._arena.freed), now + FULL_STEP)
        return True

    def _settle(self) -> None:
        session = self._session
        session.flush()  # releases go out before the question
        session.ask(wire.PING, b"", LEASE_TIMEOUT)

    def on_leased(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        """Handler of LEASED."""
        lease = control.decode(control.LEASE, bytes(buf[pos:end]))
        if not lease["status"] or not lease["status"]["code"]:
            self._leased[lease["segment"], lease["generation"]] = time.monotonic()
        self._session.file_reply(buf, pos, end, flags, corr)

    def _return_forgotten(self, now: float) -> None:
        """Return slabs that were leased for somebody whom an exception called away."""
        for (segment, generation), since in list(self._leased.items()):
            if (segment, generation) in self._arena.slabs:
                self._leased.pop((segment, generation), None)
            elif now - since > FORGOTTEN_SECONDS:
                self._give_back(segment, generation)
                self._session.arm()

    def _give_back(self, segment: int, generation: int) -> None:
        self._leased.pop((segment, generation), None)
        self._session.out.append(wire.return_frame(segment, generation))

    def _map(self, segment: int, generation: int, writable: bool) -> Descriptor:
        """Fetch the descriptor of a segment; a daemon that dies meanwhile is asked again once it is back."""
        end = time.monotonic() + MAP_PATIENCE
        while True:
            is_late = time.monotonic() > end  # One attempt follows a pause of the whole machine, however long it was.
            try:
                return self._ask_map(segment, generation, writable)
            except (FrameError, OSError) as e:
                foreign = isinstance(e, OSError) and not ours(e)
                if self._session.dead and not foreign:
                    raise StoreError(9000 if self._session.closed else 3002, self._session.dead) from None
                if is_late and not foreign and isinstance(e, _UNANSWERED):
                    text = f"the yr daemon did not answer within {MAP_PATIENCE:.0f} s ({e}); see `yr status`"
                    raise StoreError(3002, text) from None
                if is_late or foreign:
                    raise
                time.sleep(MAP_STEP)

    def _ask_map(self, segment: int, generation: int, writable: bool) -> Descriptor:
        """Fetch the descriptor of a segment over a connection of its own."""
        session = self._session
        request = {
            "resume_token": session.welcome["resume_token"],
            "segment": segment,
            "generation": generation,
            "writable": writable,
        }
        found, came = Descriptor(), []  # type: ignore[var-annotated]
        sock = connect_socket(session.path)
        try:
            sock.sendall(wire.frame(wire.MAP, control.encode(control.MAP_REQUEST, request)))
            data = b""
            while len(data) < 16 or len(data) < 16 + wire.decode_header(data)[0]:
                came += map(sock.recvmsg, (4096,), (socket.CMSG_SPACE(4),), (socket.MSG_CMSG_CLOEXEC,))
                part, rights, _, _ = came[-1]
                if rights:
                    found.take(_descriptor_in(rights))
                if not part:
                    raise FrameError("the daemon closed the connection instead of answering MAP")
                data += part
            length, kind, _, _ = wire.decode_header(data)
            status = control.decode(control.STATUS, data[16 : 16 + length])
            if kind not in (wire.MAPPED, wire.REJECT):
                raise FrameError(f"expected MAPPED, got {wire.NAMES.get(kind, kind)}")
            if status["code"] or found.fd < 0:
                raise StoreError(status["code"] or 4299, status["message"] or "no descriptor came with MAPPED")
            return found
        finally:
            if found.fd < 0 and came and came[0][1]:
                found.take(_descriptor_in(came[0][1]))
            sock.close()


def _descriptor_in(rights: list) -> int:
    """Return the descriptor that came with a message: MAPPED brings one."""
    return int.from_bytes(rights[0][2][:4], "little")
