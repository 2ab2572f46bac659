"""Bytes that outlive every process, daemon and node: what instances save, and checkpoints.

They are values of hidden keys, which no program can name or list, written through to the cluster's records.
A value has a head, which is replaced in one write. What does not fit there lies in pieces, written before the
head names them; a new value takes the other one of two places for pieces, so the old one is whole until then.
"""

from __future__ import annotations

import contextlib
import os
import time
import zlib
from collections.abc import Iterator
from struct import Struct
from typing import Any, Callable

from yr._core.protocol import keyframes
from yr._core.protocol.keyframes import Answer, Write
from yr._core.protocol.wire import Failure, Place
from yr._core.services.keys import NOT_FOUND, SLOWEST_RATE, TIMEOUT, WRITE_THROUGH, Keys

MAX_SIZE = 64 << 30  # bytes of a value: its pieces are nested in one key
PIECE = 256 << 10  # what one record takes
SMALL = 64 << 20  # a value up to this size has such pieces, which nodes of every version keep
LARGE_PIECE = 8 << 20  # of a larger one
HIDDEN = 0x80  # header flag: a question about keys of the SDK
UNFINISHED_TTL = 3600  # seconds after which pieces go whose writer ended before it wrote the head

_HEAD = Struct("<BBHIQI")  # version, place of the pieces, how many, CRC-32 of the value, its size, size of the note
_VERSION = 1
_INLINE = 255  # instead of a place: the value follows the note
_AGAIN = 5  # times that a value is read which changes meanwhile


