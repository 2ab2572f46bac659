"""Ended jobs. They have failed for lack of a resource, which is the quickest way to end one."""

from __future__ import annotations

import random
import time
from typing import Callable

from growth.node import Node

SIZE = 100_000
JOBS = "/yr/v1/jobs"


def fill(node: Node, count: int) -> None:
    """Submit jobs, and wait for their ends."""
    job = {"command": "true", "resources": {"license": 1}}
    node.post_all(([(JOBS, {"id": f"job-{i}", **job})] for i in range(count)), 16)
    while node.ask(f"{JOBS}?state=pending&limit=1")["total"]:
        time.sleep(0.2)


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start runs a job until it has printed and ended, and a call shows an old one."""

    def start() -> None:
        job = node.ask(JOBS, {"command": "echo done"})
        assert node.ask(f"{JOBS}/{job['id']}/log?follow=1") == "done\n"

    def call() -> None:
        assert node.ask(f"{JOBS}/job-{random.randrange(count)}")["state"] == "FAILED"

    def page() -> None:
        listed = node.ask(f"{JOBS}?state=failed&limit=50")
        assert (len(listed["items"]), listed["total"]) == (50, count), listed["total"]

    return {"start": start, "call": call, "page": page}
