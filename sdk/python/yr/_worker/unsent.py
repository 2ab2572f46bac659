"""Keeps a crash from losing the results of earlier calls, without a system call for each of them.

Small results are copied to the progress page, which the daemon reads when the worker's connection ends.
"""

from __future__ import annotations

import time

from yr._core.protocol import wire
from yr._core.transport.session import Session

# Positions on the page; see pkg/wire/PROTOCOL.md.
_DAEMON_READS, _END_WORD, _START, _LIMIT = 32, 3, 64, 4096
_KIND, _VALUES = slice(4, 6), slice(36, 44)  # of a frame: its type and flags, and the number and kind of its values
_PLAIN = wire.result(bytes(20), [(b"", ())])  # one inline value without references
_PLAIN_KIND, _PLAIN_VALUES = _PLAIN[_KIND], _PLAIN[_VALUES]
_WRITER_SECONDS = 0.00005  # a pause in which another thread can finish its write


class UnsentResults:
    """The copies on one page. Only the thread that runs the calls uses this."""

    def __init__(self, session: Session, page: memoryview) -> None:
        self._session = session
        self._words, self._bytes = page, page.cast("B")
        self._end = _START
        self._last = b""  # the latest copy; every frame before it was sent or copied

    def protect(self) -> None:
        """hot: return when a crash can no longer lose a queued frame."""
        session = self._session
        session.gather()
        queued = session.out[-2:]
        # A result must not overtake another frame, such as a call that its method has made.
        only_one_is_new = queued[0] is self._last if len(queued) == 2 else queued and not session.writing
        if only_one_is_new and self._bytes[_DAEMON_READS]:
            frame = queued[-1]
            end = self._end + len(frame)
            if end <= _LIMIT and frame[_VALUES] == _PLAIN_VALUES and frame[_KIND] == _PLAIN_KIND:
                self._bytes[self._end : end] = frame
                self._words[_END_WORD] = self._end = end
                self._last = frame
                return
        if queued or session.writing:
            self.send()

    def send(self) -> None:
        """Write all queued frames to the socket, and empty the page."""
        session = self._session
        session.flush()
        while (session.out or session.writing) and not (session.resuming or session.closed):
            time.sleep(_WRITER_SECONDS)
            session.flush()
        self._words[_END_WORD] = self._end = _START
