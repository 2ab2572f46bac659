"""Values to bytes and back, as ``yr.put`` and ``yr.get`` do it, and forms for values that other languages read.

def pack(obj):                      # a Point becomes a map, which C++ and Java know
    return {"x": obj.x, "y": obj.y} if isinstance(obj, Point) else obj

yr.serialization.register_pack_hook(pack)
"""

from __future__ import annotations

from typing import Any, Callable

from yr._core.encoding import portable, serialization as core
from yr.common.constants import Metadata

__all__ = ["Serialization", "register_pack_hook", "register_unpack_hook"]


def register_pack_hook(hook: Callable[[Any], Any]) -> None:
    """Have ``hook`` give objects a form that functions of other languages read.

    Args:
        hook: called with an object that MessagePack has no form for; returns one that has, or the
            object itself when it is none of its business. The first hook that knows an object decides.
    """
    portable.pack_hooks.append(hook)


def register_unpack_hook(hook: Callable[[Any], Any]) -> None:
    """Have ``hook`` see every map in the values of other languages.

    Args:
        hook: called with a dict; returns what it stands for, or the dict itself.
    """
    portable.unpack_hooks.append(hook)


class Serialization:
    """The bytes of values; ``pkg/wire/PROTOCOL.md`` describes them."""

    def serialize(self, value: Any) -> core.Serialized:
        """The value as it is stored. ``to_bytes()`` of the result gives its bytes, ``len()`` their number.

        Raises:
            Exception: what pickling raises.
        """
        with core.stored():
            data = core.encode(value)
        return core.Serialized([(0, data)], len(data), []) if isinstance(data, bytes) else data

    def deserialize(self, data: Any) -> Any:
        """The inverse of serialize. Arrays and top-level bytes are views of ``data``."""
        return core.decode(data.to_bytes() if isinstance(data, core.Serialized) else memoryview(data))

    def normalize_input(self, value: Any) -> tuple[Metadata, Any]:
        """The kind that a value has when it is stored, and the value."""
        return Metadata(core._RAW_KINDS.get(type(value), core.PICKLE)), value