class Unsaved(Exception):
    """A value could not be written or read: ``code`` and the text say why."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Durable(Keys):
    """The hidden keys of the tenant."""

    def _ask(
        self, corr: int, frame: bytes, timeout: int, take: Callable[[bytes, int, int], Any], resent: bytes = b""
    ) -> Any:
        return super()._ask(corr, _hidden(frame), timeout, take, resent and _hidden(resent))

    def _ask_all(
        self, frames: list, timeout: int, take: Callable[[bytes, int, int], Answer], reads: bool = False
    ) -> Answer:
        flagged = [(first, n, corr, _hidden(frame)) for first, n, corr, frame in frames]
        return super()._ask_all(flagged, timeout, take, reads)

    # ---- values

    def write(self, name: str, data: Any, *, note: bytes = b"", ttl: int = 0, timeout: float = 60) -> None:
        """Replace the value ``name`` as a whole, or leave it as it was.

        Args:
            name: letters, digits and ``-/_``.
            data: bytes-like, :data:`MAX_SIZE` at most.
            note: a few bytes that :meth:`notes` reads without the value.
            ttl: seconds until it ends; 0 is never.
            timeout: seconds that this may take, and one more for each 10 MB.

        Raises:
            Unsaved: it is too large, or the cluster did not take it in time.
        """
        data = memoryview(data).cast("B")
        if data.nbytes > MAX_SIZE:
            raise Unsaved(1001, f"it has {data.nbytes} bytes, the most is {MAX_SIZE}; keep large data in keys or files")
        end = time.monotonic() + timeout + data.nbytes / SLOWEST_RATE
        crc = zlib.crc32(data)
        old = self._head(name, end)
        if _HEAD.size + len(note) + data.nbytes <= PIECE:
            head = _HEAD.pack(_VERSION, _INLINE, 0, crc, data.nbytes, len(note))
            self._set(end, [Write(name.encode(), b"".join((head, note, data)))], ttl)
        else:
            place = 1 if old is not None and old[1] == 0 else 0
            token, count = self._write_pieces(end, f"{name}/{place}".encode(), data, ttl)
            head = _HEAD.pack(_VERSION, place, count, crc, data.nbytes, len(note))
            self._set(end, [Write(name.encode(), head + note + token)], ttl)
        if old is not None and old[1] != _INLINE:
            self._delete(end, [f"{name}/{old[1]}".encode()])

    def _write_pieces(self, end: float, holder: bytes, data: memoryview, ttl: int) -> tuple[bytes, int]:
        """Write ``data`` to keys that are nested in ``holder``; return the token in their names, and their number."""
        token = os.urandom(6).hex().encode()
        size = PIECE if data.nbytes <= SMALL else LARGE_PIECE
        count, step = -(-data.nbytes // size), max(1, _AT_ONCE // size)
        pieces = [b"%b/%b/%d" % (holder, token, k) for k in range(count)]
        self._delete(end, [holder])  # what a writer left there that ended too early
        self._set(end, [Write(holder, token, pieces)], UNFINISHED_TTL + data.nbytes // SLOWEST_RATE)
        try:
            for k in range(0, count, step):
                batch = range(k, min(k + step, count))
                self._set(end, [Write(pieces[i], bytes(data[i * size : (i + 1) * size])) for i in batch])
        except Unsaved:
            with contextlib.suppress(Unsaved):  # the disk may be full of them
                self._delete(end, [holder])
            raise
        self._set(end, [Write(holder, token)], ttl)
        return token, count

    def read(self, name: str, timeout: float = 60) -> bytes | bytearray | None:
        """Return the value ``name``, ``None`` if there is none.

        Raises:
            Unsaved: it exists and cannot be read in time.
        """
        end = time.monotonic() + timeout
        for _ in range(_AGAIN):
            head = self._head(name, end)
            if head is None:
                return None
            _, place, count, crc, size, nnote, rest = head
            if place == _INLINE:
                data: bytes | bytearray = bytes(rest[nnote:])
            else:
                token = bytes(rest[nnote:]).decode()
                pieces = [f"{name}/{place}/{token}/{k}".encode() for k in range(count)]
                data, step = bytearray(), max(1, _AT_ONCE * count // (size + 1))
                end += size / SLOWEST_RATE
                for k in range(0, count, step):  # so that the value need not fit into shared memory
                    for piece in self._get(end, pieces[k : k + step]):
                        data += piece or b""
            if len(data) == size and zlib.crc32(data) == crc:
                return data  # else it was replaced meanwhile
        raise Unsaved(NOT_FOUND, "parts of it are missing")

    def note(self, name: str, timeout: float = 60) -> bytes | None:
        """Return the note of a value, ``None`` if there is no such value."""
        head = self._head(name, time.monotonic() + timeout)
        return None if head is None else bytes(head[6][: head[5]])

    def delete(self, name: str, timeout: float = 60) -> bool:
        """Delete a value; return whether there was one."""
        end = time.monotonic() + timeout
        found = self._head(name, end) is not None
        self._delete(end, [name.encode(), f"{name}/0".encode(), f"{name}/1".encode()])
        return found

    def notes(self, prefix: str, timeout: float = 60) -> Iterator[tuple[str, bytes]]:
        """Yield name and note of each value whose name is ``prefix`` and a word without a slash."""
        end = time.monotonic() + timeout
        cursor, names = b"", set()
        while True:
            answer = self.ask({"list": {"prefix": prefix.encode(), "cursor": cursor}}, _left(end))
            if answer["status"] and answer["status"]["code"]:
                raise Unsaved(answer["status"]["code"], answer["status"]["message"])
            names.update(k["key"] for k in answer["keys"] if b"/" not in k["key"][len(prefix) :])
            cursor = answer["cursor"]
            if not cursor:
                break
        ordered = sorted(names)
        if not ordered:
            return
        for name, value in zip(ordered, self._get(end, ordered)):
            if value is not None:
                nnote = _HEAD.unpack_from(value)[5]
                yield name.decode(), bytes(value[_HEAD.size : _HEAD.size + nnote])

    # ---- keys

    def _head(self, name: str, end: float) -> tuple | None:
        [value] = self._get(end, [name.encode()])
        if value is None:
            return None
        return (*_HEAD.unpack_from(value), memoryview(value)[_HEAD.size :])

    def _get(self, end: float, names: list) -> list:
        answer = self.get_all(names, 0)
        while not answer.items:
            if answer.code != TIMEOUT:
                raise Unsaved(answer.code, answer.text)
            _left(end)
            answer = self.get_all(names, 0)
        values: list = []
        for id, value in answer.items:
            if type(value) is Place:
                value = self.view(id, value)
            elif isinstance(value, Failure):
                if value.code != NOT_FOUND:
                    raise Unsaved(value.code, bytes(value.payload).decode("utf-8", "replace"))
                value = None
            values.append(value)
        return values

    def _set(self, end: float, writes: list, ttl: int = 0) -> None:
        flags = keyframes.NESTED if any(write.nested for write in writes) else 0
        answer = self.set_all(writes, _left(end), mode=WRITE_THROUGH, ttl=ttl, flags=flags)
        if answer.code or answer.items:
            raise Unsaved(answer.code or answer.items[0].code, answer.text or "the cluster refused a part of it")

    def _delete(self, end: float, names: list) -> None:
        answer = self.names(keyframes.DELETE, names, _left(end))
        if answer.code:
            raise Unsaved(answer.code, answer.text)


_AT_ONCE = 4 << 20  # bytes of pieces that are written or read together; a large piece goes alone


def _hidden(frame: bytes) -> bytes:
    return b"%b%c%b" % (frame[:5], frame[5] | HIDDEN, frame[6:])


def _left(end: float) -> int:
    left = end - time.monotonic()
    if left <= 0:
        raise Unsaved(TIMEOUT, "the cluster did not answer in time")
    return max(1, int(left * 1000))
