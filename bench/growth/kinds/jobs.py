"""Ended jobs. They were stopped while they waited, which is the quickest way to end one."""

from __future__ import annotations

import random
from typing import Callable

from growth.node import Node

SIZE = 100_000
JOBS = "/yr/v1/jobs"


def fill(node: Node, count: int) -> None:
    """Submit and stop jobs."""
    waits = {"command": "true", "resources": {"license": 1}}
    node.post_all(([(JOBS, {"id": f"job-{i}", **waits}), (f"{JOBS}/job-{i}/stop", {})] for i in range(count)), 64)


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start runs a job until it has printed and ended, and a call shows an old one."""

    def start() -> None:
        job = node.ask(JOBS, {"command": "echo done"})
        assert node.ask(f"{JOBS}/{job['id']}/log?follow=1") == "done\n"

    def call() -> None:
        assert node.ask(f"{JOBS}/job-{random.randrange(count)}")["state"] == "STOPPED"

    def page() -> None:
        listed = node.ask(f"{JOBS}?state=stopped&limit=50")
        assert (len(listed["items"]), listed["total"]) == (50, count)

    return {"start": start, "call": call, "page": page}
