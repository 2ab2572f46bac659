"""The rare frames: a protobuf codec for the messages of pkg/wire/control.proto.

Each message is a table ``{field number: (name, kind)}``; messages are plain dicts. Kinds: ``u``
unsigned, ``i`` signed, ``b`` bool, ``d`` double, ``s`` string, ``y`` bytes, a table for a nested
message, ``[kind]`` for repeated, ``("map", kind)`` for a map with string keys. Unknown fields are skipped.
``make generate`` writes the tables into fields.py.
"""

from __future__ import annotations

from struct import Struct, error as StructError
from typing import Any

from yr._core.protocol.fields import *  # noqa: F403 (callers name the tables as control.HELLO)
from yr._core.protocol.wire import FrameError

_DOUBLE = Struct("<d")

_VARINT, _FIXED64, _BYTES, _FIXED32 = 0, 1, 2, 5
_ONE_BYTE = [bytes((n,)) for n in range(0x80)]
_DEFAULTS = {"u": 0, "i": 0, "b": False, "d": 0.0, "s": "", "y": b""}


def encode(table: dict, message: dict) -> bytes:
    """Return ``message`` as protobuf. Fields at their default are left out; unknown names are an error."""
    out: list[bytes] = []
    known = 0
    for number, (name, kind) in table.items():
        if name not in message:
            continue
        known += 1
        value = message[name]
        if isinstance(kind, list):
            for item in value:
                out.append(_field(number, kind[0], item))
        elif isinstance(kind, tuple):
            for key in sorted(value):
                entry = _field(1, "s", key) + _field(2, kind[1], value[key])
                out.append(_key(number, _BYTES) + _varint(len(entry)) + entry)
        elif value or (isinstance(kind, dict) and value is not None):
            out.append(_field(number, kind, value))
    if known != len(message):
        unknown = set(message) - {name for name, _ in table.values()}
        raise KeyError(f"message has no field {sorted(unknown)}")
    return b"".join(out)


def decode(table: dict, data: bytes) -> dict:
    """Read a protobuf message; every field of ``table`` is present, at its default if it was not sent."""
    message = {name: _default(kind) for name, kind in table.values()}
    pos, end = 0, len(data)
    while pos < end:
        key, pos = _read_varint(data, pos)
        number, wiretype = key >> 3, key & 7
        if wiretype == _VARINT:
            raw, pos = _read_varint(data, pos)
        elif wiretype == _BYTES:
            size, pos = _read_varint(data, pos)
            if size > end - pos:
                raise FrameError("message field is cut off")
            raw, pos = data[pos : pos + size], pos + size
        elif wiretype in (_FIXED64, _FIXED32):
            size = 8 if wiretype == _FIXED64 else 4
            if size > end - pos:
                raise FrameError("message field is cut off")
            raw, pos = data[pos : pos + size], pos + size
        else:
            raise FrameError(f"message field {number} has unknown wire type {wiretype}")
        if number not in table:
            continue
        name, kind = table[number]
        if isinstance(kind, list):
            message[name].append(_value(kind[0], raw))
        elif isinstance(kind, tuple):
            entry = decode({1: ("key", "s"), 2: ("value", kind[1])}, _value("y", raw))
            message[name][entry["key"]] = entry["value"]
        else:
            message[name] = _value(kind, raw)
    return message


def _default(kind: Any) -> Any:
    if isinstance(kind, list):
        return []
    if isinstance(kind, tuple):
        return {}
    if isinstance(kind, dict):
        return None
    return _DEFAULTS[kind]


def _varint(n: int) -> bytes:
    if 0 <= n < 0x80:
        return _ONE_BYTE[n]
    if not -1 << 63 <= n < 1 << 64:
        raise OverflowError(f"{n} does not fit into 64 bits")
    if n < 0:
        n &= 0xFFFFFFFFFFFFFFFF  # two's complement in ten bytes, as protobuf's int32 and int64
    out = bytearray()
    while n > 0x7F:
        out.append(n & 0x7F | 0x80)
        n >>= 7
    out.append(n)
    return bytes(out)


def _key(number: int, wiretype: int) -> bytes:
    return _varint(number << 3 | wiretype)


def _field(number: int, kind: Any, value: Any) -> bytes:
    if kind in ("u", "i", "b"):
        return _key(number, _VARINT) + _varint(int(value))
    if kind == "d":
        return _key(number, _FIXED64) + _DOUBLE.pack(value)
    if isinstance(kind, dict):
        data = encode(kind, value)
    elif kind == "s":
        data = value.encode()
    else:
        data = bytes(value)
    return _key(number, _BYTES) + _varint(len(data)) + data


def _read_varint(data: bytes, pos: int) -> tuple:
    result = shift = 0
    while True:
        if pos >= len(data) or shift > 63:
            raise FrameError("message has a broken number")
        byte = data[pos]
        pos += 1
        result |= (byte & 0x7F) << shift
        if byte < 0x80:
            return result & 0xFFFFFFFFFFFFFFFF, pos
        shift += 7


def _value(kind: Any, raw: Any) -> Any:
    try:
        if kind in ("u", "i", "b"):
            if not isinstance(raw, int):
                raise FrameError("message field is not a number")
            if kind == "b":
                return raw != 0
            return raw - (1 << 64) if kind == "i" and raw >> 63 else raw
        if isinstance(raw, int):
            raise FrameError("message field is a number where bytes were expected")
        if isinstance(kind, dict):
            return decode(kind, raw)
        if kind == "d":
            return _DOUBLE.unpack(raw)[0]
        return str(raw, "utf-8") if kind == "s" else bytes(raw)
    except (UnicodeDecodeError, StructError) as e:
        raise FrameError(f"message field is malformed: {e}") from None
