"""The frames of keys, as pkg/wire/PROTOCOL.md lays them out: pure, like :mod:`.wire`."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable
from struct import Struct
from typing import Any, Callable, NamedTuple

from yr._core.protocol.wire import (
    HEADER,
    ID_LEN,
    INLINE,
    KEY_GET,
    KEY_NAMES,
    KEY_SET,
    PLACE,
    PLACE_FIELDS,
    VALUE_HEAD,
    FrameError,
    Place,
    decode_value,
    encode_value,
)

DELETE, EXIST, EXPIRE, REFER, UNREFER, REFERENCES = 1, 2, 3, 4, 5, 6  # what KEY_NAMES asks
SEAL, NESTED, DISK, SECOND_HOLDER = 1, 2, 4, 8  # flags of KEY_SET
FLAG_PARTS = 1  # header flag of KEY_GET
FLAG_MORE = 1  # header flag of KEY_VALUES: the answer goes on in the next frame

SET_FIELDS = Struct("<IIBBBBI")
SET_HEAD = Struct("<IBBHQIIBBBBIH")  # header, fields and the length of the first key
GET_HEAD = Struct("<IBBHQIIH")
NAMES_FIELDS = Struct("<BxHII")
GET_FIELDS = Struct("<II")
ANSWER = Struct("<iH")  # code and length of its text
KEY_LEN = Struct("<H")
COUNT = Struct("<I")
PLACE_VALUE = Struct("<BBHIIIQQ")  # VALUE_HEAD and PLACE_FIELDS
ONE_VALUE = Struct("<iHI20sBBHI")  # a KEY_VALUES body without a text, as far as the bytes of its first value
PART = Struct("<QQ")
OUTCOME = Struct("<IiQ")
ALL_DONE = bytes(10)  # the body of a KEY_DONE that has nothing to tell
_FIRST_ROW = ANSWER.size + COUNT.size  # where the values of a KEY_VALUES body without a text begin
_ROW_HEAD = ID_LEN + VALUE_HEAD.size  # bytes before each value
_WRITE_HEAD = KEY_LEN.size + VALUE_HEAD.size  # bytes of a write besides its key and value


class Write(NamedTuple):
    """One key of a KEY_SET."""

    key: bytes
    value: Any  # bytes or a Place
    nested: list | None = None


class Outcome(NamedTuple):
    """What KEY_DONE says of one key."""

    index: int
    code: int
    number: int


class Answer(NamedTuple):
    """KEY_DONE and KEY_VALUES: ``code`` is 0 unless nothing succeeded; ``items`` are outcomes, or ``(id, value)``."""

    code: int
    text: str
    items: list
    plain: bool = False  # the items are bytes, every one


class _Heads(dict):
    """What stands before a name or a value of some length, packed once."""

    def __init__(self, pack: Callable[[int], bytes]) -> None:
        self._pack = pack

    def __missing__(self, size: int) -> bytes:
        head = self[size] = self._pack(size)
        return head

    def of(self, parts: Iterable) -> Iterable[bytes]:
        """Return the head of each part."""
        return map(self.__getitem__, map(len, parts))


_name_heads = _Heads(KEY_LEN.pack)
_value_heads = _Heads(functools.partial(VALUE_HEAD.pack, INLINE, 0, 0))


def name(key: bytes) -> bytes:
    """Return a key with its length in front."""
    return KEY_LEN.pack(len(key)) + key


def _names(keys: list) -> bytes:
    parts = [b""] * (2 * len(keys))
    parts[::2], parts[1::2] = _name_heads.of(keys), keys
    return b"".join(parts)


def key_set(
    corr: int, writes: list, ttl: int, timeout: int, mode: int, existence: int, consistency: int, flags: int
) -> bytes:
    """Return a KEY_SET frame: ``ttl`` in seconds, ``timeout`` in milliseconds, NESTED in ``flags`` if a write nests."""
    parts = [SET_FIELDS.pack(ttl, timeout, mode, existence, consistency, flags, len(writes))]
    for key, value, nested in writes:
        parts += (KEY_LEN.pack(len(key)), key, encode_value(value))
        if flags & NESTED:
            parts.append(COUNT.pack(len(nested or ())))
            parts += map(name, nested or ())
    body = b"".join(parts)
    return HEADER.pack(len(body), KEY_SET, 0, 0, corr) + body


def size_of_writes(keys: list, values: list) -> int:
    """Return how many bytes the writes of inline values take in a KEY_SET."""
    return sum(map(len, keys)) + sum(map(len, values)) + _WRITE_HEAD * len(keys)


def key_set_small(
    corr: int, keys: list, values: list, size: int, ttl: int, timeout: int, mode: int, existence: int, consistency: int
) -> bytes:
    """hot: return a KEY_SET frame for short bytes, which are copied once. ``size`` is their :func:`size_of_writes`."""
    parts = [b""] * (1 + 4 * len(keys))
    parts[1::4], parts[2::4] = _name_heads.of(keys), keys
    parts[3::4], parts[4::4] = _value_heads.of(values), values
    fields = SET_FIELDS.pack(ttl, timeout, mode, existence, consistency, 0, len(keys))
    parts[0] = HEADER.pack(len(fields) + size, KEY_SET, 0, 0, corr) + fields
    return b"".join(parts)


def key_get(corr: int, keys: list, timeout: int, ranges: list | None = None) -> bytes:
    """Return a KEY_GET frame; ``ranges`` are ``(offset, size)`` for each key, size 0 to the end."""
    if ranges is None:
        body = GET_FIELDS.pack(timeout, len(keys)) + _names(keys)
    else:
        parts = [name(key) + PART.pack(*part) for key, part in zip(keys, ranges)]
        body = b"".join((GET_FIELDS.pack(timeout, len(keys)), *parts))
    return HEADER.pack(len(body), KEY_GET, 0 if ranges is None else FLAG_PARTS, 0, corr) + body


def key_names(corr: int, what: int, keys: list, argument: int = 0, timeout: int = 0) -> bytes:
    """Return a KEY_NAMES frame. The daemon gives up after ``timeout`` milliseconds; 0 means its default."""
    body = NAMES_FIELDS.pack(what, min(timeout, 0xFFFF), argument, len(keys)) + _names(keys)
    return HEADER.pack(len(body), KEY_NAMES, 0, 0, corr) + body


def _answer_head(buf: bytes, pos: int, end: int) -> tuple:
    if end - pos < ANSWER.size:
        raise FrameError("answer about keys is cut off")
    code, ntext = ANSWER.unpack_from(buf, pos)
    pos += ANSWER.size
    if ntext + COUNT.size > end - pos:
        raise FrameError("text of an answer about keys is cut off")
    text = bytes(buf[pos : pos + ntext]).decode("utf-8", "replace")
    pos += ntext
    return code, text, COUNT.unpack_from(buf, pos)[0], pos + COUNT.size


def decode_done(buf: bytes, pos: int, end: int) -> Answer:
    """Read a KEY_DONE body."""
    code, text, n, pos = _answer_head(buf, pos, end)
    stop = pos + n * OUTCOME.size
    if stop > end:
        raise FrameError(f"outcomes of {n} keys do not fit into the frame")
    return Answer(code, text, [Outcome(*OUTCOME.unpack_from(buf, p)) for p in range(pos, stop, OUTCOME.size)])


class _Rows:
    """The layout of ``n`` inline values of one size, as most batches have them. One call reads them all."""

    def __init__(self, n: int, size: int) -> None:
        self.heads = Struct("<" + f"{ID_LEN}xQ{size}x" * n)
        self.expected = (int.from_bytes(VALUE_HEAD.pack(INLINE, 0, 0, size), "little"),) * n
        self.values = Struct("<" + f"{_ROW_HEAD}x{size}s" * n)


_rows = functools.lru_cache(maxsize=32)(_Rows)


def alike(buf: bytes, pos: int, end: int) -> Struct | None:
    """hot: return what unpacks the values of a successful KEY_VALUES body, if all are bytes of one length."""
    if end - pos < ONE_VALUE.size:
        return None
    code, ntext, n, _, kind, _, _, size = ONE_VALUE.unpack_from(buf, pos)
    if code or ntext or kind != INLINE or n * (_ROW_HEAD + size) != end - pos - _FIRST_ROW:
        return None
    rows = _rows(n, size)
    return rows.values if rows.heads.unpack_from(buf, pos + _FIRST_ROW) == rows.expected else None


def decode_values(buf: bytes, pos: int, end: int) -> Answer:
    """hot: read a KEY_VALUES body."""
    if end - pos >= ONE_VALUE.size:
        code, ntext, n, id, kind, _, ncontains, size = ONE_VALUE.unpack_from(buf, pos)
        if n == 1 and not code and not ntext and kind == INLINE and not ncontains:
            if ONE_VALUE.size + size > end - pos:
                raise FrameError("value of a key is cut off")
            pos += ONE_VALUE.size
            return Answer(0, "", [(b"", buf[pos : pos + size])], True)
        if n == 1 and not code and not ntext and kind == PLACE and end - pos == ONE_VALUE.size + PLACE_FIELDS.size:
            return Answer(0, "", [(id, Place(*PLACE_FIELDS.unpack_from(buf, pos + ONE_VALUE.size)))])
    if layout := alike(buf, pos, end):
        return Answer(0, "", list(zip(itertools.repeat(b""), layout.unpack_from(buf, pos + _FIRST_ROW))), True)
    code, text, n, pos = _answer_head(buf, pos, end)
    items = []
    for _ in range(n):
        at = pos + ID_LEN
        if end - at < 8:
            raise FrameError("value of a key is cut off")
        kind, _, ncontains, size = VALUE_HEAD.unpack_from(buf, at)
        if kind == INLINE and not ncontains:  # most of a batch
            pos = at + 8 + size
            if pos > end:
                raise FrameError("value of a key is cut off")
            items.append((b"", buf[at + 8 : pos]))
        else:
            value, _, stop = decode_value(buf, at, end)
            items.append((bytes(buf[pos:at]), value))
            pos = stop
    return Answer(code, text, items)
