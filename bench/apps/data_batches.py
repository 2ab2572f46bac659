"""Ray Data reads Parquet files, and a pool of actors scores the rows with ``map_batches``."""

from __future__ import annotations

import os
from typing import Any, Callable

import numpy as np
import pyarrow
import pyarrow.parquet
from systems import CORES

STORE_MIB = 512
FILES, ROWS, COLUMNS = 16, 250_000, 8  # ROWS is for each file


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    class Model:
        def __call__(self, batch: dict[str, Any]) -> dict[str, Any]:
            return {"score": sum(int(name) * column for name, column in batch.items()) % 1000}

    def score(paths: list[str]) -> int:
        pool = ray.data.ActorPoolStrategy(size=CORES)  # it reserves no CPU, or the readers could not start
        scores = ray.data.read_parquet(paths).map_batches(Model, batch_size=16_384, compute=pool, num_cpus=0)
        return sum(int(batch["score"].sum()) for batch in scores.iter_batches(batch_size=None))

    paths = [f"{os.environ['RAY_TMPDIR']}/{number}.parquet" for number in range(FILES * scale)]
    for seed, path in enumerate(paths):
        columns = np.random.default_rng(seed).integers(1000, size=(COLUMNS, ROWS))
        pyarrow.parquet.write_table(pyarrow.table({str(n): column for n, column in enumerate(columns)}), path)
    score(paths[:2])
    return f"{len(paths) * ROWS // 10**6} million rows", lambda: score(paths)
