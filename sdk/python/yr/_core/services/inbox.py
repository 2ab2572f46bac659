"""What the agent says, filed; and, after a break, what we say to an agent that may have forgotten us.

Handlers run in the thread that reads the socket: they never block, take no lock that is held for longer than a
step, and never write. One that was interrupted is called again.
"""

from __future__ import annotations

from typing import Callable

from yr._core.process.references import AWAY, Local
from yr._core.protocol import control, keyframes, wire
from yr._core.protocol.wire import Failure, Place
from yr._core.services.instances import Instances
from yr._core.services.items import on_item
from yr._core.shared_memory.shm import Memory
from yr._core.transport.session import Session

COMMUNICATION, INTERNAL = 3002, 3003


class Inbox:
    """The handlers of one session."""

    def __init__(self, session: Session, memory: Memory, instances: Instances, defined: dict) -> None:
        # Further frames for an agent that we resume with: a worker's last results, resource groups.
        self.say_also: list[Callable[[list], None]] = []
        self._session = session
        self._objects = session.objects
        self._instances = instances
        self._defined = defined  # key -> (number, DEFINE frame)
        self._cancels: dict[bytes, list[bytes]] = {}  # CANCEL frame -> the calls in it that had not ended
        self._sweep_cancels_at = 0
        session.handlers.update(
            {
                wire.RESULT: self._on_result,
                wire.OBJECT: self._on_object,
                wire.REJECT: self._on_reject,
                wire.PING: self._on_ping,
                wire.PONG: self._on_pong,
                wire.CREDIT: self._on_credit,
                wire.DONE: session.file_reply,
                wire.FOUND: session.file_reply,
                wire.LOCATED: session.file_reply,
                wire.LEASED: memory.on_leased,
                wire.INSTANCE: instances.on_event,
                wire.FREED: memory.on_freed,
                wire.RECLAIM: memory.on_reclaim,
                wire.EVICT: memory.on_evict,
            }
        )
        session.on_lost = self._on_lost
        session.on_resumed = self._say_again

    def remember_cancel(self, ids: list[bytes], frame: bytes) -> None:
        """Keep a CANCEL frame while its calls have not ended, because a restarted daemon is sent those calls again."""
        calls, cancels = self._session.calls, self._cancels
        if len(cancels) > self._sweep_cancels_at:
            for old, unfinished in cancels.copy().items():
                if calls.keys().isdisjoint(unfinished):
                    cancels.pop(old, None)
            self._sweep_cancels_at = 2 * len(cancels)
        if unfinished := [id for id in ids if id in calls]:
            cancels[frame] = unfinished

    def _on_result(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        if flags & wire.FLAG_ITEM:
            on_item(self._session.generators, self._objects, buf, pos, end)
            return
        id, results = wire.decode_result(buf, pos, end)
        calls, pins, dropped = self._session.calls, self._session.pins, self._session.dropped
        frame = calls.get(id)
        returns = wire.CALL_RETURNS.unpack_from(frame)[0] if frame is not None else len(results)
        failure = next((v for v, _ in results if isinstance(v, Failure)), None)
        if failure is not None and failure.serialized:
            self._objects.unread.arrived(id, failure.payload, _result_ids(id, returns))
        for k, result_id in enumerate(_result_ids(id, returns)):
            if failure is not None:
                self._set(result_id, failure, [])
            elif k < len(results):
                self._set(result_id, *results[k])
            else:
                self._set(result_id, Failure(INTERNAL, False, b"the worker sent too few values"), [])
        # At once: the call has ended.
        if id in pins:
            dropped += pins[id]
            del pins[id]
        if id in calls:
            del calls[id]

    def _set(self, id: bytes, value: wire.Value, contains: list) -> None:
        if contains and id in self._objects.values:
            self._objects.contains[id] = contains
        self._objects.set(id, AWAY if value is wire.ELSEWHERE else value)

    def _on_object(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        self._set(*wire.decode_object(buf, pos, end))

    def _on_reject(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        status = control.decode(control.STATUS, bytes(buf[pos:end]))
        self._session.give_up(f"the yr daemon ended the session: {status['message']} (code {status['code']})")

    def _on_ping(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> tuple:
        self._session.arm()
        return self._session.out, wire.frame(wire.PONG, b"", corr)

    def _on_pong(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        pins, dropped = self._session.pins, self._session.dropped
        self._session.file_reply(buf, pos, end, flags, corr)
        # At once: the daemon has read the value that contains these objects.
        if corr in pins:
            dropped += pins[corr]
            del pins[corr]

    def _on_credit(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        (self._session.credit,) = wire.decode_fields(wire.U32, buf, pos, end)

    def _on_lost(self, text: str) -> None:
        """The session cannot be resumed: whatever is pending has failed."""
        failure = Failure(COMMUNICATION, False, text.encode())
        for id, value in list(self._objects.values.items()):
            if value is None and type(id) is bytes:
                self._objects.set(id, failure)
        self._session.calls.clear()
        self._session.pins.clear()

    def _say_again(self, out: list) -> None:
        """Resuming: add everything that the agent may have forgotten. Nothing else is sent meanwhile."""
        session = self._session
        out.extend(frame for _, frame in list(self._defined.values()))
        self._instances.say_again(out)
        promised = {id for call in list(session.calls.values()) for id in _results_of(call)}
        for items in session.begun.values():  # the whole answer comes again
            session.dropped.extend(id for id, value in items if isinstance(value, Place))
        session.begun.clear()
        retained, wanted = [], []
        for id, value in list(self._objects.values.items()):
            if type(id) is not bytes or len(id) != wire.ID_LEN or isinstance(value, Local):
                continue  # a request, an instance, or a value that only this process knows
            if value is None or value is AWAY:
                place = self._objects.leaving.get(id)  # it may not have come to leaving
                if place is not None:
                    if value is None:
                        wanted.append(id)
                    value = place
            if isinstance(value, (bytes, Place, Failure)):
                out.append(wire.put(id, value, self._objects.contains.get(id, ()), announce=True))
            elif id not in promised:
                retained.append(id)
                if value is None:
                    wanted.append(id)
        for id, (place, views) in list(self._objects.lent.items()):
            out.append(wire.put(id, place, announce=True))
            retained += [id] * (views - 1)
        if retained:
            out.append(wire.ids_frame(wire.RETAIN, retained))
        if wanted:
            out.append(wire.ids_frame(wire.GET, wanted))
        for id, frame in list(session.calls.items()):
            if frame[5] & wire.FLAG_ITEMS:
                items = session.generators.get(id)
                out.append(wire.taken(id, items.received if items is not None else wire.TAKES_NONE))
            out.append(frame[:5] + bytes([frame[5] | wire.FLAG_RESENT]) + frame[6:])
        out.extend(list(self._cancels))
        for items in list(session.generators.values()):
            if items.unbounded and items.id in session.calls:
                out.append(wire.taken(items.id, wire.TAKES_ALL))
        if session.referred:
            out.append(keyframes.key_names(session.number(), keyframes.REFER, list(session.referred)))
        out.extend([make_frame() for make_frame in list(session.renewals.values())])
        out.extend(list(session.requests.values()))
        for say in self.say_also:
            say(out)
        out.append(wire.frame(wire.ANNOUNCED))


def _result_ids(id: bytes, returns: int) -> list:
    seq = int(id[wire.PREFIX_LEN :], 16)
    return [b"%b%011x" % (id[: wire.PREFIX_LEN], seq + k) for k in range(returns)]


def _results_of(call: bytes) -> list:
    (returns,) = wire.CALL_RETURNS.unpack_from(call)
    return _result_ids(call[wire.HEADER_LEN : wire.HEADER_LEN + wire.ID_LEN], returns)
