"""What a master's daemon costs when it is empty, and while each of many instances waits in a call.

make bench NAME=idle [ARGS="INSTANCES SECONDS"]
"""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path

import yr
from growth.node import Node, running

SETTLE_SECONDS = 2


class Sleeper:
    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)


def wakeups(pid: int) -> int:
    """Return how often the threads of a process have got a core."""
    return sum(int(path.read_text().split()[2]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def measure(node: Node, name: str, seconds: float) -> None:
    """Print one row of the table."""
    time.sleep(SETTLE_SECONDS)
    woken, used = wakeups(node.daemon), node.cpu_seconds()
    time.sleep(seconds)
    used, woken = node.cpu_seconds() - used, wakeups(node.daemon) - woken
    print(f"| {name} | {100 * used / seconds:.2f} | {woken / seconds:.0f} |", flush=True)


def main(count: int = 1000, seconds: int = 120) -> None:
    """The default time includes one of the garbage collections that Go forces every two minutes."""
    print("| master | % of a core | wakeups/s |\n|---|---|---|")
    with running("127.0.0.1") as node:
        measure(node, "empty", seconds)
        os.environ["YR_AGENT_SOCKET"] = str(Path(node.socket_path).with_name("yr.sock"))
        yr.init()
        sleeper = yr.instance(Sleeper).options(yr.InvokeOptions(cpu=0, memory=0))
        instances = [sleeper.invoke() for _ in range(count)]
        yr.get([instance.sleep.invoke(0) for instance in instances])
        calls = [instance.sleep.invoke(3600) for instance in instances]
        measure(node, f"{len(calls)} instances wait in a call", seconds)
        yr.finalize()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
