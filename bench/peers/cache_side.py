"""One client that replays a trace against a cache: it reads each block, and writes the block after a miss.

Its argument is a JSON object with the arguments of :func:`replay`. The interpreter's environment decides whether
``yr.datasystem`` is ours or openYuanrong's.
"""

from __future__ import annotations

import itertools
import json
import os
import random
import sys
import time
from collections import OrderedDict
from collections.abc import Iterator
from pathlib import Path
from typing import Callable

MEMORY = 128 << 20
DISK = 4 * MEMORY
DATA = 10 * MEMORY
WORKING_SET = 3 * MEMORY
READS_PER_STEP = 8  # after so many reads, the working set moves on by one block
ZIPF_EXPONENT = 0.99
FILL_BYTES = 2 << 20  # of one write before the measurement
WRITE_TIMEOUT = 10  # seconds for which a refused write is repeated


def zipf(size: int) -> Iterator[int]:
    """Yield blocks with the popularity of Zipf's law."""
    blocks, source = range(DATA // size), random.Random(1)
    weights = list(itertools.accumulate((rank + 1) ** -ZIPF_EXPONENT for rank in blocks))
    while True:
        yield from source.choices(blocks, cum_weights=weights, k=1000)


def moving(size: int) -> Iterator[int]:
    """Yield random blocks of a window that goes round the data."""
    source = random.Random(1)
    for read in itertools.count():
        yield (read // READS_PER_STEP + source.randrange(WORKING_SET // size)) % (DATA // size)


class IdealCache:
    """An exact LRU cache with the size of both tiers, and no overhead."""

    def __init__(self, size: int) -> None:
        self.capacity = (MEMORY + DISK) // size
        self.blocks: OrderedDict[int, None] = OrderedDict()

    def read(self, block: int) -> bool:
        """Return whether the block was there. Afterwards it is."""
        hit = block in self.blocks
        self.blocks[block] = None
        self.blocks.move_to_end(block)
        if len(self.blocks) > self.capacity:
            self.blocks.popitem(last=False)
        return hit


def datasystem(host: str, port: str) -> tuple[Callable, Callable]:
    """Return a get, which gives ``b""`` for a miss, and a put, which reports its success."""
    from yr.datasystem import KVClient, WriteMode

    client = KVClient(host, int(port))
    client.init()

    def get(key: str) -> bytes:
        try:
            return client.get([key])[0]
        except RuntimeError:
            return b""

    def put(keys: list[str], values: list) -> bool:
        try:
            if len(keys) > 1:
                return not client.mset(keys, values, WriteMode.NONE_L2_CACHE_EVICT)
            client.set(keys[0], values[0], WriteMode.NONE_L2_CACHE_EVICT)
        except RuntimeError:
            return False
        return True

    return get, put


def mooncake(master: str, directory: str) -> tuple[Callable, Callable]:
    """Return the same for Mooncake. Its memory and its disk tier are in this process."""
    from mooncake.store import MooncakeDistributedStore

    store = MooncakeDistributedStore()
    if code := store.setup("127.0.0.1", "P2PHANDSHAKE", MEMORY, 32 << 20, "tcp", "", master, None, True, directory):
        raise SystemExit(f"Mooncake's setup failed with {code}")
    return store.get, lambda keys, values: all(store.put(*pair) == 0 for pair in zip(keys, values))


def replay(client: str, address: list[str], trace: str, size: int, seconds: float, result: str) -> None:
    """Give the cache the content of a full ideal one, replay the trace from there, and write the figures to a file."""
    get, put = {"datasystem": datasystem, "mooncake": mooncake}[client](*address)
    blocks, ideal = {"zipf": zipf, "moving": moving}[trace](size), IdealCache(size)
    buffers = [memoryview(bytearray(os.urandom(size))) for _ in range(FILL_BYTES // size)]

    def write(*batch: int) -> None:
        for block, value in zip(batch, buffers):
            value[:8] = value[-8:] = block.to_bytes(8, "little")
        deadline = time.monotonic() + WRITE_TIMEOUT
        while not put([f"block-{block}" for block in batch], buffers[: len(batch)]):
            if time.monotonic() > deadline:
                raise SystemExit(f"a write was refused for {WRITE_TIMEOUT} s")
            time.sleep(0.001)

    while len(ideal.blocks) < ideal.capacity:
        ideal.read(next(blocks))
    content = list(ideal.blocks)
    for first in range(0, len(content), len(buffers)):
        write(*content[first : first + len(buffers)])
    read, hits, began = [], 0, time.perf_counter()
    while (took := time.perf_counter() - began) < seconds:
        block = next(blocks)
        read.append(block)
        found = get(f"block-{block}")
        if not found:
            write(block)
        elif len(found) == size and found[:8] == found[-8:] == block.to_bytes(8, "little"):
            hits += 1
        else:
            raise SystemExit(f"block {block} has other bytes")
    figures = {"rate": len(read) / took, "hits": hits / len(read), "ideal": sum(map(ideal.read, read)) / len(read)}
    Path(result).write_text(json.dumps(figures))
    os._exit(0)  # a peer's client takes seconds to close


if __name__ == "__main__":
    replay(**json.loads(sys.argv[1]))
