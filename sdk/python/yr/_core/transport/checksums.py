"""A TCP connection whose bytes travel in blocks with checksums. ``pkg/wire/PROTOCOL.md`` has the layout."""

from __future__ import annotations

import errno
import socket
import zlib
from collections import deque
from struct import Struct
from typing import Any

from yr._base.origin import ours
from yr._base.system import NOWAIT

MAX_BLOCK = 256 << 10
_HEADER = Struct("<III")  # the length, its complement, and the CRC-32 of all bytes so far
_ALL_BITS = 0xFFFFFFFF


class Mismatch(ConnectionResetError):
    """Damaged bytes have arrived, so the connection cannot be used any more."""

    def __init__(self) -> None:
        super().__init__(errno.EBADMSG, "bytes from the node do not match their checksum; check the network")


class Checked:
    """Like ``remote.Plain``, but returns only verified bytes. One thread may read while another writes."""

    certificate = b""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self._sent_sum = self._received_sum = 0
        self._unsent = memoryview(b"")  # the rest of the last block
        self._pending = b""  # received but not verified; begins with a header
        self._verified: deque[memoryview] = deque()

    def send(self, data: Any, flags: int = 0) -> int:
        """Write some of ``data``; raises ``BlockingIOError`` when that would wait."""
        if self._unsent and not self._flush(flags):
            raise BlockingIOError(errno.EAGAIN, "the connection is full")
        payload = memoryview(data)[:MAX_BLOCK]
        self._sent_sum = zlib.crc32(payload, self._sent_sum)
        self._unsent = memoryview(_HEADER.pack(len(payload), len(payload) ^ _ALL_BITS, self._sent_sum) + payload)
        self._flush(flags)
        return len(payload)

    def unsent(self) -> bool:
        """Try again to write the last block, and return whether a part of it is left."""
        return not self._flush(NOWAIT)

    def _flush(self, flags: int) -> bool:
        try:
            while self._unsent:
                self._unsent = self._unsent[self.sock.send(self._unsent, flags) :]
        except BlockingIOError as e:
            if not ours(e):
                raise
        return not self._unsent

    def recv(self, n: int, flags: int = 0) -> bytes:
        """Read at most ``n`` bytes."""
        while not self._verified:
            data = self.sock.recv(self._missing(), flags)
            if not data:
                return b""
            self._pending += data
            self._verify()
        block = self._verified.popleft()
        if len(block) > n:
            self._verified.appendleft(block[n:])
        return bytes(block[:n])

    def recv_into(self, view: memoryview, flags: int = 0) -> int:
        """Read into ``view``."""
        data = self.recv(len(view), flags)
        view[: len(data)] = data
        return len(data)

    def holds(self) -> bool:
        """Whether there are received bytes that a poll of the socket does not report."""
        return bool(self._verified)

    def _missing(self) -> int:
        """Return how much to read. A large buffer for each small read would cost more than the read."""
        small = 32 << 10
        if len(self._pending) < _HEADER.size:
            return small
        length: int = _HEADER.unpack_from(self._pending)[0]
        return max(small, _HEADER.size + min(length, MAX_BLOCK) - len(self._pending))

    def _verify(self) -> None:
        """Move the complete blocks to ``_verified``. A damaged block stays pending, so nothing after it is read."""
        rest, crc, blocks = memoryview(self._pending), self._received_sum, []
        while len(rest) >= _HEADER.size:
            length, complement, expected = _HEADER.unpack_from(rest)
            if length ^ _ALL_BITS != complement or length > MAX_BLOCK:
                raise Mismatch
            end = _HEADER.size + length
            if len(rest) < end:
                break
            blocks.append(rest[_HEADER.size : end])
            crc = zlib.crc32(blocks[-1], crc)
            if crc != expected:
                raise Mismatch
            rest = rest[end:]
        if blocks:
            self._pending, self._received_sum = bytes(rest), crc
            self._verified += filter(len, blocks)
