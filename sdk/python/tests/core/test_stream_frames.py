"""The frames of streams: this codec against the layout of pkg/wire/PROTOCOL.md, and against the vectors that Go reads.

``python sdk/python/tests/core/test_stream_frames.py`` writes testdata/wire/streams.json.
"""

from __future__ import annotations

import json

import pytest
import vectors
from yr._core.protocol import stream_frames as frames, wire
from yr._core.protocol.wire import FrameError, Place

FILE = vectors.FILES / "streams.json"
PLACE = Place(3, 9, 64, 100_000_000)


def rows() -> list:
    """Return the vectors: a name, and a frame."""
    sizes = {"page": 1 << 20, "most": 1 << 30, "reserve": 0, "retain": 2}
    named = [
        ("open a producer", frames.open_frame(1, 0, frames.CLEAN_UP | frames.DURABLE, 0, b"jobs", **sizes, corr=5)),
        ("open a consumer", frames.open_frame(2, 1, 0, 0, b"jobs", b"w0", corr=6)),
        ("open a consumer again", frames.open_frame(2, 1, frames.RESUMED, 0, b"jobs", b"w0", position=41, corr=6)),
        ("done", wire.frame(frames.DONE, frames.DONE_FIELDS.pack(0, 41), 6)),
        ("done with an error", wire.frame(frames.DONE, frames.DONE_FIELDS.pack(423009, 0) + "zu é".encode(), 7)),
        ("send one element", frames.send(1, 0, [b"first"])),
        ("send elements", frames.send(1, 9, [b"a", b"bcd", b"\0"])),
        ("send a place", frames.send_placed(1, 21, PLACE)),
        ("grant", wire.frame(frames.GRANT, frames.TWO.pack(1, 21, 1 << 20))),
        ("wait for room", wire.frame(frames.WAIT, frames.WAIT_FIELDS.pack(1, frames.WAIT_ROOM, 100, 1 << 40), 8)),
        ("wait until taken", wire.frame(frames.WAIT, frames.WAIT_FIELDS.pack(1, frames.WAIT_TAKEN, 0, 21), 9)),
        ("receive", wire.frame(frames.RECEIVE, frames.RECEIVE_FIELDS.pack(2, 1, 4096, 1000), 10)),
        ("elements", frames.elements_frame(42, 47, [frames.Range(PLACE, 5, False), frames.Range(PLACE, 1, True)], 10)),
        ("no elements", frames.elements_frame(0, 41, [], 11)),
        ("ack", wire.frame(frames.ACK, frames.ONE.pack(2, 47))),
        ("close", wire.frame(frames.CLOSE, frames.NUMBER.pack(2), 12)),
        ("delete", frames.ask(frames.DELETE, b"jobs", 13)),
        ("lost", wire.frame(frames.LOST, frames.LOST_FIELDS.pack(2, 423005) + b"node n was lost")),
    ]
    return [{"name": name, "type": frame[4], "hex": frame.hex()} for name, frame in named]


def test_the_vector_file_says_what_this_codec_says():
    assert json.loads(FILE.read_text()) == rows(), f"regenerate with python {__file__} if this is intended"


def test_a_block_is_what_a_person_reads_off_the_layout():
    by_hand = (
        "1d000000 52 00 0000 0900000000000000 01000000"  # 29 bytes, position 9, endpoint 1
        "03000000 05000000 01000000 03000000 01000000"  # 3 elements of 5 bytes: 1, 3 and 1
        "61 626364 00"
    )
    assert frames.send(1, 9, [b"a", b"bcd", b"\0"]).hex() == by_hand.replace(" ", "")


@pytest.mark.parametrize(
    "elements",
    [[b"x"], [b"a", b"bcd", b"\0"], [b"%03d" % k for k in range(100)], [b"y" * k for k in range(1, 50)]],
    ids=["one", "a few", "of one size", "of many sizes"],
)
def test_elements_come_out_of_a_block_as_they_went_in(elements):
    frame = frames.send(1, 0, elements)
    count, size = frames.BLOCK_HEAD.unpack_from(frame, 20)
    assert (count, size) == (len(elements), sum(map(len, elements)))
    assert frames.split(frame, count, 28) == elements


def test_an_answer_that_is_cut_off_is_refused():
    body = frames.elements_frame(1, 1, [frames.Range(PLACE, 1, False)])[16:]
    assert frames.decode_elements(body)[2] == [frames.Range(PLACE, 1, False)]
    for n in range(len(body)):
        with pytest.raises(FrameError):
            frames.decode_elements(body[:n])


if __name__ == "__main__":
    FILE.write_text(json.dumps(rows(), indent=1) + "\n")
