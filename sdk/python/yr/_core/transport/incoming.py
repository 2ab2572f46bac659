"""Parses the bytes from a session's socket into frames, and stores their contents for the waiting threads.

User code may interrupt between any two steps (see ``DESIGN.md``). The next call continues where the last one stopped.
"""

from __future__ import annotations

from collections import deque
from typing import Any

from yr._base.origin import ours
from yr._base.switching import SWITCHES_ANYWHERE, RLock
from yr._core.process.references import Objects
from yr._core.protocol import wire
from yr._core.protocol.wire import FrameError
from yr._core.transport.connection import HungUp

RECV_SIZE = 64 << 10
LARGE_READ = 1 << 20  # within a frame that is longer
_MOST = (RECV_SIZE,)
_NOTHING = (None, None)
_DEADLINE = wire.TAIL_FIELD.pack(wire.TAG_DEADLINE, 8)  # a tail with only this is skipped: the node enforces deadlines


class Incoming:
    """The reading half of a session. Only the thread that has the turn to read calls it."""

    def __init__(self, separate: bool) -> None:
        self.objects = Objects(separate=separate)
        self.dropped = self.objects.dropped
        self.calls: dict[Any, Any] = {}  # id -> CALL frame of every call without a result
        # id -> the dependencies of such a call. The agent holds them too, but a restarted agent rebuilds its state from
        # its sessions, so this process holds them until the result arrives. pin_until_read adds entries by corr.
        self.pins: dict[Any, Any] = {}
        self.tasks: deque[Any] = deque()  # workers: TASKs not started
        self._corr_lock = RLock()
        self.yields_asked = 0  # workers: frames sent that YIELDED answers; changed under _corr_lock
        self.yields_done = 0  # YIELDED frames read; while fewer, TASKs are dropped
        self.last_task = 0  # highest delivery number that was accepted
        # type -> function(buf, pos, end, flags, corr). A handler that an exception interrupted is called again. It may
        # return (list, entry), and the entry is then appended exactly once.
        self.handlers: dict[Any, Any] = {}
        self._sock: Any = None  # a socket, or an object like one
        self._conditions: dict[Any, Any] = {}  # sleeping Waiter -> what it waits for, looked at after each read
        self._came: list[bytes] = []  # bytes that were read and are not part of _data
        self._data, self._pos = b"", 0  # received bytes, processed up to _pos
        self._need = 16  # bytes needed from _pos before parsing is worthwhile
        self._most = _MOST  # bytes that the next system call reads
        self._reads = 0

    def broken(self, e: Exception) -> None:
        """The connection failed."""
        raise NotImplementedError

    def give_up(self, text: str) -> None:
        """The session has ended for good."""
        raise NotImplementedError

    def receive(self, flags: tuple[int]) -> None:
        """Read once and process the frames. The caller has the turn to read."""
        self._reads += 1
        came = self._came
        try:
            came += map(self._sock.recv, self._most, flags)
        except OSError as e:
            if not ours(e):
                raise
            if not isinstance(e, BlockingIOError):
                self.broken(e)
            return
        self.file()

    def file(self) -> None:
        """Process every complete frame. The caller has the turn to read."""
        try:
            self._file()
        except Exception as e:
            try:
                self._file()  # a signal handler's exception does not recur, but a broken frame's does
            except Exception as again:
                if type(again) is not type(e):
                    raise
                self.give_up(f"the yr daemon sent a broken frame ({e}); SDK and daemon may be of different builds")
                return
            raise

    def _file(self) -> None:
        """hot: process frames. It may be interrupted anywhere, and called again."""
        values, watch, calls, pins = self.objects.values, self.objects.watch, self.calls, self.pins
        news, dropped = self.objects.news, self.dropped
        unpack_result, unpack_object = wire.RESULT_HEAD.unpack_from, wire.OBJECT_FIELDS.unpack_from
        came = self._came
        while True:
            if came:
                part = came[0]
                enough = len(part) >= self._need and len(came) == 1
                # At once: whole frames have come, as mostly, and nothing was left before them.
                if enough and not self._data and came and came[0] is part:
                    del came[0]
                    self._data = part
                    self._pos = 0

                if came and not self._join():
                    break
            data, pos = self._data, self._pos
            left = len(data) - pos
            if left < 16:
                if left:
                    self._leave(data, pos, 16)
                    break
                # At once: everything is filed.
                if self._pos == pos and self._data is data:
                    self._data = b""
                    self._pos = 0
                    self._need = 16
                    self._most = _MOST
                break
            if left >= 48:
                length, kind, flags, _, corr, id, count, vkind, _, ncontains, n = unpack_result(data, pos)
                stop = pos + 16 + length
                if length + 16 <= left:
                    if kind == 18 and count == 1 and vkind == 0 and not flags and length == 32 + n and not ncontains:
                        value = data[pos + 48 : stop]
                        # At once: a result is there, and its call has ended.
                        if self._pos == pos and self._data is data:
                            self._pos = stop
                            if id in calls:
                                del calls[id]
                            if pins and id in pins:
                                dropped += pins[id]
                                del pins[id]
                            if id in values:
                                values[id] = value
                                if id in watch:
                                    news.append(id)
                        continue
                    if kind == 23 and length >= 28:
                        id, vkind, _, ncontains, n = unpack_object(data, pos + 16)
                        if vkind == 0 and length == 28 + n and not ncontains:
                            value = data[pos + 44 : stop]
                            # At once: an object is there.
                            if self._pos == pos and self._data is data:
                                self._pos = stop
                                if id in values:
                                    values[id] = value
                                    if id in watch:
                                        news.append(id)
                            continue
            else:
                length, kind, flags, _, corr = wire.HEADER.unpack_from(data, pos)
                stop = pos + 16 + length
            if length + 16 > left:
                if length > wire.MAX_BODY:
                    raise FrameError(f"frame of {length} bytes is larger than the limit of {wire.MAX_BODY}")
                self._leave(data, pos, length + 16)
                break
            if kind == 17:
                if SWITCHES_ANYWHERE:
                    with self._corr_lock:
                        self._file_task(data, pos, stop, flags, corr)
                else:
                    self._file_task(data, pos, stop, flags, corr)
                continue
            handler = self.handlers.get(kind)
            if handler is None and kind not in wire.NAMES:
                raise FrameError(f"frame of unknown type {kind}")
            queue, entry = handler(data, pos + 16, stop, flags, corr) or _NOTHING if handler else _NOTHING
            # At once: the frame is filed, and what its handler has for others is theirs.
            if self._pos == pos and self._data is data:
                self._pos = stop
                if queue is not None:
                    queue.append(entry)
        if news:
            self.objects.tell()
        if self._conditions:
            for waiter, done in list(self._conditions.items()):
                if done():
                    waiter.wake()

    def _join(self) -> bool:
        """Append the received bytes to the unprocessed ones. Return false if there are still too few."""
        came, data, pos = self._came, self._data, self._pos
        parts = came[:]
        left = len(data) - pos
        if parts and not parts[-1]:
            came.clear()
            self.broken(HungUp())
            return False
        if not parts or left + sum(map(len, parts)) < self._need:
            return not parts
        whole = parts[0] if len(parts) == 1 and not left else b"".join((data[pos:], *parts))
        taken = slice(len(parts))
        # At once: it is one.
        if came and came[0] is parts[0] and self._data is data and self._pos == pos:
            del came[taken]
            self._data = whole
            self._pos = 0
        return True

    def _leave(self, data: bytes, pos: int, need: int) -> None:
        """Keep the beginning of a frame until ``need`` bytes of it are here."""
        rest = data[pos:]
        most = _MOST if need <= RECV_SIZE else (min(need - len(rest), LARGE_READ),)
        # At once: what is filed is forgotten.
        if self._pos == pos and self._data is data:
            self._data = rest
            self._pos = 0
            self._need = need
            self._most = most

    def _file_task(self, data: bytes, pos: int, stop: int, flags: int, delivery: int) -> None:
        """hot: queue a TASK, or drop it while a YIELDED is due."""
        if stop - pos < 52:
            raise FrameError("task is cut off")
        _, _, _, _, _, id, target, nargs, nvals, nmethod, returns = wire.TASK_HEAD.unpack_from(data, pos)
        at = pos + 52
        tail = at + nmethod + nargs
        if nvals or (tail < stop and (stop - tail != wire.DEADLINE_TAIL.size or not data.startswith(_DEADLINE, tail))):
            decoded = wire.decode_task(data, pos + 16, stop)
            trace, span = decoded.tail.get(wire.TAG_TRACE, b""), decoded.tail.get(wire.TAG_SPAN, b"")
            if trace or span:
                flags = wire.TracedFlags(flags, trace.decode(errors="replace"), span)
            if wire.TAG_WINDOW in decoded.tail:
                returns = wire.WindowedReturns(returns)
                returns.window = decoded.tail[wire.TAG_WINDOW]
            method = decoded.method
            if group := decoded.tail.get(wire.TAG_GROUP):
                method = wire.GroupedMethod(method)
                method.group = group[1:].decode()
            task: tuple[Any, ...] = (delivery, id, target, method, decoded.args, decoded.values, returns, flags)
        elif nmethod + nargs > stop - at or nmethod > wire.MAX_METHOD or returns > wire.MAX_RETURNS:
            raise FrameError("method and arguments do not fit into the task")
        else:
            args = at + nmethod
            task = (delivery, id, target, data[at:args], data[args : args + nargs], (), returns, flags)
        tasks = self.tasks
        # At once: the task is ours to run, or to be delivered again.
        if self._pos == pos and self._data is data:
            self._pos = stop
            if self.yields_asked == self.yields_done:
                self.last_task = delivery
                tasks.append(task)

    def _forget_read(self) -> None:
        self._came.clear()
        self._data, self._pos, self._need, self._most = b"", 0, 16, _MOST
