"""Queries with Modin on a table of orders: filters, groups, a join, a sort and text."""

from __future__ import annotations

from typing import Any, Callable

import numpy as np

STORE_MIB = 2048
CUSTOMERS = 1000
REPEATS = 3


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    import modin.config
    import modin.pandas as pd

    modin.config.Engine.put("Ray")
    customers = pd.DataFrame({"customer": range(CUSTOMERS), "city": [f"city {n % 37}" for n in range(CUSTOMERS)]})

    def queries(rows: int) -> list[Any]:
        numbers = np.random.default_rng(0).integers
        ranges = {"customer": CUSTOMERS, "cents": 10_000, "items": 9, "day": 365}
        orders = pd.DataFrame({column: numbers(end, size=rows) for column, end in ranges.items()})
        orders["total"] = orders["cents"] * orders["items"]
        joined = orders.merge(customers, on="customer")
        return [
            int(orders[orders["day"] < 100]["total"].sum()),
            orders.groupby("items")["total"].sum().tolist(),
            joined.groupby("city")["total"].max().tolist(),
            orders.sort_values("total")["total"].tail(5).tolist(),
            orders["items"].value_counts().tolist(),
            int(joined["city"].str.endswith("7").sum()),
            len(orders.drop_duplicates(["customer", "items"])),
            orders.max().tolist(),
        ]

    queries(10_000)
    return f"{100_000 * scale} rows", lambda: [queries(100_000 * scale) for _ in range(REPEATS)]
