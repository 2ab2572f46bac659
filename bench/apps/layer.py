"""The rate of calls through ``yr.ray``, as a share of the rate through yr's own API, in turns on one node."""

from __future__ import annotations

import statistics
import tempfile
import time
from typing import Any, Callable

import yr
from systems import on_yr

ROUNDS = 9


def small() -> int:
    return 1


class Small:
    def call(self) -> int:
        return 1


def seconds(get: Callable[[Any], Any], call: Callable[[], Any], batch: int, batches: int) -> float:
    for _ in range(3):  # the other API's idle workers hold the cores at first
        get([call() for _ in range(1000)])
    began = time.perf_counter()
    for _ in range(batches):
        get([call() for _ in range(batch)])
    return time.perf_counter() - began


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="apps-") as folder, on_yr(256, 1, folder) as ray:
        instance, actor = yr.instance(Small).with_options(cpu=0).invoke(), ray.remote(Small).remote()
        pairs = {
            "function": (yr.invoke(small).with_options(cpu=1000).invoke, ray.remote(small).remote),
            "method": (instance.call.invoke, actor.call.remote),
        }
        for name, (own, layered) in pairs.items():
            for size in ((1, 1000), (1000, 20)):
                shares = [seconds(yr.get, own, *size) / seconds(ray.get, layered, *size) for _ in range(ROUNDS)]
                print(f"{name}, {size[0]} at a time: yr.ray has {statistics.median(shares):.2f} of yr's own rate")


if __name__ == "__main__":
    main()
