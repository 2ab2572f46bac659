"""A pipeline with Daft's distributed runner: a filter, a class UDF in actors, a join, groups and a sort."""

from __future__ import annotations

from typing import Any, Callable

import numpy as np

STORE_MIB = 2048
USERS = 1000
PARTITIONS = 16


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    import daft

    daft.set_runner_ray()

    @daft.cls(max_concurrency=1)
    class Scorer:
        def __init__(self) -> None:
            self.weights = np.random.default_rng(1).integers(100, size=1000)

        @daft.method.batch(return_dtype=daft.DataType.int64())
        def score(self, pages: daft.Series) -> Any:
            return self.weights[pages.to_arrow().to_numpy()]

    def pipeline(rows: int) -> dict[str, list[int]]:
        numbers = np.random.default_rng(0).integers
        visits = daft.from_pydict({"user": numbers(USERS, size=rows), "page": numbers(1000, size=rows)})
        users = daft.from_pydict({"user": np.arange(USERS), "region": np.arange(USERS) % 23})
        visits = visits.into_partitions(PARTITIONS).where(daft.col("page") > 50)
        scored = visits.with_column("score", Scorer().score(daft.col("page")))
        return scored.join(users, on="user").groupby("region").sum("score").sort("region").to_pydict()

    pipeline(10_000)
    return f"{scale} M rows", lambda: pipeline(1_000_000 * scale)
