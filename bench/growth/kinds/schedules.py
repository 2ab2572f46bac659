"""The schedules of one application, each with its own arguments. None is due during the measurement."""

from __future__ import annotations

import random
from typing import Callable

from growth.kinds.finished_tasks import MODULE, TASKS, task_operations
from growth.node import Node

SIZE = 10_000
SCHEDULE = '[tool.yr.schedules.customer-{0}]\ntask = "history:echo"\ncron = "@every 24h"\nargs = [{0}]\n'


def run(node: Node, number: int) -> str:
    """Run a schedule now, and return its task."""
    return str(node.ask(f"{TASKS}/schedules/run?project=history&name=customer-{number}", {})["last"])


def fill(node: Node, count: int) -> None:
    """Release the schedules."""
    node.deploy("history", MODULE, "".join(map(SCHEDULE.format, range(count))))
    node.connect()
    assert len(node.ask(f"{TASKS}/schedules")) == count


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start runs a schedule, a call runs a task of the project, and a page has 50 schedules."""

    def start() -> None:
        assert run(node, random.randrange(count)).startswith("inv-")

    def page() -> None:
        assert len(node.ask(f"{TASKS}/schedules?limit=50")) == min(50, count)

    return {**task_operations(node, "succeeded"), "start": start, "page": page}
