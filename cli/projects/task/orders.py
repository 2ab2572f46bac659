"""A durable task: it continues after a crash of its worker or a restart of the cluster.

Run it with `python orders.py`, and its tests with `python -m pytest`.
"""

from datetime import timedelta

import yr


@yr.step
def charge(order: int) -> str:
    """Side effects belong in steps. A step that has finished does not run again."""
    return f"receipt {order}"


@yr.task(retries=3)
def ship(order: int) -> str:
    """Charges for an order, and waits up to three days for its approval. The wait needs no worker."""
    receipt = charge(order)
    try:
        approver = yr.tasks.wait_for("approval", timeout=timedelta(days=3))
    except yr.tasks.NoEvent:
        return f"order {order} was not approved"
    return f"order {order} shipped with {receipt}, approved by {approver}"


if __name__ == "__main__":
    yr.init()
    run = ship.start(7)
    run.send("approval", "Ada")
    print(run.result())
