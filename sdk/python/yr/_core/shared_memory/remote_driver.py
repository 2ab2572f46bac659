"""A session with a node on another machine: nothing is mapped, and bytes of shared memory travel in frames.

Everything above knows nothing of it. Values are written into slabs of the node, as on that machine, but with
WRITE; what is read comes with READ into private memory, for each view anew, since a program may write to it.
"""

from __future__ import annotations

import socket
import threading
import time
import weakref
from collections.abc import Iterator
from typing import Any, Callable

from yr._base.backoff import Backoff
from yr._base.origin import ours
from yr._core.encoding.serialization import Serialized
from yr._core.protocol import control, wire
from yr._core.protocol.wire import FrameError, Place
from yr._core.shared_memory.memory import Arena, Copy, Descriptor, Mapping, Room, Slab, held_view
from yr._core.shared_memory.shm import Memory, StoreError
from yr._core.transport.connection import ConnectError, SessionLost
from yr._core.transport.line import Line
from yr._core.transport.remote import Refused, Remote
from yr._core.transport.session import AT_ONCE, READ, WRITE, Session
from yr.exception import remote_error

WINDOW = 16  # pieces that are under way: more would only wait in the node
LINE_SECONDS = 15.0  # for how long the node keeps a line that broke
_FOREVER = float("inf")


class RemoteSession(Session):
    """The frames of a session over a :class:`Line`."""

    path: Any  # a Remote
    tells = False
    _leaving = False

    def _connect(self) -> Any:
        remote: Remote = self.path
        try:
            return Line(remote)
        except Refused as e:
            raise ConnectError(e.code, str(e)) from None

    def receive(self, flags: tuple) -> None:
        """Read, and go on as long as something came that no poll would tell of."""
        line: Any = self._sock
        super().receive(flags)
        while line.holds():
            before = line.taken
            super().receive(AT_ONCE)
            if line.taken == before:
                break
        if line.owes():
            self._say(line.tell)

    def _say(self, say: Callable[[], None]) -> None:
        """Have the line say something of its own, unless another thread writes: there will be another time."""
        turns, me = self._turns, threading.get_ident()
        inside = WRITE in turns and turns[WRITE] == me
        try:
            if turns.setdefault(WRITE, me) == me:
                say()
        except OSError as e:
            if not ours(e):
                raise
            self.broken(e)
        finally:
            # At once: the turn ends.
            if not inside and WRITE in turns and turns[WRITE] == me:
                del turns[WRITE]

    def broken(self, e: Exception) -> None:
        """The connection failed; when we are leaving that is the node's answer to our farewell."""
        if self._leaving:
            return
        super().broken(e)
        turns, me = self._turns, threading.get_ident()
        for turn in (READ, WRITE):
            # At once: who is inside a step of this thread finds out (see Line), and nobody waits for that.
            if turn in turns and turns[turn] == me:
                del turns[turn]

    def _forget_unsent(self) -> None:
        """The line goes on: what is queued is still to be sent."""

    def resume(self) -> None:
        """Go on with the line if the node has it, else with the session as after a crash of the daemon."""
        if not self._go_on():
            super().resume()

    def _go_on(self) -> bool:
        line: Any = self._sock
        try:
            line.shutdown(socket.SHUT_RDWR)  # wakes a thread that reads what does not come any more
        except OSError:
            pass
        end = time.monotonic() + min(LINE_SECONDS, self.resume_limit)
        backoff = Backoff(0.02, 0.5)
        while not self.closed and time.monotonic() < end:
            try:
                carrier = self.path.connect()
                self._take_turns()
                try:
                    if not line.carry(carrier):
                        return False
                    self._down = False
                finally:
                    self._turns.clear()
                if not self._line:
                    self._line.append(b"")  # has the line write what the node does not have
                self.flush()
                self._wake_all()
                return True
            except Refused as e:
                self.give_up(f"the node at {self.path} does not let this program in again: {e}")
                return True
            except (OSError, FrameError):
                time.sleep(backoff.next())
        return False

    def close(self, reason: str) -> None:
        """End the session, and say so: nobody would come back to the line."""
        line: Any = self._sock
        self._leaving = True
        if line is not None and not self.closed:
            self._say(line.farewell)
        super().close(reason)


class FarSlab(Slab):
    """A leased segment of the node, written with frames."""

    __slots__ = ("memory",)

    def _open(self, descriptor: Descriptor) -> None:
        self.mapping = None

    def write(self, offset: int, value: Serialized, cold: bool) -> None:
        """Send a value to its space."""
        self.memory.send(self.segment, self.generation, offset, value)

    def populate(self, offset: int, length: int) -> None:
        """Pages of the node are its own business."""

    def room(self, offset: int, size: int, cold: bool) -> Mapping:
        """Return memory that is sent when it is published."""
        return self.memory.draft(Place(self.segment, self.generation, offset, size))

    def settle(self, mapping: Mapping, held: bool) -> Mapping:
        """Return the same memory: the node has a copy of what was written."""
        return mapping

    def close(self) -> None:
        """There is nothing to give up."""
        self.gone = True


