"""The adapters' connection to the data system."""

from __future__ import annotations

from typing import Any

from yr.datasystem.errors import KeyNotFoundError
from yr.datasystem.kv_client import KVClient
from yr.datasystem.lib import state

MAX_KEYS = 10_000  # in one call of KVClient


def connect(**options: Any) -> KVClient:
    """Return a connected client. The options are those of ``KVClient``."""
    client = KVClient(**options)
    client.init()
    return client


def has_keys(client: KVClient, prefix: str) -> bool:
    """Return whether any key has a prefix, without listing them all."""
    return state.has_keys(client._client._connection, prefix)


def read(client: KVClient, keys: list[str]) -> list[memoryview | None]:
    """Return values without copying them, and ``None`` for each missing key, even if all are missing."""
    try:
        buffers = client.get_read_only_buffers(keys)
    except KeyNotFoundError:
        return [None] * len(keys)
    return [None if buffer is None else buffer.immutable_data() for buffer in buffers]
