"""A shuffle sort of records of 100 bytes: every map task sends a piece to every reduce task."""

from __future__ import annotations

import zlib
from typing import Any, Callable

import numpy as np

STORE_MIB = 200
PARTITION = 250_000  # records
RECORD = 100  # bytes, of which the first eight are the key


def keys(records: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(records[:, :8]).view(np.uint64).ravel()


def split(seed: int, parts: int) -> list[np.ndarray]:
    records = np.random.SFC64(seed).random_raw(PARTITION * RECORD // 8).view(np.uint8).reshape(-1, RECORD)
    part = (keys(records) // np.uint64(2**64 // parts + 1)).astype(np.uint16)
    order = np.argsort(part, kind="stable")
    return np.split(records.take(order, axis=0), np.searchsorted(part[order], np.arange(1, parts)))


def merge(*pieces: np.ndarray) -> np.ndarray:
    records = np.concatenate(pieces)
    return records.take(np.argsort(keys(records)), axis=0)


def summary(records: np.ndarray) -> list[int]:
    key = keys(records)
    if (key[1:] < key[:-1]).any():
        raise AssertionError("a partition is not sorted")
    return [int(key[0]), int(key[-1]), len(key), zlib.crc32(records)]


def sort(ray: Any, parts: int) -> list[list[int]]:
    mapper = ray.remote(num_returns=parts)(split)
    reducer, checker = (ray.remote(num_cpus=1)(code) for code in (merge, summary))
    pieces = [mapper.remote(seed, parts) for seed in range(parts)]
    partitions = [reducer.remote(*column) for column in zip(*pieces)]
    del pieces
    summaries = ray.get([checker.remote(partition) for partition in partitions])
    bounds = [key for first, last, _, _ in summaries for key in (first, last)]
    if bounds != sorted(bounds) or sum(count for _, _, count, _ in summaries) != parts * PARTITION:
        raise AssertionError("the partitions overlap, or records are missing")
    return summaries


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    parts = 10 * scale
    sort(ray, 2)
    return f"{parts * PARTITION * RECORD // 10**6} MB, store {STORE_MIB} MiB", lambda: sort(ray, parts)
