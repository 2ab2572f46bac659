"""Chains of arrays, in which every stage is started for all chains before the next, and does not fit the store."""

from __future__ import annotations

from typing import Any, Callable

import numpy as np

STORE_MIB = 200
ARRAY_MIB = 20
STAGES = 3


def make(value: int) -> np.ndarray:
    """Returns the first array of a chain."""
    return np.full((ARRAY_MIB << 20) // 8, value, np.int64)


def increment(array: np.ndarray) -> np.ndarray:
    """Returns the next array of a chain."""
    return array + 1


def total(array: np.ndarray) -> int:
    """Returns the result of a chain."""
    return int(array.sum())


def run(ray: Any, chains: int) -> list[int]:
    """Returns the results of so many chains."""
    maker, stage, adder = (ray.remote(num_cpus=1)(code) for code in (make, increment, total))
    arrays = [maker.remote(value) for value in range(chains)]
    for _ in range(STAGES):
        arrays = [stage.remote(array) for array in arrays]
    return list(ray.get([adder.remote(array) for array in arrays]))


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    """Returns the size and the work. A stage has `scale` times the bytes of the store."""
    chains = scale * STORE_MIB // ARRAY_MIB
    run(ray, 2)
    return f"{chains * ARRAY_MIB} MiB a stage, store {STORE_MIB} MiB", lambda: run(ray, chains)
