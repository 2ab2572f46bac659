"""Tasks that workers have run to their end."""

from __future__ import annotations

import base64
import json
import os
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

from growth.node import Node

SIZE = 1_000_000
TASKS = "/yr/v1/tasks"
BATCH = 250
MODULE = """
import yr

@yr.task(concurrency=2)
def echo(n):
    return n

@yr.task(concurrency=2)
def nap(n):
    yr.tasks.sleep(86400)
"""


def request(node: Node, function: str, **options: Any) -> dict[str, Any]:
    """Return the body that starts one task with the argument 7."""
    node.connect()
    queue = node.ask(f"{TASKS}/functions?project=history&name={function}")["queue"]
    return {"queue": queue, "inputs": [base64.b64encode(b"[[7], {}]").decode()], **options}


def start_many(node: Node, body: dict[str, Any], count: int) -> None:
    """Start tasks in batches."""
    sizes = (min(BATCH, count - done) for done in range(0, count, BATCH))
    node.post_all(([(TASKS, {**body, "inputs": body["inputs"] * size})] for size in sizes), connections=4)


def task_operations(node: Node, state: str) -> dict[str, Callable[[], None]]:
    """A start stores a delayed task, a call runs a task to its result, and a page has 50 tasks in ``state``."""
    body = request(node, "echo")

    def start() -> None:
        assert len(node.ask(TASKS, {**body, "delay": 86400})) == 1

    def call() -> None:
        (ended,) = node.ask(f"{TASKS}/wait", {"ids": node.ask(TASKS, body), "seconds": 10})
        assert json.loads(base64.b64decode(ended["output"])) == 7

    def page() -> None:
        assert len(node.ask(f"{TASKS}?state={state}&limit=50")["items"]) == 50

    return {"start": start, "call": call, "page": page}


def fill(node: Node, count: int) -> None:
    """Run the tasks."""
    node.deploy("history", MODULE)
    start_many(node, request(node, "echo"), count)
    while (overview := node.ask("/yr/v1/overview"))["tasks_waiting"] or overview["tasks_running"]:
        time.sleep(0.2)


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """See ``task_operations``."""
    return task_operations(node, "succeeded")


def peer(counts: list[int]) -> None:
    """Measure DBOS in the environment of bench/tasks.sh."""
    root = Path(__file__).resolve().parents[3]
    path = os.pathsep.join([os.environ["PATH"], *map(str, Path("/usr/lib/postgresql").glob("*/bin"))])
    if not shutil.which("initdb", path=path):
        print("  DBOS is left out, because PostgreSQL is missing; `scripts/setup.sh postgres` installs it")
        return
    env = {**os.environ, "PATH": path, "PYTHONPATH": f"{root}/sdk/python:{root}/test/harness"}
    command = [f"{root}/build/venv-tasks/bin/python", f"{root}/bench/tasks/dbos_history.py", *map(str, counts)]
    subprocess.run(command, env=env, check=True)
