"""Actors that have saved a state."""

from __future__ import annotations

import random
import uuid
from typing import Callable

from growth.node import Node

SIZE = 1_000_000
MODULE = """
from yr import actors

class Counter(actors.Actor[int]):
    deactivate_after = 1

    def add(self):
        self.state += 1
        return self.state
"""


def fill(node: Node, count: int) -> None:
    """Call each actor once."""
    node.deploy("counters", MODULE)
    node.post_all([(f"/actors/counters.Counter/c{i}/add", {})] for i in range(count))


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start calls a new actor, and a call activates a stored one."""

    def start() -> None:
        assert node.ask(f"/actors/counters.Counter/{uuid.uuid4()}/add", {}) == 1

    def call() -> None:
        assert node.ask(f"/actors/counters.Counter/c{random.randrange(count)}/add", {}) > 1

    def page() -> None:
        assert len(node.ask("/actors/counters.Counter?limit=50")["items"]) == 50

    return {"start": start, "call": call, "page": page}
