"""A shuffle on three nodes, of SCALE times the size of their stores together. Each reducer sums its pieces."""

from __future__ import annotations

from typing import Any, Callable

import numpy as np

NODES = 3
STORE_MIB = 100  # of each node
PARTITION_MIB = 30
NUMBERS = (PARTITION_MIB << 20) // 8  # of a partition


def split(partition: int, parts: int) -> list[np.ndarray]:
    """No number occurs twice in the whole shuffle, so a wrong piece changes a sum."""
    return np.array_split(np.arange(partition * NUMBERS, (partition + 1) * NUMBERS), parts)


def add(*pieces: np.ndarray) -> int:
    return sum(int(piece.sum()) for piece in pieces)


def shuffle(ray: Any, parts: int) -> list[int]:
    mapper, reducer = ray.remote(num_returns=parts)(split), ray.remote(num_cpus=1)(add)
    pieces = [mapper.remote(partition, parts) for partition in range(parts)]
    references = [reducer.remote(*column) for column in zip(*pieces)]
    del pieces
    sums: list[int] = ray.get(references)
    count = parts * NUMBERS
    if sum(sums) != count * (count - 1) // 2:
        raise AssertionError("the total is wrong")
    return sums


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    parts = scale * NODES * STORE_MIB // PARTITION_MIB
    shuffle(ray, 2 * NODES)
    return f"{parts * PARTITION_MIB} MiB, {NODES} stores of {STORE_MIB} MiB", lambda: shuffle(ray, parts)
