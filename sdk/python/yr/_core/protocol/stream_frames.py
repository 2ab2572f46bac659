"""The frames of streams, byte for byte as pkg/wire/PROTOCOL.md lays them out.

Pure, like :mod:`wire`. Elements travel in blocks: all sizes first, then all bytes, so that Python packs and
splits hundreds of them with a few calls.
"""

from __future__ import annotations

from array import array
from itertools import accumulate
from struct import Struct
from typing import Any, NamedTuple

from yr._core.protocol import wire
from yr._core.protocol.wire import FrameError, Place

OPEN, DONE, SEND, GRANT, WAIT, RECEIVE, ELEMENTS, ACK, CLOSE, ASK, LOST = range(80, 91)

PLACED = 1  # flag of SEND
LEFT = 1  # flag of CLOSE: nobody asked for it
PRODUCER, CONSUMER = 0, 1
CLEAN_UP, ENCRYPT, DURABLE, RESUMED = 1, 2, 4, 8
REPLICATED = PERSISTENT = 128  # added to a producer's mode, and to a subscription's type
WAIT_ROOM, WAIT_TAKEN = 1, 2
DELETE, PRODUCERS, CONSUMERS, UNSUBSCRIBE = 1, 2, 3, 4

OPEN_FIELDS = Struct("<IBBBxIxxxxQQQQHH")
DONE_FIELDS = Struct("<iQ")
SEND_HEAD = Struct("<IBBHQIII")  # header, number, and a block's count and bytes
NUMBER = Struct("<I")
ONE = Struct("<IQ")
TWO = Struct("<IQQ")
THREE = Struct("<IQQQ")
WAIT_FIELDS = Struct("<IBxxxIQ")
RECEIVE_FIELDS = Struct("<IIII")
ELEMENTS_HEAD = Struct("<QQI")
RANGE_FIELDS = Struct("<IIQQIBxxx")
ASK_FIELDS = Struct("<BxH")
LOST_FIELDS = Struct("<Ii")
BLOCK_HEAD = Struct("<II")


class Range(NamedTuple):
    """Consecutive elements in one piece of shared memory; ``single``: the place is the element."""

    place: Place
    count: int
    single: bool


def open_frame(
    number: int,
    side: int,
    flags: int,
    kind: int,
    stream: bytes,
    name: bytes = b"",
    *,
    retain: int = 0,
    page: int = 0,
    most: int = 0,
    reserve: int = 0,
    position: int = 0,
    corr: int = 0,
) -> bytes:
    """Open producer or consumer ``number``."""
    return wire.frame(
        OPEN,
        OPEN_FIELDS.pack(number, side, flags, kind, retain, page, most, reserve, position, len(stream), len(name))
        + stream
        + name,
        corr,
    )


def send(number: int, position: int, elements: list) -> bytes:
    """hot: a block of elements, each ``bytes`` and none of them empty."""
    sizes = array("I", map(len, elements))
    count, total = len(sizes), sum(sizes)
    head = SEND_HEAD.pack(12 + 4 * count + total, SEND, 0, 0, position, number, count, total)
    return b"".join((head, sizes.tobytes(), *elements))


def send_placed(number: int, position: int, place: Place) -> bytes:
    """One element that lies in a slab of this session."""
    return wire.frame(SEND, NUMBER.pack(number) + wire.PLACE_FIELDS.pack(*place), position, PLACED)


def split(data: bytes, count: int, at: int = 0) -> list:
    """hot: the elements of a block whose sizes begin at ``at``."""
    sizes = array("I", data[at : at + 4 * count])
    at += 4 * count
    size = sizes[0]
    if count > 8 and sizes.count(size) == count:
        return [x for (x,) in Struct(f"{size}s").iter_unpack(data[at : at + size * count])]
    ends = list(accumulate(sizes, initial=at))
    return [data[a:b] for a, b in zip(ends, ends[1:])]


def elements_frame(first: int, last: int, ranges: list, corr: int = 0) -> bytes:
    """Encode the answer to RECEIVE; only tests and vectors do."""
    packed = b"".join(RANGE_FIELDS.pack(*r.place, r.count, r.single) for r in ranges)
    return wire.frame(ELEMENTS, ELEMENTS_HEAD.pack(first, last, len(ranges)) + packed, corr)


def decode_elements(body: Any) -> tuple:
    """Return ``(first id, newest id of the stream, ranges)``."""
    if len(body) < ELEMENTS_HEAD.size:
        raise FrameError("STREAM_ELEMENTS is cut off")
    first, last, n = ELEMENTS_HEAD.unpack_from(body)
    packed = body[ELEMENTS_HEAD.size : ELEMENTS_HEAD.size + n * RANGE_FIELDS.size]
    if len(packed) != n * RANGE_FIELDS.size:
        raise FrameError(f"a list of {n} ranges is cut off")
    ranges = []
    for segment, generation, offset, length, count, single in RANGE_FIELDS.iter_unpack(packed):
        ranges.append(Range(Place(segment, generation, offset, length), count, bool(single & 1)))
    return first, last, ranges


def decode_grant(buf: bytes, pos: int, end: int) -> tuple:
    """Return ``(number, taken, limit, dropped)``; the last one is left out as long as it is 0."""
    if end - pos >= THREE.size:
        return THREE.unpack_from(buf, pos)
    return (*wire.decode_fields(TWO, buf, pos, end), 0)


def ask(what: int, stream: bytes, corr: int = 0) -> bytes:
    """Ask about a stream by its name."""
    return wire.frame(ASK, ASK_FIELDS.pack(what, len(stream)) + stream, corr)
