"""The native core reads what Python has pickled: yr/core/plain.h against the Python SDK's own encoders."""

import collections
import ctypes
import decimal
import random

import msgpack
import numpy as np
import pytest
from yr._core.encoding import serialization


class Mesh:
    pass


def stored(value):
    data = serialization.encode(value)
    return data if isinstance(data, bytes) else data.to_bytes()


def convert(core, data):
    out, size = ctypes.c_void_p(), ctypes.c_size_t()
    code = core.yr_plain_msgpack(data, ctypes.c_size_t(len(data)), ctypes.byref(out), ctypes.byref(size))
    result = ctypes.string_at(out, size.value)
    ctypes.CDLL(None).free(out)
    return code, result


def test_plain_data_becomes_what_python_would_send(core):
    edges = [sign * 2**bits + step for bits in range(63) for sign in (1, -1) for step in (-1, 0)]
    sized = [unit * n for unit in ("x", b"x", [1]) for n in (0, 1, 15, 16, 31, 32, 255, 256, 2048, 65535, 65536)]
    shared = [str(n) for n in range(300)]
    others = [
        None,
        True,
        False,
        -(2**63),
        2**64 - 1,
        0.1,
        float("-inf"),
        "größe 😀",
        bytearray(b"ab"),
        [shared, shared[:]],
    ]
    maps = [
        {},
        {(1, 2): ((), (1,), (1, 2, 3), (1, 2, 3, 4))},
        dict.fromkeys(range(70000)),
        collections.OrderedDict(b=1, a=2),
    ]
    for value in [*edges, *sized, sized, *others, *maps, collections.defaultdict(list, a=[1])]:
        assert convert(core, stored(value)) == (0, msgpack.packb(value))
    assert convert(core, stored([{1}, frozenset({2})])) == (0, msgpack.packb([[1], [2]]))


@pytest.mark.parametrize("dtype", ["?", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f4", "f8"])
def test_arrays_become_nested_lists(core, dtype):
    cube = np.arange(-12, 12).astype(dtype).reshape(2, 3, 4)
    for array in (cube, cube.T, cube[:, ::2], cube[:0], cube[0, 0, 0]):
        code, packed = convert(core, stored(array))
        assert (code, msgpack.unpackb(packed)) == (0, array.tolist())


def test_anything_else_is_refused_by_name(core):
    class Local:
        pass

    cycle = []
    cycle.append(cycle)
    for value, said in [
        ([Mesh()], b"Mesh"),
        (Local(), b"Local"),
        (decimal.Decimal(1), b"decimal.Decimal"),
        (2**64, b"more than 64 bits"),
        (-(2**63) - 1, b"more than 64 bits"),
        (cycle, b"contains itself"),
        (np.zeros(2, complex), b"c16"),
        (np.zeros(2, ">i4"), b">i4"),
    ]:
        code, text = convert(core, stored(value))
        assert code == 4003
        assert said in text


def test_damaged_values_are_read_or_refused(core):
    whole = stored({"a": [1, 2.5, (2**40, b"x")], "b": np.arange(6).reshape(2, 3), "c": np.float32(1)})
    for size in range(len(whole)):
        assert convert(core, whole[:size])[0] == 4003
    rng = random.Random(1)
    for _ in range(5000):
        damaged = bytearray(whole)
        damaged[rng.randrange(len(whole))] = rng.randrange(256)
        assert convert(core, bytes(damaged))[0] in (0, 4003)
