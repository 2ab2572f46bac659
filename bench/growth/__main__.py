"""What a history costs: a node with a tenth of it runs beside one with all of it, and they are measured in turns.

    make bench NAME=growth [ARGS="--scale 0.1 jobs streams"]

Each kind of history is a module in `kinds`, which has:

    SIZE                     the full number of things
    fill(node, count)        stores them through the public API
    operations(node, count)  returns a function for each of "start", "call" and "page", which checks its answer
    peer(counts)             optional: prints the figures of another system with the same history

The nodes are restarted after the filling, so that memory and idle time are those of stored things.
"""

from __future__ import annotations

import argparse
import functools
import importlib
import statistics
import time
from pathlib import Path
from types import ModuleType
from typing import Callable

from growth.node import Node, running

KINDS = sorted(path.stem for path in Path(__file__).with_name("kinds").glob("[a-z]*.py"))
SECONDS_PER_OPERATION = 3
MAX_ROUNDS = 300
# What the first page of the dashboard asks for.
OVERVIEW = (
    *("nodes", "overview", "actors/dead-letters?limit=50"),
    *("services?active=1", "services?limit=5", "services/traffic?active=1"),
    *("tasks?state=waiting&limit=4", "tasks?state=failed&limit=50", "tasks?state=timed_out&limit=50"),
    *("jobs?state=pending&limit=4", "jobs?state=failed&limit=50"),
)


def timed(work: Callable[[], object]) -> float:
    """Return the seconds that ``work`` takes."""
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def row(what: str, figures: list[float], remark: str) -> None:
    """Print a figure of both nodes."""
    print(f"  {what:42}{figures[0]:10.2f}{figures[1]:10.2f}   {remark}", flush=True)


def overview(node: Node) -> None:
    """Ask what the dashboard asks."""
    for path in OVERVIEW:
        node.ask(f"/yr/v1/{path}")


def restart(kind: ModuleType, node: Node, count: int) -> float:
    """Return the seconds from `yr start` until a page and a call have been answered."""
    node.yr("stop")
    began = time.perf_counter()
    node.start()
    operations = kind.operations(node, count)
    operations["page"]()
    operations["call"]()
    return time.perf_counter() - began


def idle_percent(nodes: list[Node], seconds: float) -> list[float]:
    """Return how much of a core each daemon uses while nobody asks it anything."""
    time.sleep(seconds / 4)  # after a start, a master verifies and counts its records
    before = [node.cpu_seconds() for node in nodes]
    time.sleep(seconds)
    return [(node.cpu_seconds() - used) / seconds * 100 for node, used in zip(nodes, before)]


def compare(what: str, sides: list[Callable[[], object]]) -> None:
    """Time an operation on both nodes in turns."""
    rounds: list[list[float]] = []
    end = time.monotonic() + SECONDS_PER_OPERATION
    while len(rounds) < 10 or (time.monotonic() < end and len(rounds) < MAX_ROUNDS):
        rounds.append([timed(side) for side in sides])
    medians = [statistics.median(side) * 1000 for side in zip(*rounds[1:])]
    row(f"{what}, median ms", medians, f"{medians[1] / medians[0]:.2f} x (goal 1.2)")


def measure(name: str, scale: float, idle_seconds: float) -> None:
    """Print the figures of one kind."""
    kind = importlib.import_module(f"growth.kinds.{name}")
    counts = [int(kind.SIZE * scale) // 10, int(kind.SIZE * scale)]
    print(f"{name:44}{counts[0]:10}{counts[1]:10}", flush=True)
    with running("127.0.0.2") as tenth, running("127.0.0.3") as whole:
        nodes = [tenth, whole]
        sides = list(zip(nodes, counts))
        row("filling, s", [timed(functools.partial(kind.fill, *side)) for side in sides], "")
        row("restart until the first answers, s", [restart(kind, *side) for side in sides], "(goal 10)")
        row("idle CPU, % of a core", idle_percent(nodes, idle_seconds), "(goal 3)")
        for node in nodes:
            node.connect()
        heaps = [node.heap_bytes() for node in nodes]
        each = (heaps[1] - heaps[0]) / (counts[1] - counts[0])
        row("heap and stacks, MB", [heap / 1e6 for heap in heaps], f"{each:.0f} bytes each")
        compare("overview", [functools.partial(overview, node) for node in nodes])
        operations = [kind.operations(*side) for side in sides]
        for what in sorted(operations[0]):  # starts come last, because they add to the history
            compare(what, [of_node[what] for of_node in operations])
    if hasattr(kind, "peer"):
        kind.peer(counts)


def main() -> None:
    """Measure the kinds that are named, or all."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kinds", nargs="*", default=KINDS, help=" ".join(KINDS))
    parser.add_argument("--scale", type=float, default=1, help="multiplies all sizes")
    parser.add_argument("--idle", type=float, default=60, help="seconds for which the idle CPU is measured")
    options = parser.parse_args()
    for name in options.kinds:
        measure(name, options.scale, options.idle)


if __name__ == "__main__":
    main()
