"""Ray Data adds up the orders of each customer, and joins the sums with a table of customers."""

from __future__ import annotations

from typing import Any, Callable

STORE_MIB = 512
BLOCKS, ROWS = 16, 250_000  # ROWS is for each block of orders
CUSTOMERS, PARTITIONS = 2000, 4


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    def query(blocks: int) -> int:
        orders = ray.data.range(blocks * ROWS, override_num_blocks=blocks).map_batches(
            lambda batch: {"customer": batch["id"] * 7919 % CUSTOMERS, "amount": batch["id"] % 97}
        )
        customers = ray.data.range(CUSTOMERS, override_num_blocks=2).map_batches(
            lambda batch: {"customer": batch["id"], "rate": batch["id"] % 5}
        )
        sums = orders.groupby("customer", num_partitions=PARTITIONS).sum("amount")
        joined = sums.join(customers, "inner", num_partitions=PARTITIONS, on=("customer",))
        return sum(int(batch["rate"] @ batch["sum(amount)"]) for batch in joined.iter_batches(batch_size=None))

    query(2)
    return f"{BLOCKS * scale * ROWS // 10**6} million rows", lambda: query(BLOCKS * scale)
