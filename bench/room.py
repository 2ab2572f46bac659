"""How long work waits when an idle worker of another kind holds all cores of a node.

    make bench-room [ARGS=ROUNDS]

Each figure is the time to an answer, which includes starting a worker. Its floor is the same on an empty node.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections import defaultdict
from pathlib import Path
from typing import Callable

import yr
from write_through import BINARY, timed
from yr import actors

CPU = 1000
URL = "http://127.0.0.1:8888/invocations/default/bench/idle/"


class Idle(actors.Actor[int]):
    def answer(self) -> int:
        return 1


def answer() -> int:
    return 1


def kinds() -> dict[str, Callable[[], object]]:
    """One request of each kind. Its worker reserves the whole node."""
    actors.register(Idle, cpu=CPU)
    function, task = yr.invoke(answer).options(yr.InvokeOptions(cpu=CPU)), yr.task(cpu=CPU)(answer)
    return {
        "call": lambda: yr.get(function.invoke()),
        "request": lambda: urllib.request.urlopen(URL, b"{}").read(),
        "task": lambda: task.start().result(),
        "actor": lambda: Idle.named("one").answer(),
    }


def measure(rounds: int) -> None:
    work, times = kinds(), defaultdict(list)
    for _ in range(rounds):
        for asker, ask in work.items():
            work["call"]()
            time.sleep(3)  # the worker of a function ends after 2 s, and leaves the node empty
            times[asker, "an empty node"].append(timed(ask))
            for holder in sorted(work.keys() - {asker}):
                work[holder]()
                time.sleep(0.2)
                times[asker, f"an idle {holder}"].append(timed(ask))
    for (asker, place), seconds in times.items():
        middle, floor = statistics.median(seconds), statistics.median(times[asker, "an empty node"])
        print(f"{asker:8} after {place:16} {middle * 1000:7.1f} ms  {(middle - floor) * 1000:+7.1f} ms")


def main() -> None:
    with tempfile.TemporaryDirectory() as prefix, tempfile.TemporaryDirectory() as code:

        def command(*words: str) -> None:
            subprocess.run([BINARY, "--log-dir-prefix", prefix, *words], check=True, stdout=subprocess.DEVNULL)

        os.environ.update(YR_MASTER_INFO_PATH=f"{prefix}/yr_current_master_info", YR_PYTHON=sys.executable)
        command("start", "--master", "--port-policy=FIX", '-svalues.host_ip="127.0.0.1"', f"-svalues.cpu_num={CPU}")
        try:
            Path(code, "app.py").write_text("def handler(event, context):\n    return 1\n")
            command("deploy", f"{code}/app.py:handler", "--name", "bench/idle", "--cpu", str(CPU))
            yr.init()
            measure(int(sys.argv[1]) if sys.argv[1:] else 5)
            yr.finalize()
        finally:
            command("stop")


if __name__ == "__main__":
    main()
