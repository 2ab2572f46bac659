"""Keys: what one session asks about them, and the values that it looks at.

A question is one frame and its answer another. The thread that asks writes and reads the socket itself if
nobody else does, so a small value costs one system call each way. Large values lie in shared memory: they
are written there once, and read where they lie.
"""

from __future__ import annotations

import time
from typing import Any, Callable

from yr._base.warn import no_effect
from yr._core.encoding.serialization import Serialized
from yr._core.process.references import Ending
from yr._core.protocol import control, keyframes, wire
from yr._core.protocol.keyframes import Answer
from yr._core.protocol.wire import Failure, Place
from yr._core.shared_memory.memory import Room
from yr._core.shared_memory.shm import STORE_FULL, Memory
from yr._core.transport.connection import SessionLost
from yr._core.transport.exchange import exchange
from yr._core.transport.session import Session

PARAM_INVALID, NOT_FOUND, KEY_EXISTS, TIMEOUT, COMMUNICATION = 1001, 4299, 4206, 9010, 3002
UNAVAILABLE, VERSION_MISMATCH, KEY_LOST = 421002, 9012, 422900
REASONS = {  # for a key of a batch, whose code comes without a text
    UNAVAILABLE: "the node that has it is unreachable (see `yr nodes` and `yr give-up`); try again",
    KEY_LOST: "it may be lost with its nodes; write it again, or run `yr ds accept-loss`",
}
NO_PROMISES = "this node is too old for CACHE, REPLICATED and DURABLE keys; upgrade all nodes to 0.5"
_DISK_FAILED = 4203
# These codes leave open whether a key exists.
_UNDECIDED = (UNAVAILABLE, TIMEOUT, COMMUNICATION, STORE_FULL, KEY_LOST, _DISK_FAILED)
_SECOND_LEVEL = {1: "WRITE_THROUGH_L2_CACHE", 2: "WRITE_BACK_L2_CACHE", 4: "WRITE_BACK_L2_CACHE_EVICT"}  # write modes
BATCH_BYTES = 4 << 20  # a longer list of keys and values travels in several frames
PLACED_BYTES = 16 << 20  # of shared memory that a batch fills before it is sent
BATCH_KEYS = 10_000  # in one frame, and nested in one value
MAX_KEY = 1024
# Seconds by which a response may be later than its timeout. The daemon tries other nodes for 10 s (Patience in
# agent/keys), so a shorter wait would fail requests that are about to succeed.
GRACE = 12.0
RETRY_MS = 10_000  # the part of GRACE in which the daemon may still apply a change
WRITE_THROUGH, REPLICATED, DURABLE, CACHE = 1, 5, 6, 7
_COPIED_FIRST = (WRITE_THROUGH, REPLICATED, DURABLE)  # a write in these modes waits for a disk or another node
SLOWEST_RATE = 10_000_000  # bytes a second: the time that writing through takes at this rate is added to a timeout

DONE = Answer(0, "", [])
_NO_SECOND_HOLDERS = Answer(VERSION_MISMATCH, "this node is too old for a second holder; upgrade all nodes", [])
_NO_PROMISES = Answer(VERSION_MISMATCH, NO_PROMISES, [])
_INTERRUPTED = control.encode(control.KEY_ASK, {"update": {"interrupted": True}})
_PACK_SET = keyframes.SET_HEAD.pack
_PACK_GET = keyframes.GET_HEAD.pack
_PACK_VALUE = wire.VALUE_HEAD.pack
_PACK_PLACE = keyframes.PLACE_VALUE.pack
_length = wire.U32.unpack_from


