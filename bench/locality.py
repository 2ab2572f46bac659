"""The share of a pipeline's bytes that moves between three nodes.

    make bench NAME=locality

Blocks are loaded, pass two stages, and are averaged. The bytes are those of all arguments.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
import yr
from sharing import connect_to, node

BLOCKS, BLOCK_MB, STAGES = 24, 30, 3
STAGE_SECONDS = 0.2  # of sleep, so that three nodes can share a small machine

Block = tuple[Any, list[str]]  # the values, and the nodes that have worked on them


def load(number: int) -> Block:
    time.sleep(STAGE_SECONDS)
    return np.full(BLOCK_MB << 17, float(number)), [os.environ["NODE_ID"]]


def transform(block: Block) -> Block:
    time.sleep(STAGE_SECONDS)
    return block[0] + 1, [*block[1], os.environ["NODE_ID"]]


def reduce(block: Block) -> Block:
    return float(block[0].mean()), [*block[1], os.environ["NODE_ID"]]


def measure(title: str, memory: tuple[int, int, int]) -> None:
    """Run the pipeline. Functions that differ in their options or imports do not share workers."""
    yr.init()
    first, middle, last = (
        yr.invoke(function).options(yr.InvokeOptions(cpu=1000, memory=megabytes))
        for function, megabytes in zip((load, transform, reduce), memory)
    )
    began = time.monotonic()
    results = yr.get([last.invoke(middle.invoke(middle.invoke(first.invoke(k)))) for k in range(BLOCKS)])
    seconds = time.monotonic() - began
    yr.finalize()
    assert [mean for mean, _ in results] == [k + 2 for k in range(BLOCKS)]
    moves = sum(source != target for _, path in results for source, target in zip(path, path[1:]))
    print(
        f"{title}: {moves * BLOCK_MB} of {BLOCKS * STAGES * BLOCK_MB} MiB moved ({moves / BLOCKS / STAGES:.0%}), "
        f"on {len({name for _, path in results for name in path})} nodes, in {seconds:.1f} s"
    )


def main() -> None:
    os.environ["YR_PYTHON"] = sys.executable
    with contextlib.ExitStack() as stack:
        master, _ = stack.enter_context(node("--master", "--port-policy=FIX"))
        for _ in range(2):
            stack.enter_context(node("--join", "127.0.0.1:22770", "--token-file", str(Path(master, "data/token"))))
        connect_to(master)
        for _ in range(3):
            measure("stages with the same options", (500, 500, 500))
            measure("stages with different options", (500, 600, 700))


if __name__ == "__main__":
    main()
