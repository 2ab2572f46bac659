"""The vectors of testdata/values: what functions of different languages say to each other, byte for byte.

``python sdk/python/tests/core/values.py`` writes the file; test_portable.py checks that it still says what this codec
says. ``value`` is JSON with an object of one key where JSON has no word: ``int`` (decimal), ``float`` (``repr``),
``bytes`` (hexadecimal), ``time`` (ISO 8601, UTC), ``reference`` (an ID), ``map`` (pairs). ``hex`` is the whole value
with its header. Vectors with ``read_only`` are other ways to say a value, which every language reads and none writes.
"""

from __future__ import annotations

import datetime
import json
import math
import struct
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[4]
FILE = ROOT / "testdata" / "values" / "portable.json"
sys.path.insert(0, str(ROOT / "sdk" / "python"))

from yr._core.encoding import serialization  # noqa: E402
from yr.object_ref import ObjectRef  # noqa: E402

ID = b"01234567890000000001"
MORNING = datetime.datetime(2026, 1, 2, 3, 4, 5, tzinfo=datetime.timezone.utc)

WRITTEN: dict[str, Any] = {
    "nothing": None,
    "true": True,
    "false": False,
    "zero": 0,
    "the largest int of one byte": 127,
    "128": 128,
    "65536": 65536,
    "the largest int": (1 << 64) - 1,
    "minus one": -1,
    "minus 33": -33,
    "the smallest int": -(1 << 63),
    "a float": 1.5,
    "infinity": math.inf,
    "an empty text": "",
    "a text": "hé, 世界",
    "a long text": "x" * 300,
    "an empty list": [],
    "a list": [1, "two", [3.0, None]],
    "bytes in a list": [b"\x00\xff"],
    "a map": {"a": 1, "b": [True]},
    "a map with keys of other types": {1: "one", b"k": 2, False: None},
    "a time": MORNING,
    "a time with microseconds": MORNING.replace(microsecond=250000),
    "a reference": ObjectRef(ID),
    "references in a list": [ObjectRef(ID), 1],
    "raw bytes": b"\x00\x01\x02",
    "arguments": [1, ObjectRef(ID), [ObjectRef(ID)]],
}
READ: dict[str, tuple[Any, bytes]] = {
    "one in nine bytes": (1, b"\xd3" + struct.pack(">q", 1)),
    "a float of four bytes": (1.5, b"\xca" + struct.pack(">f", 1.5)),
    "a text with a length of four bytes": ("a", b"\xdb\x00\x00\x00\x01a"),
    "a list with a length of two bytes": ([1], b"\xdc\x00\x01\x01"),
    "a map with a length of two bytes": ({"a": 1}, b"\xde\x00\x01\xa1a\x01"),
}


def described(value: Any) -> Any:
    """The value in the words of the file."""
    if value is None or isinstance(value, (bool, str)):
        return value
    if isinstance(value, int):
        return {"int": str(value)}
    if isinstance(value, float):
        return {"float": repr(value)}
    if isinstance(value, (bytes, memoryview)):
        return {"bytes": value.hex()}
    if isinstance(value, datetime.datetime):
        return {"time": value.isoformat()}
    if isinstance(value, ObjectRef):
        return {"reference": value.id}
    if isinstance(value, list):
        return [described(item) for item in value]
    return {"map": [[described(key), described(item)] for key, item in value.items()]}


def encoded(value: Any) -> bytes:
    """The bytes of a value for every language."""
    data = serialization.encode_portable(value)
    return data if isinstance(data, bytes) else data.to_bytes()


def vectors() -> list[dict[str, Any]]:
    """The file's content."""
    written = [{"name": n, "value": described(v), "hex": encoded(v).hex()} for n, v in WRITTEN.items()]
    read = [
        {"name": n, "value": described(v), "hex": (serialization.HEAD.pack(1, 0, len(b)) + b).hex(), "read_only": True}
        for n, (v, b) in READ.items()
    ]
    return written + read


if __name__ == "__main__":
    FILE.write_text(json.dumps(vectors(), indent=1, ensure_ascii=False) + "\n")
