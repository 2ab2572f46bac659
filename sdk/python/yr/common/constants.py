"""The timeout that is none, and the kinds of serialised values, which pkg/wire/PROTOCOL.md describes."""

from __future__ import annotations

from enum import Enum

from yr._core.encoding import serialization

__all__ = ["NO_LIMIT", "Metadata"]

NO_LIMIT = -1  # as a timeout: wait for ever


class Metadata(Enum):
    """What the bytes of a value are."""

    CROSS_LANGUAGE = serialization.PORTABLE
    PYTHON = serialization.PICKLE
    BYTES = serialization.BYTES
    MEMORYVIEW = serialization.MEMORYVIEW
    BYTEARRAY = serialization.BYTEARRAY
