"""Tasks that wait for tomorrow.

One in 50 has run until its `sleep`. The others were started with a delay, which is far quicker, and leaves the same
record, timer and index entry, but no journal.
"""

from __future__ import annotations

import time
from typing import Callable

from growth.kinds.finished_tasks import MODULE, TASKS, request, start_many, task_operations
from growth.node import Node

SIZE = 1_000_000


def fill(node: Node, count: int) -> None:
    """Start the tasks, and wait until the last one sleeps."""
    node.deploy("history", MODULE)
    start_many(node, request(node, "nap", delay=86400), count - count // 50)
    start_many(node, request(node, "nap"), count // 50)
    while "sleeps" not in node.ask(f"{TASKS}?limit=1")["items"][0]["reason"]:
        time.sleep(0.2)
    while node.ask("/yr/v1/overview")["tasks_waiting"] != count:
        time.sleep(0.2)


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """See ``task_operations``."""
    return task_operations(node, "waiting")
