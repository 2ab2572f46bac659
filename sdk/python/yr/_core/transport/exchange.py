"""A question and its answer in the thread that asks: no other thread takes part, and two system calls are made.

It is what :meth:`Session.flush` and :meth:`Session.receive` do, without what a lone question does not need.
"""

from __future__ import annotations

import threading
from time import monotonic

from yr._base.origin import ours
from yr._base.switching import SWITCHES_ANYWHERE
from yr._core.protocol import keyframes, wire
from yr._core.transport.session import AT_ONCE, READ, WITHIN_TICK, WRITE, Session

_MOST = (8 << 10,)  # bytes read at once: most answers, and what the kernel copies without a larger buffer

_unpack = wire.HEADER.unpack_from
_unpack_values = keyframes.ONE_VALUE.unpack_from
_ONE_VALUE = 16 + keyframes.ONE_VALUE.size


def exchange(session: Session, frame: bytes, corr: int) -> bytes | None:
    """hot: send question ``corr`` and return the frame that answers it.

    ``None``: the answer is or will be filed, because another thread reads, or something else came first.
    """
    turns, me, came, line, sent = session._turns, threading.get_ident(), session._came, session._line, session._sent
    busy = session.out or sent or came or session._data or session.dropped or session._down or not session.tells
    size, mine = len(frame), False
    try:
        # At once: the socket is ours, both ways.
        if not busy and not turns and not line and not SWITCHES_ANYWHERE:
            mine = True
            turns[READ] = me
            turns[WRITE] = me
            line.append(frame)

        if not mine:
            session.out.append(frame)
            session.flush()
            return None
        session._last_send = monotonic()
        try:
            sent += map(session._sock.send, line, AT_ONCE)  # type: ignore[union-attr]
        except OSError as e:
            if not ours(e):
                raise  # else the same happens to _write
        # At once: it has left.
        if sent and line and line[0] is frame and sent[0] == size:
            del sent[0]
            del line[0]

        if line:
            session._write()
        # At once: others may write.
        if WRITE in turns and turns[WRITE] == me:
            del turns[WRITE]

        if session.out:
            session.flush()
        session._reads += 1
        session.spinner.spin(session._sock)
        try:
            came += map(session._sock.recv, _MOST, WITHIN_TICK)  # type: ignore[union-attr]
        except OSError as e:
            if not ours(e):
                raise
            if not isinstance(e, BlockingIOError):
                session.broken(e)
            return None
        data = came[0] if came else b""
        end = _answer(data, corr)
        behind = data[end:]  # mostly FREED: a value made room for this one
        # At once: the answer is ours alone.
        if end and came and came[0] is data and not session._data:
            if behind:
                came[0] = behind
            else:
                del came[0]
        else:
            end = 0

        if came:
            session.file()
        return data if end else None
    finally:
        # At once: both turns end.
        if mine:
            if WRITE in turns and turns[WRITE] == me:
                del turns[WRITE]
            if READ in turns and turns[READ] == me:
                del turns[READ]

        if session._sleepers:
            session._wake_one()


def _answer(data: bytes, corr: int) -> int:
    """Return where the answer to ``corr`` ends, 0 if it is another frame.

    Values that lie in shared memory are filed: we refer to them, and that must be counted.
    """
    size = len(data)
    if size < 16:
        return 0
    length, kind, more, _, got = _unpack(data)
    if got != corr or kind < wire.KEY_SET or more or length + 16 > size:
        return 0
    if kind == wire.KEY_VALUES and length + 16 >= _ONE_VALUE:
        _, ntext, n, _, value, _, _, _ = _unpack_values(data, 16)
        if ntext or value != wire.INLINE or (n != 1 and not keyframes.alike(data, 16, length + 16)):
            return 0
    return int(length) + 16
