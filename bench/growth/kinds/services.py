"""Services that have answered a request, and are scaled to zero."""

from __future__ import annotations

import itertools
from typing import Callable

from growth.node import Node

SIZE = 1000


def url(number: int) -> str:
    """Return the path that calls a service."""
    return f"/invocations/default/bench/s{number}/"


def fill(node: Node, count: int) -> None:
    """Register services, and call each once."""
    node.connect()
    (node.folder / "code").mkdir()
    (node.folder / "code" / "app.py").write_text("def handler(event, context):\n    return event\n")
    function = {"kind": "faas", "runtime": "python3", "handler": "app.handler", "codePath": str(node.folder / "code")}
    for i in range(count):
        node.ask("/serverless/v1/functions", {"name": f"0@bench@s{i}", "idleTime": 1, **function})
        node.ask(url(i), {})


def operations(node: Node, count: int) -> dict[str, Callable[[], None]]:
    """A start calls a service that has no instance, and a call one that has."""
    numbers = itertools.cycle(range(1, count))

    def call(number: int = 0) -> None:
        assert node.ask(url(number), {"n": number}) == {"n": number}

    def page() -> None:
        listed = node.ask("/yr/v1/services?limit=10")
        assert (len(listed["items"]), listed["total"]) == (10, count), listed["total"]

    return {"start": lambda: call(next(numbers)), "call": call, "page": page}
