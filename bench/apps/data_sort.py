"""Ray Data sorts on three nodes. At scale 10, the data is five times as large as their stores together."""

from __future__ import annotations

import zlib
from typing import Any, Callable

import numpy as np

NODES, STORE_MIB = 3, 128
BLOCKS, BLOCK_MIB, ROW_BYTES = 12, 16, 1024
ROWS = (BLOCK_MIB << 20) // ROW_BYTES  # of each block


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    def records(batch: dict[str, Any]) -> dict[str, Any]:
        random = np.random.default_rng(batch["id"][0])
        values = random.integers(1 << 62, size=(len(batch["id"]), ROW_BYTES // 8))
        return {"key": values[:, 0].copy(), "value": values[:, 1:].copy()}

    def checksum(blocks: int) -> int:
        data = ray.data.range(blocks * ROWS, override_num_blocks=blocks).map_batches(records, batch_size=None)
        total = 0
        for batch in data.sort("key").iter_batches(batch_size=None):
            total = zlib.crc32(batch["key"] ^ batch["value"][:, -1], total)
        return total

    checksum(NODES)
    return f"{BLOCKS * scale * BLOCK_MIB} MiB", lambda: checksum(BLOCKS * scale)
