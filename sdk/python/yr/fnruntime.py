"""Names that programs import from here, as from openYuanrong's compiled module of this name."""

from __future__ import annotations

from yr._core.encoding.serialization import Serialized
from yr.generator import GeneratorEndError
from yr.stream import Consumer, Producer

__all__ = ["Consumer", "GeneratorEndError", "Producer", "SharedBuffer", "write_to_cbuffer"]


class SharedBuffer:
    """Holds a view of memory that several processes share."""

    def __init__(self) -> None:
        self._buf: memoryview | None = None

    def set_buf(self, buf: memoryview) -> None:
        """Set the view."""
        self._buf = buf

    def get_buf(self) -> memoryview | None:
        """The view, or None when none was set."""
        return self._buf


def write_to_cbuffer(value: Serialized) -> bytes:
    """The bytes of what ``yr.serialization.Serialization().serialize`` gave."""
    return value.to_bytes()
