"""The rates of cached and replicated keys on two nodes, beside the modes that stand for them in release 0.4.0.

Both clusters run at once, and this SDK uses them in turns. Usage: promises.py THIS_BINARY RELEASED_BINARY
"""

from __future__ import annotations

import itertools
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from statistics import median

from yr.datasystem import KVClient, WriteMode

ROUNDS, ROUND_SECONDS = 31, 0.1
PROMISES = {
    WriteMode.CACHE: {"write_mode": WriteMode.NONE_L2_CACHE_EVICT},
    WriteMode.REPLICATED: {"second_holder": True},
}


def start(stack: ExitStack, binary: str, network: str) -> KVClient:
    work = stack.enter_context(tempfile.TemporaryDirectory())
    for number, role in enumerate([["--master"], [f"--join={network}.1", f"--token-file={work}/1/data/token"]], 1):
        yr = [binary, f"--log-dir-prefix={work}/{number}"]
        stack.callback(subprocess.run, [*yr, "stop", "--force"], capture_output=True)
        command = [*yr, "start", *role, f"--host={network}.{number}", "--shared-memory=1G"]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    client = KVClient(f"{network}.1", 31501)
    client.init()
    return client


def rate(call: Callable[[str], object], keys: list[str]) -> float:
    began, count = time.perf_counter(), 0
    while (elapsed := time.perf_counter() - began) < ROUND_SECONDS:
        for key in keys:
            call(key)
        count += len(keys)
    return count / elapsed


def read(client: KVClient, key: str) -> object:
    return client.get([key])


def main() -> None:
    with ExitStack() as stack:
        new, old = start(stack, sys.argv[1], "127.0.1"), start(stack, sys.argv[2], "127.0.2")
        time.sleep(5)  # the slots spread over both nodes
        print(f"{'calls a second':26}{'yr':>8}{'0.4.0':>8}")
        for (promise, options), size in itertools.product(PROMISES.items(), (64, 1 << 20)):
            count = 1000 if size == 64 else 64  # enough that about half are at home on each node of each cluster
            keys, value = [f"{promise.name}:{size}:{i}" for i in range(count)], b"x" * size
            writes = partial(new.set, val=value, write_mode=promise), partial(old.set, val=value, **options)
            for name, calls in (("set", writes), ("get", (partial(read, new), partial(read, old)))):
                rounds = [[rate(call, keys) for call in calls] for _ in range(ROUNDS)]
                ours, theirs = map(median, zip(*rounds))
                ratio = median(a / b for a, b in rounds)
                print(f"{promise.name:11}{name} {size:9} B{ours:8.0f}{theirs:8.0f}{ratio:8.2f} times", flush=True)


if __name__ == "__main__":
    main()