class RemoteMemory(Memory):
    """The shared memory of a node, from afar."""

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self._drafts: weakref.WeakValueDictionary = weakref.WeakValueDictionary()  # place of a room -> Copy
        self._reading: dict = {}  # number of a READ -> where its piece goes
        session.handlers[wire.READ_DONE] = self._on_piece

    def _new_arena(self) -> Arena:
        def slab(segment: int, generation: int, size: int, descriptor: Descriptor, own: bool) -> FarSlab:
            made = FarSlab(segment, generation, size, descriptor, own)
            made.memory = self
            return made

        return Arena(self._lease, self._give_back, self._settle, slab)

    def _map(self, segment: int, generation: int, writable: bool) -> Descriptor:
        return Descriptor()

    # ---- writing

    def send(self, segment: int, generation: int, offset: int, value: Serialized) -> None:
        """Write a value into a slab; return when the node has it. Raises ``StoreError``."""
        session = self._session
        asked: list = []
        for at, piece in _pieces(value):
            if len(asked) == WINDOW:
                self._written(asked.pop(0))
            corr = session.number()
            asked.append(corr)
            self._ask(corr, wire.write(Place(segment, generation, offset + at, len(piece)), piece, corr))
        for corr in asked:
            self._written(corr)

    def _ask(self, corr: int, frame: bytes) -> None:
        """Queue a request, which a restarted daemon is asked again."""
        session = self._session
        session.objects.values[corr] = None
        session.requests[corr] = frame
        session.out.append(frame)
        session.flush()

    def _written(self, corr: int) -> None:
        reply = self._session.answer(corr, _FOREVER)
        status = control.decode(control.STATUS, reply or b"")
        if status["code"]:
            raise StoreError(status["code"], status["message"])

    def draft(self, place: Place) -> Mapping:
        """Return private memory for a place that the program fills."""
        draft = self._drafts[place] = Copy(place.offset, place.length)
        return draft

    def published(self, room: Room) -> None:
        """Send what the program has filled, before it is published."""
        place = room.place
        draft = self._drafts.get(place)
        if draft is not None:
            view = memoryview(draft.array(place.offset, place.length)).cast("B")
            self.send(place.segment, place.generation, place.offset, Serialized([(0, view)], place.length, []))
        super().published(room)

    # ---- reading

    def mapping(self, place: Place) -> Mapping:
        """Return private memory with the bytes of a blob, which this process refers to."""
        try:
            copy = Copy(place.offset, place.length)
            self._fetch(place, memoryview(copy.array(place.offset, place.length)).cast("B"))
        except (OSError, StoreError) as e:
            text = f"the object cannot be read from the node: {e}"
            raise remote_error(getattr(e, "code", 4299), text.encode(), False, "failed to get object") from None
        except SessionLost as e:
            raise remote_error(3002, str(e).encode(), False, "failed to get object") from None
        return copy

    def view(self, place: Place, *held: Any) -> memoryview:
        """Return the bytes of a blob in private memory."""
        return held_view(self.mapping(place), place.offset, place.length, *held).toreadonly()

    def _fetch(self, place: Place, into: memoryview) -> None:
        session, asked = self._session, []
        try:
            for at in range(0, place.length, wire.MAX_PIECE):
                if len(asked) == WINDOW:
                    self._read(asked.pop(0))
                corr = session.number()
                n = min(wire.MAX_PIECE, place.length - at)
                self._reading[corr] = into[at : at + n]
                asked.append(corr)
                self._ask(corr, wire.read(Place(place.segment, place.generation, place.offset + at, n), corr))
            while asked:
                self._read(asked.pop(0))
        finally:
            for corr in asked:
                self._reading.pop(corr, None)

    def _read(self, corr: int) -> None:
        error = self._session.answer(corr, _FOREVER)
        if error:
            raise StoreError(wire.ERROR_CODE.unpack_from(error)[0], error[4:].decode("utf-8", "replace"))

    def _on_piece(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        """Handler of READ_DONE: the piece goes where it belongs, without another copy."""
        into = self._reading.pop(corr, None)
        self._session.requests.pop(corr, None)
        if into is None:
            return
        (code,) = wire.ERROR_CODE.unpack_from(buf, pos)
        if code == 0 and end - pos - 4 != len(into):
            raise FrameError(f"{end - pos - 4} bytes came where {len(into)} were asked for")
        if code == 0:
            into[:] = memoryview(buf)[pos + 4 : end]
        self._session.objects.set(corr, b"" if code == 0 else bytes(buf[pos:end]))


def _pieces(value: Serialized) -> Iterator[tuple]:
    """Cut a value into pieces for WRITE; small parts travel together."""
    start, together = 0, bytearray()
    for at, part in value.parts:
        view = memoryview(part).cast("B")
        if together and at + len(view) - start > wire.MAX_PIECE:
            yield start, together
            together = bytearray()
        if len(view) > wire.MAX_PIECE:
            for k in range(0, len(view), wire.MAX_PIECE):
                yield at + k, view[k : k + wire.MAX_PIECE]
            continue
        if not together:
            start = at
        together += bytes(at - start - len(together))
        together += view
    if together:
        yield start, together
