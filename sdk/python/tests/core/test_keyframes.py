"""The frames of keys against testdata/wire/keys.json, and against bytes from outside."""

from __future__ import annotations

import json
import random

import pytest
import vectors
from yr._core.protocol import control, keyframes, wire
from yr._core.protocol.keyframes import Write
from yr._core.protocol.wire import Failure, FrameError, Place

ROWS = json.loads((vectors.FILES / "keys.json").read_text())
NOBODY = bytes(20)


def of_kind(*kinds):
    return pytest.mark.parametrize("row", [r for r in ROWS if r["type"] in kinds], ids=lambda r: r["name"])


def value_of(said):
    if said["kind"] == "inline":
        return bytes.fromhex(said["bytes"])
    if said["kind"] == "error":
        return Failure(said["code"], False, said["text"].encode())
    return Place(said["segment"], said["generation"], said["offset"], said["length"])


@of_kind(wire.KEY_SET)
def test_a_write_is_encoded_as_everybody_encodes_it(row):
    said = row["fields"]
    writes = [
        Write(w["key"].encode(), value_of(w["value"]), [k.encode() for k in w.get("nested", ())])
        for w in said["writes"]
    ]
    options = [said[k] for k in ("ttl", "timeout", "mode", "existence", "consistency", "flags")]
    assert keyframes.key_set(row["corr"], writes, *options).hex() == row["hex"]


@of_kind(wire.KEY_GET)
def test_a_read_is_encoded_as_everybody_encodes_it(row):
    keys = row["fields"]["keys"]
    parts = [(k["offset"], k["size"]) for k in keys] if row["flags"] else None
    frame = keyframes.key_get(row["corr"], [k["key"].encode() for k in keys], row["fields"]["timeout"], parts)
    assert frame.hex() == row["hex"]


@of_kind(wire.KEY_NAMES)
def test_a_question_about_names_is_encoded_as_everybody_encodes_it(row):
    said = row["fields"]
    frame = keyframes.key_names(row["corr"], said["what"], [k.encode() for k in said["keys"]], said["argument"])
    assert frame.hex() == row["hex"]


@of_kind(wire.KEY_VALUES)
def test_values_are_read_as_everybody_reads_them(row):
    frame, said = bytes.fromhex(row["hex"]), row["fields"]
    answer = keyframes.decode_values(frame, 16, len(frame))
    assert (answer.code, answer.text) == (said["code"], said["text"])
    assert [value for _, value in answer.items] == [value_of(v) for v in said["values"]]
    assert [id or NOBODY for id, _ in answer.items] == [v.get("id", "").encode() or NOBODY for v in said["values"]]


@of_kind(wire.KEY_DONE)
def test_outcomes_are_read_as_everybody_reads_them(row):
    frame, said = bytes.fromhex(row["hex"]), row["fields"]
    answer = keyframes.decode_done(frame, 16, len(frame))
    assert (answer.code, answer.text) == (said["code"], said["text"])
    assert [item._asdict() for item in answer.items] == said["outcomes"]


@of_kind(wire.KEY_ASK, wire.KEY_ANSWER)
def test_rare_questions_survive_the_trip(row):
    table = control.KEY_ASK if row["type"] == wire.KEY_ASK else control.KEY_ANSWER
    body = bytes.fromhex(row["hex"])[16:]
    said = {name: value for name, value in control.decode(table, body).items() if value not in (None, [], b"")}
    assert control.encode(table, said) == body


@pytest.mark.parametrize("decode", [keyframes.decode_values, keyframes.decode_done])
def test_no_bytes_from_outside_do_more_than_raise_frame_error(decode):
    bodies = [bytes.fromhex(r["hex"])[16:] for r in ROWS if r["type"] in (wire.KEY_VALUES, wire.KEY_DONE)]
    dice = random.Random(4)
    for _ in range(20_000):
        body = bytearray(dice.choice(bodies))
        for _ in range(dice.randrange(1, 4)):
            body[dice.randrange(len(body))] = dice.randrange(256)
        body = bytes(body[: dice.randrange(len(body) + 1)])
        try:
            decode(body, 0, len(body))
        except FrameError:
            pass


@pytest.mark.parametrize(("timeout", "sent"), [(0, 0), (11_000, 11_000), (70_000, 65_535)])
def test_key_names_carries_its_timeout(timeout, sent):
    body = keyframes.key_names(1, keyframes.DELETE, [b"k"], 0, timeout)[16:]
    assert body[:4] == bytes([keyframes.DELETE, 0]) + sent.to_bytes(2, "little")


def test_a_batch_of_small_values_is_encoded_like_any_other():
    keys, values = [b"a", b"longer"], [b"x" * 4096, b"y"]
    frame = keyframes.key_set_small(7, keys, values, keyframes.size_of_writes(keys, values), 1, 2, 3, 0, 1)
    assert frame == keyframes.key_set(7, list(map(Write, keys, values)), 1, 2, 3, 0, 1, 0)


@pytest.mark.parametrize(
    ("values", "are_alike"),
    [
        ([b"a" * 24, b"b" * 24, b"c" * 24], True),
        ([b"a" * 24, b"b" * 23, b"c" * 25], False),
        ([b"a" * 24, Place(1, 2, 3, 4), b"c" * 24], False),
    ],
)
def test_values_are_unpacked_together_only_if_all_are_bytes_of_one_length(values, are_alike):
    rows = b"".join(NOBODY + wire.encode_value(value) for value in values)
    body = keyframes.ANSWER.pack(0, 0) + keyframes.COUNT.pack(len(values)) + rows
    answer = keyframes.decode_values(body, 0, len(body))
    assert ([value for _, value in answer.items], answer.plain) == (values, are_alike)
