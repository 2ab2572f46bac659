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
    """Release the schedules, and run enough of them for a page of tasks."""
    node.deploy("history", MODULE, "".join(map(SCHEDULE.format, range(count))))
    node.connect()
    assert len(node.ask(f"{TASKS}/schedules")) == count
    node.ask(f"{TASKS}/wait", {"ids": [run(node, 0) for _ in range(50)], "seconds": 10})


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start runs a schedule. A call and a page are those of the project's tasks."""

    def start() -> None:
        assert run(node, random.randrange(count)).startswith("inv-")

    return {**task_operations(node, "succeeded"), "start": start}