class Keys:
    """The keys as one session sees them. Every method may be called from every thread."""

    def __init__(self, session: Session, memory: Memory, inline_max: int) -> None:
        self._session = session
        self._objects = session.objects
        self._values = session.objects.values
        self._requests = session.requests
        self._number = session.number
        self._memory = memory
        self.inline_max = inline_max  # bytes of a value that travels in the frame
        session.handlers.update(
            {
                wire.KEY_VALUES: self._on_values,
                wire.KEY_DONE: self._on_done,
                wire.KEY_ANSWER: session.file_reply,
            }
        )

    # ---- questions

    def set(
        self,
        key: bytes,
        value: Any,
        timeout: int,
        mode: int = 0,
        ttl: int = 0,
        existence: int = 0,
        consistency: int = 1,
        flags: int = 0,
    ) -> Answer:
        """hot: bind ``key`` to bytes, or to a :class:`Place` that was written before; ``timeout`` in milliseconds."""
        if mode and not self._check_mode(mode):
            return _NO_PROMISES
        if flags and self._lacks_second_holders(flags):
            return _NO_SECOND_HOLDERS
        if type(value) is not Place and len(value) > self.inline_max:
            value = self.place(value)
        if type(value) is Place:
            if mode in _COPIED_FIRST or flags & keyframes.SECOND_HOLDER:
                timeout = _longer(timeout, value)
            size, value, bound = 24, b"", _PACK_PLACE(wire.PLACE, 0, 0, 0, *value)
        else:
            size = len(value)
            bound = _PACK_VALUE(wire.INLINE, 0, 0, size)
        corr = self._number()
        nkey = len(key)
        head = _PACK_SET(26 + nkey + size, 96, 0, 0, corr, ttl, timeout, mode, existence, consistency, flags, 1, nkey)
        return self._ask(corr, b"".join((head, key, bound, value)), timeout, self._take_done)

    def set_all(
        self,
        writes: list,
        timeout: int,
        mode: int = 0,
        ttl: int = 0,
        existence: int = 0,
        consistency: int = 1,
        flags: int = 0,
    ) -> Answer:
        """Bind many keys, each :class:`Write` by itself; the answer names those that failed."""
        if mode and not self._check_mode(mode):
            return _NO_PROMISES
        if flags and self._lacks_second_holders(flags):
            return _NO_SECOND_HOLDERS
        for names in (write.nested for write in writes if write.nested):
            if len(names) > BATCH_KEYS or max(map(len, names)) > MAX_KEY:
                return Answer(PARAM_INVALID, f"a value may nest up to {BATCH_KEYS} keys of up to {MAX_KEY} bytes", [])
        starts = _part_starts(writes, self.inline_max)
        if len(starts) > 1:
            return self._set_in_parts(writes, starts, (timeout, mode, ttl, existence, consistency, flags))
        frames = []
        batch: list = []
        first = size = 0
        for k, write in enumerate(writes):
            value = write.value
            if type(value) is not Place and len(value) > self.inline_max:
                value = self.place(value)
                write = write._replace(value=value)
            if type(value) is Place and (mode in _COPIED_FIRST or flags & keyframes.SECOND_HOLDER):
                timeout = _longer(timeout, value)
            size += len(write.key) + (48 if type(value) is Place else 16 + len(value))
            size += sum(len(name) + 2 for name in write.nested or ())
            batch.append(write)
            if size > BATCH_BYTES or len(batch) == BATCH_KEYS or k + 1 == len(writes):
                corr = self._number()
                options = (ttl, timeout, mode, existence, consistency, flags)
                frames.append((first, len(batch), corr, keyframes.key_set(corr, batch, *options)))
                first, size, batch = k + 1, 0, []
        return self._ask_all(frames, timeout, self._take_done)

    def _set_in_parts(self, writes: list[keyframes.Write], starts: list[int], options: tuple[int, ...]) -> Answer:
        """Send each part before the next is placed, so that the node can spill or evict its values."""
        items: list[Any] = []
        answers = []
        for first, end in zip(starts, [*starts[1:], len(writes)]):
            answer = self.set_all(writes[first:end], *options)
            if answer.code and not answer.items:
                return answer
            items += [item._replace(index=item.index + first) for item in answer.items]
            answers.append(answer)
        return answers[0]._replace(items=items) if all(a.code for a in answers) else Answer(0, "", items)

    def set_small(
        self, keys: list, values: list, timeout: int, mode: int = 0, ttl: int = 0, existence: int = 0
    ) -> Answer | None:
        """hot: bind many keys to bytes in one frame; ``None`` if they do not all fit into one."""
        size = keyframes.size_of_writes(keys, values)
        if size > BATCH_BYTES or len(keys) > BATCH_KEYS or max(map(len, values)) > self.inline_max:
            return None
        if mode and not self._check_mode(mode):
            return _NO_PROMISES
        corr = self._number()
        frame = keyframes.key_set_small(corr, keys, values, size, ttl, timeout, mode, existence, 1)
        return self._ask(corr, frame, timeout, self._take_done)

    def _lacks_second_holders(self, flags: int) -> bool:
        return bool(flags & keyframes.SECOND_HOLDER) and not self._session.welcome.get("second_holders")

    def has_promises(self) -> bool:
        """Return whether the node knows the three promises, accepted losses and repeated increments."""
        return bool(self._session.welcome.get("key_promises"))

    def can_repeat(self, update: dict[str, Any]) -> bool:
        """Return whether the node knows the callers of this kind of ``KeyUpdate``."""
        return bool(self._session.welcome.get("key_promises" if update.get("increment") else "repeats_writes"))

    def _check_mode(self, mode: int) -> bool:
        """Warn of a mode without effect. Return false for a promise that the node would ignore."""
        if self._session.welcome["memory_only"] and mode in _SECOND_LEVEL:
            no_effect(_SECOND_LEVEL[mode], "the node keeps values in memory only; give it an l2_cache_type such as sfs")
        return not REPLICATED <= mode <= CACHE or self.has_promises()

    def get(self, key: bytes, timeout: int) -> Answer:
        """hot: ask for one value; wait ``timeout`` milliseconds if the key is missing."""
        corr = self._number()
        nkey = len(key)
        frame = _PACK_GET(10 + nkey, 97, 0, 0, corr, timeout, 1, nkey) + key
        return self._ask(corr, frame, timeout, self._take_values)

    def get_all(self, keys: list, timeout: int, ranges: list | None = None) -> Answer:
        """Ask for many values, or of each the part ``(offset, size)``: items are ``(id, value)`` in the order asked."""
        frames = []
        for first, names in _batches(keys):
            corr = self._number()
            parts = None if ranges is None else ranges[first : first + len(names)]
            frames.append((first, len(names), corr, keyframes.key_get(corr, names, timeout, parts)))
        return self._ask_all(frames, timeout, self._take_values, reads=True)

    def names(self, what: int, keys: list, timeout: int, argument: int = 0) -> Answer:
        """Ask what needs no values: DELETE, EXIST and the others of :mod:`.keyframes`."""
        frames = []
        for first, names in _batches(keys):
            corr = self._number()
            frame = keyframes.key_names(corr, what, names, argument, timeout + RETRY_MS)
            frames.append((first, len(names), corr, frame))
        answer = self._ask_all(frames, timeout, self._take_done, reads=what == keyframes.EXIST)
        if what == keyframes.REFER and not answer.code:
            self._session.referred.update(keys)
        elif what == keyframes.UNREFER:
            self._session.referred.difference_update(keys)
        return answer

    def update(self, update: dict, timeout: int) -> dict:
        """Send a ``KeyUpdate``, which a resumed session does not repeat; return the ``KeyAnswer``."""
        if not self._check_mode(update["mode"]):
            return {"status": {"code": VERSION_MISMATCH, "message": NO_PROMISES}}
        return self.ask({"update": update}, timeout, _INTERRUPTED)

    def renew_on_resume(self, renewal: dict[str, Any]) -> None:
        """Have a resumed session send a lock's ``KeyUpdate``, so that the new daemon goes on renewing the lock."""
        self._session.renewals[renewal["value"]] = lambda: self._unawaited({"update": renewal})

    def stop_renewing(self, key: bytes, value: bytes) -> None:
        """Have the node stop renewing a lock. This never waits: the frame leaves with the next flush."""
        self._session.renewals.pop(value, None)
        self._session.out.append(self._unawaited({"stop_renewing": {"key": key, "value": value}}))

    def _unawaited(self, question: dict[str, Any]) -> bytes:
        return wire.frame(wire.KEY_ASK, control.encode(control.KEY_ASK, question), self._number())

    def ask(self, question: dict, timeout: int, on_resume: bytes = b"") -> dict:
        """Send a ``KeyAsk`` and return the ``KeyAnswer``. A resumed session sends the body ``on_resume``, if given."""
        body = control.encode(control.KEY_ASK, {"timeout_ms": timeout, **question})
        corr = self._number()
        frame, resent = wire.frame(wire.KEY_ASK, body, corr), wire.frame(wire.KEY_ASK, on_resume or body, corr)
        reply = self._ask(corr, frame, timeout, lambda buf, pos, end: buf[pos:end], resent)
        if isinstance(reply, Answer):
            return {"status": {"code": reply.code, "message": reply.text}}
        return control.decode(control.KEY_ANSWER, reply)

    # ---- shared memory

    def place(self, value: Any) -> Place:
        """Write bytes to shared memory; raises ``YRRuntimeError`` (4202) when there is no room."""
        return self._memory.write(Serialized([(0, value)], len(value), []), "failed to write a key")

    def room(self, size: int, owner: Any = None) -> Room:
        """Return shared memory for a large value that the program writes itself; ``owner`` stays with its views."""
        return self._memory.room(size, owner, "failed to write a key")

    def published(self, room: Room) -> None:
        """The place of a :meth:`room` goes into the next question."""
        self._memory.published(room)

    def view(self, id: bytes, place: Place, owner: Any = None) -> memoryview:
        """Return the bytes of an answer where they lie; they, and ``owner``, stay while anything refers to the view."""
        return self._memory.view(place, Ending(self._session.dropped, id), owner)

    def show(self, id: bytes, place: Place, pages: memoryview) -> Ending:
        """Have ``pages`` show the bytes of an answer that begin at a page; they stay as long as what is returned."""
        ref = Ending(self._session.dropped, id)
        self._memory.show(place, pages)
        return ref

    def copy(self, id: bytes, place: Place) -> bytes:
        """hot: return a copy of the bytes of an answer, which may then go."""
        try:
            return self._memory.mapping(place).copy(place.offset, place.length)
        finally:
            self._session.dropped.append(id)

    # ---- asking

    def _ask(
        self, corr: int, frame: bytes, timeout: int, take: Callable[[bytes, int, int], Any], resent: bytes = b""
    ) -> Any:
        """hot: send a question and return what ``take`` makes of the answer."""
        session = self._session
        values, requests = self._values, self._requests
        try:
            values[corr] = None
            requests[corr] = resent or frame
            data = exchange(session, frame, corr)
            if data is not None:
                return take(data, 16, 16 + _length(data)[0])
            return self._wait(corr, time.monotonic() + timeout / 1000 + GRACE)
        finally:
            # At once: a restarted daemon is not asked again.
            if corr in requests:
                del requests[corr]
            if corr in values:
                del values[corr]

    def _ask_all(
        self, frames: list, timeout: int, take: Callable[[bytes, int, int], Answer], reads: bool = False
    ) -> Answer:
        """Send several requests at once, and join their answers. A read fails as a whole if a key is undecided."""
        if len(frames) == 1:
            _, _, corr, frame = frames[0]
            return self._ask(corr, frame, timeout, take)
        try:
            for _, _, corr, frame in frames:
                self._values[corr] = None
                self._requests[corr] = frame
                self._session.out.append(frame)
            self._session.flush()
            deadline = time.monotonic() + timeout / 1000 + GRACE
            answers = [self._wait(corr, deadline) for _, _, corr, _ in frames]
        finally:
            for _, _, corr, _ in frames:
                self._requests.pop(corr, None)
                self._values.pop(corr, None)
        items: list = []
        failed = None
        succeeded = False
        for (first, n, _, _), answer in zip(frames, answers):
            succeeded = succeeded or not answer.code
            failed = failed or (answer if answer.code else None)
            if take == self._take_done:
                items += [item._replace(index=item.index + first) for item in answer.items]
            else:
                missing = Failure(answer.code, False, answer.text.encode())
                items += answer.items or [(b"", missing)] * n
        for answer in answers:
            if reads and answer.code in _UNDECIDED:
                return Answer(answer.code, answer.text, items)
        return Answer(0, "", items) if succeeded or failed is None else Answer(failed.code, failed.text, items)

    def _wait(self, corr: int, deadline: float) -> Any:
        session, values = self._session, self._values
        session.flush()
        session.wait(lambda: values.get(corr) is not None, deadline, (corr,))
        while corr in session.coming:
            session.coming.discard(corr)
            session.wait(lambda: values.get(corr) is not None, time.monotonic() + GRACE, (corr,))
        reply = values.get(corr)
        if reply is not None:
            return reply
        if session.dead:
            raise SessionLost(session.dead)
        if not session.resuming:  # a stalled daemon must not apply the request later
            session.out.append(wire.frame(wire.PONG, corr=corr, flags=wire.FLAG_GIVE_UP))
            session.flush()
        return Answer(TIMEOUT, f"the yr daemon at {session.path} gave no answer in time; see `yr status`", [])

    # ---- answers; in the thread that reads, so that nothing else is read before values are held

    def _take_done(self, buf: bytes, pos: int, end: int) -> Answer:
        if end - pos == 10 and buf[pos:end] == keyframes.ALL_DONE:
            return DONE
        return keyframes.decode_done(buf, pos, end)

    def _take_values(self, buf: bytes, pos: int, end: int) -> Answer:
        answer = keyframes.decode_values(buf, pos, end)
        if not answer.plain:
            for id, value in answer.items:
                if type(value) is Place:
                    self._objects.lend(id, value)
        return answer

    def _on_done(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self._requests.pop(corr, None)
        self._objects.set(corr, self._take_done(buf, pos, end))

    def _on_values(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        answer = self._take_values(buf, pos, end)
        begun = self._session.begun
        if corr not in self._values:  # who asked has given up
            self._session.dropped.extend(id for id, value in answer.items if type(value) is Place)
        elif flags & keyframes.FLAG_MORE:
            begun.setdefault(corr, []).extend(answer.items)
            self._session.coming.add(corr)
        else:
            if corr in begun:
                plain = answer.plain and all(type(value) is bytes for _, value in begun[corr])
                answer = answer._replace(items=begun.pop(corr) + answer.items, plain=plain)
            self._requests.pop(corr, None)
            self._objects.set(corr, answer)


def _longer(timeout: int, place: Place) -> int:
    """Add to a timeout in milliseconds what writing a value through, or to a second holder, may take."""
    return min(timeout + place.length * 1000 // SLOWEST_RATE, 2**31 - 1) if timeout else 0


def _part_starts(writes: list[keyframes.Write], inline_max: int) -> list[int]:
    """Return the indexes at which writes are split, so that a part fills at most ``PLACED_BYTES`` or has one value."""
    starts, placed = [0], 0
    for k, write in enumerate(writes):
        if type(write.value) is not Place and len(write.value) > inline_max:
            if placed and placed + len(write.value) > PLACED_BYTES:
                starts.append(k)
                placed = 0
            placed += len(write.value)
    return starts


def _batches(keys: list) -> list:
    """Split a list of keys so that each part fits a frame: ``(index of its first, keys)``."""
    n = len(keys)
    if n * 1026 <= BATCH_BYTES or (n <= BATCH_KEYS and sum(map(len, keys)) + 18 * n <= BATCH_BYTES):
        return [(0, keys)]
    return [(k, keys[k : k + 4000]) for k in range(0, len(keys), 4000)]
