"""A stream of bytes to a node on another machine, that outlives the connections which carry it.

The other half is ``agent/line``, and ``pkg/wire/PROTOCOL.md`` has the layout. Both ends count what they took, keep what
the other may not have, and send that again over the next connection. :class:`Line` is used like a socket.
"""

from __future__ import annotations

import errno
import select
from collections import deque
from struct import Struct
from typing import Any

from yr._base.origin import ours
from yr._base.system import NOWAIT
from yr._core.protocol.wire import FrameError
from yr._core.transport.checksums import Checked
from yr._core.transport.connection import HungUp
from yr._core.transport.remote import CONNECT_SECONDS, Plain, Remote, Secure

MAGIC = b"YRL1"
NEW = bytes(16)
FAREWELL = 0xFFFFFFFF
TELL_EVERY = 256 << 10  # bytes after which the node, which keeps them, is told that they came
JOIN_MAX = 32 << 10  # longer data is not copied to stand behind its header

HEAD = Struct("<IQ")  # bytes that follow, bytes taken from the other end
OPENING = Struct("<16sQ")


class Torn(ConnectionResetError):
    """Nobody knows what the connection had of the last step."""

    def __init__(self) -> None:
        super().__init__(errno.ECONNRESET, "the line goes on with another connection")


class Line:
    """One thread may read while another writes.

    User code may come in between (see ``DESIGN.md``), and leave by an exception or ask for something itself. Whoever
    then finds a step begun and not ended cannot know what the connection had of it: the line goes on with another one.
    """

    def __init__(self, remote: Remote) -> None:
        self.remote = remote
        self.taken = 0  # bytes that came
        self._told = 0  # what the node knows of that
        self._id = NEW
        self._carrier: Plain | Secure | Checked = remote.connect()
        self._reads = self._writes = False  # somebody is in the midst of it
        self._queue: deque = deque()  # what is to be written
        self._kept: deque = deque()  # (where it begins in the stream, bytes) that the node may not have
        self._end = 0  # bytes of the stream that were given to us
        self._last: Any = None  # what send is to be called with again
        self._cut = b""  # the beginning of a header
        self._left = 0  # bytes of the present record
        self._options: list = []  # of the socket, for the next one
        if not self._begin(self._carrier):
            raise FrameError("the node gave no line")

    def carry(self, carrier: Plain | Secure | Checked) -> bool:
        """Go on over another connection; false if the node does not know the line any more."""
        if not self._begin(carrier):
            return False
        self._carrier.sock.close()
        self._carrier, self._cut, self._left = carrier, b"", 0
        self._reads = self._writes = False
        carrier.sock.settimeout(None)
        for option in self._options:
            carrier.sock.setsockopt(*option)
        self._queue.clear()
        for at, data in self._kept:
            self._enqueue(data if at >= self._has else memoryview(data)[self._has - at :])
        return True

    def _begin(self, carrier: Plain | Secure | Checked) -> bool:
        sock = carrier.sock
        sock.settimeout(CONNECT_SECONDS)
        carrier.send(MAGIC + OPENING.pack(self._id, self.taken))
        answer = b""
        while len(answer) < OPENING.size:
            part = carrier.recv(OPENING.size - len(answer))
            if not part:
                sock.close()
                raise HungUp
            answer += part
        id, self._has = OPENING.unpack(answer)
        if id == NEW:
            sock.close()
            return False
        self._id = id
        self._confirm(self._has)
        return True

    # ---- like a socket

    def send(self, data: Any, flags: int = 0) -> int:
        """Take all of ``data`` and write it; return its length.

        Raises ``BlockingIOError`` when that would wait: call again with the same object to go on. What was taken
        is never lost, also when the connection breaks.
        """
        n = len(data)
        if self._writes:
            raise Torn
        if data is not self._last:
            entry, end = (self._end, data), self._end + n
            # At once: it is a part of the stream.
            self._writes = True
            self._last = data
            self._end = end
            self._kept.append(entry)

            self._enqueue(data)
            self._writes = False
        if not self._push(flags):
            raise BlockingIOError(errno.EAGAIN, "the connection is full")
        # At once: it was sent, and the same object may be sent another time.
        self._last = None
        return n

    def _enqueue(self, data: Any) -> None:
        head = HEAD.pack(len(data), self.taken)
        self._told = self.taken
        if len(data) <= JOIN_MAX:
            self._queue.append(head + data)
        else:
            self._queue += (head, data)

    def _push(self, flags: int) -> bool:
        """Write what is queued; false when the rest would have to wait."""
        if self._writes:
            raise Torn
        self._writes = True
        queue, carrier = self._queue, self._carrier
        try:
            while queue:
                data = queue[0]
                n = carrier.send(data, flags)
                rest = None if n == len(data) else memoryview(data)[n:]
                # At once: it has left the queue.
                if self._carrier is not carrier:
                    return False
                if rest is None:
                    del queue[0]
                else:
                    queue[0] = rest

            written = not carrier.unsent()
        except BlockingIOError as e:
            if not ours(e):
                raise
            written = False
        # At once: the step has ended, unless another connection took its place.
        if self._carrier is not carrier:
            return False
        self._writes = False
        return written

    def owes(self) -> bool:
        """Whether much came of which the node does not know it."""
        return self.taken - self._told >= TELL_EVERY

    def tell(self) -> None:
        """Say how much came, and write what is queued as far as it goes. For the thread that may write."""
        self._enqueue(b"")
        self._push(NOWAIT)

    def sendall(self, data: bytes) -> None:
        """Write everything, waiting as long as a connection may take."""
        poller = select.poll()
        poller.register(self.fileno(), select.POLLOUT)
        while True:
            try:
                self.send(data, NOWAIT)
                return
            except BlockingIOError:
                if not poller.poll(CONNECT_SECONDS * 1000):
                    raise TimeoutError(errno.ETIMEDOUT, "the node does not read") from None

    def recv(self, n: int, flags: int = 0) -> bytes:
        """Return what came, at most ``n`` bytes."""
        if self._reads:
            raise Torn
        self._reads = True
        carrier = self._carrier
        try:
            if not self._left:
                self._next(carrier, flags)
            data = carrier.recv(min(n, self._left), flags)
            if not data:
                raise HungUp
        except OSError as e:
            if ours(e) and self._carrier is carrier:
                self._reads = False
            raise
        left, taken = self._left - len(data), self.taken + len(data)
        # At once: it came, and whoever asked has it.
        if self._carrier is carrier:
            self._reads = False
            self._left = left
            self.taken = taken
            return data

        raise Torn

    def _next(self, carrier: Plain | Secure | Checked, flags: int) -> None:
        """Read headers until one announces bytes."""
        while not self._left:
            part = carrier.recv(HEAD.size - len(self._cut), flags)
            if not part:
                raise HungUp
            self._cut += part
            if len(self._cut) == HEAD.size:
                self._left, has = HEAD.unpack(self._cut)
                self._cut = b""
                self._confirm(has)

    def _confirm(self, has: int) -> None:
        """Forget what the node has."""
        kept = self._kept
        while kept and kept[0][0] + len(kept[0][1]) <= has:
            kept.popleft()

    def holds(self) -> bool:
        """Whether something came that no poll tells of."""
        return self._carrier.holds()

    def fileno(self) -> int:
        """The descriptor to poll."""
        return self._carrier.sock.fileno()

    def settimeout(self, seconds: float | None) -> None:
        """See ``socket.settimeout``."""
        self._carrier.sock.settimeout(seconds)

    def setsockopt(self, *option: Any) -> None:
        """See ``socket.setsockopt``."""
        self._options.append(option)
        self._carrier.sock.setsockopt(*option)

    def farewell(self) -> None:
        """Say that the line ends here: nobody will come back to it. For the thread that may write."""
        self._queue.append(HEAD.pack(FAREWELL, self.taken))
        self._push(NOWAIT)

    def shutdown(self, how: int) -> None:
        """See ``socket.shutdown``."""
        self._carrier.sock.shutdown(how)

    def close(self) -> None:
        """Close the connection."""
        self._carrier.sock.close()

    def detach(self) -> int:
        """See ``socket.detach``."""
        return self._carrier.sock.detach()
