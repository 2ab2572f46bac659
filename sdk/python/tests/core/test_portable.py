"""Values between languages: what every language can read, to the byte, and what is refused."""

from __future__ import annotations

import collections
import datetime
import enum
import json
import random

import pytest
import values
from yr import serialization as hooks
from yr._core.encoding import portable, serialization
from yr._core.encoding.serialization import decode, decode_args, encode_portable, encode_portable_args
from yr.fnruntime import write_to_cbuffer
from yr.object_ref import ObjectRef

VECTORS = json.loads(values.FILE.read_text())
A, B = ObjectRef(b"a" * 12 + b"00000001"), ObjectRef(b"a" * 12 + b"00000002")


def round_trip(value):
    return decode(values.encoded(value))


@pytest.mark.parametrize("vector", VECTORS, ids=lambda v: v["name"])
def test_vectors_are_read_as_they_say(vector):
    assert values.described(decode(bytes.fromhex(vector["hex"]))) == vector["value"]


def test_vectors_are_what_this_codec_writes():
    assert values.vectors() == VECTORS, "if the change is meant: python sdk/python/tests/core/values.py"


@pytest.mark.parametrize(
    "value, back",
    [
        ((1, (2,)), [1, [2]]),
        (collections.OrderedDict(a=1), {"a": 1}),
        ([bytearray(b"x"), memoryview(b"y")], [b"x", b"y"]),
        (enum.IntEnum("Colour", "RED").RED, 1),
        ({(1, 2): "a"}, {(1, 2): "a"}),  # C++ and Java have such keys
    ],
)
def test_what_other_languages_do_not_tell_apart_becomes_the_plain_type(value, back):
    assert round_trip(value) == back


@pytest.mark.parametrize(
    "value, text",
    [
        (1 << 64, "18446744073709551616 has more than 64 bits"),
        ([{1, 2}], "a set cannot be passed to another language"),
        ([object()], "a object cannot be passed"),
        (datetime.datetime(2026, 1, 1), "a datetime cannot be passed"),
    ],
)
def test_what_has_no_form_is_refused_where_it_is_passed(value, text):
    with pytest.raises(TypeError, match=text):
        encode_portable(value)


def test_values_that_never_end_are_refused():
    endless: list = []
    endless.append(endless)
    with pytest.raises(ValueError, match="recursion"):
        encode_portable(endless)


def test_references_in_arguments():
    """Those at the top are replaced by values, in their order; others stay references and are awaited."""
    packed, deps, contains = encode_portable_args((B, 1, A, [B]))
    assert (deps, contains) == ([B._id, A._id], [B._id, A._id])
    args, kwargs = decode_args(packed.to_bytes(), False, lambda ids: [f"value of {id[-1:].decode()}" for id in ids])
    assert (args, kwargs) == (("value of 2", 1, "value of 1", [B]), {})


def test_large_arguments_name_the_object_that_holds_them():
    packed, _, _ = encode_portable_args(("x" * 100_000,))
    data = serialization.name_blob(packed, b"i" * 20).to_bytes()
    assert serialization.blob_id(data) == b"i" * 20
    assert decode_args(data, True, lambda ids: []) == (("x" * 100_000,), {})


class Celsius:
    """Something that has no form of its own."""

    def __init__(self, degrees):
        self.degrees = degrees


def test_hooks_give_other_objects_a_form(monkeypatch):
    monkeypatch.setattr(portable, "pack_hooks", [])
    monkeypatch.setattr(portable, "unpack_hooks", [])
    hooks.register_pack_hook(lambda o: {"degrees": o.degrees} if isinstance(o, Celsius) else o)
    hooks.register_unpack_hook(lambda m: Celsius(m["degrees"]) if "degrees" in m else m)
    back = round_trip([Celsius(21), {"a": 1}])
    assert back[0].degrees == 21
    assert back[1] == {"a": 1}


@pytest.mark.parametrize("value", ["text", b"raw", [1, {"a": 2.5}]])
def test_programs_serialise_values_themselves(value):
    serialized = hooks.Serialization().serialize(value)
    data = write_to_cbuffer(serialized)
    assert len(serialized) == len(data)
    assert hooks.Serialization().deserialize(data) == value
    kind, _ = hooks.Serialization().normalize_input(value)
    assert kind.value == data[0]


def some_value(rng, depth=0):
    kinds = ["int", "float", "str", "bytes", "none", "bool"] + ["list", "map"] * (depth < 4)
    kind = rng.choice(kinds)
    if kind == "int":
        return rng.randrange(-(1 << 63), 1 << 64) >> rng.randrange(64)
    if kind == "float":
        return rng.uniform(-1e9, 1e9)
    if kind == "str":
        return "".join(chr(rng.choice([rng.randrange(32, 127), rng.randrange(0xE000, 0x10FFFF)])) for _ in range(9))
    if kind == "bytes":
        return rng.randbytes(rng.randrange(40))
    if kind == "list":
        return [some_value(rng, depth + 1) for _ in range(rng.randrange(5))]
    if kind == "map":
        return {rng.choice([str, int])(rng.randrange(99)): some_value(rng, depth + 1) for _ in range(rng.randrange(5))}
    return None if kind == "none" else rng.random() < 0.5


def test_every_value_comes_back():
    rng = random.Random(7)
    for _ in range(2000):
        value = [some_value(rng)]
        assert round_trip(value) == value


def test_broken_values_are_refused_with_a_value_error():
    rng = random.Random(8)
    seeds = [values.encoded([some_value(rng), "text", {"k": [1.5, ObjectRef(values.ID)]}]) for _ in range(50)]
    for _ in range(20_000):
        data = bytearray(rng.choice(seeds))
        for _ in range(rng.randrange(1, 4)):
            data[rng.randrange(4, len(data))] = rng.randrange(256)  # byte 0 is the kind: pickles are trusted
        data = data[: rng.randrange(4, len(data) + 1)]
        try:
            decode(bytes(data))
        except ValueError:
            pass
