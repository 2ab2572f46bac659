"""What a tenant's checks and protection cost, and what it notices of another that fills memory, disk and queues.

make bench NAME=sharing ARGS=tenants
"""

from __future__ import annotations

import contextlib
import functools
import http.client
import itertools
import json
import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing.synchronize import Event
from pathlib import Path

import yr
from sharing import SPAWN, command, connect_to, node
from write_through import timed
from yr.datasystem import KVClient, WriteMode

ROUNDS, TURNS = 5, 60
COUNTS = {"call": 2000, "large get": 20, "start": 6, "named start": 6}  # in a round
LARGE = 16 << 20  # bytes
CACHE = {f"page-{i}": bytes(100_000 if i % 5 == 0 else 1000) for i in range(200)}
OPTIONS = ("--master", "-svalues.ds_worker.spill=true", f"-sds_worker.args.spill_size_limit={500 << 20}")
Times = dict[str, float]  # seconds, by what was measured


@yr.instance
class Holder:
    def ping(self) -> None:
        pass


def token_of(prefix: str, tenant: str) -> str:
    return command(prefix, "token", "create", "--tenant", tenant, "--role", "developer").decode().strip()


def keys_of(token: str) -> KVClient:
    client = KVClient("127.0.0.1", 31501, token=token, req_timeout_ms=2000)
    client.init()
    return client


@functools.cache
def connect(prefix: str, token: str) -> dict[str, Callable[[], float]]:
    """Makes this process a driver. Returns what times a call, a large get, and the starts of instances."""

    def start(name: str) -> float:
        began = time.perf_counter()
        instance = Holder.options(yr.InvokeOptions(name=name, cpu=300)).invoke()
        yr.get(instance.ping.invoke())
        seconds = time.perf_counter() - began
        instance.terminate(True)
        time.sleep(0.05)
        return seconds

    def get_large() -> float:
        result = large.invoke()
        yr.wait([result])
        return timed(lambda: yr.get(result))

    connect_to(prefix)
    os.environ["YR_EDITION"] = "0.4"  # only the clusters differ
    yr.init(yr.Config(auth_token=token))
    echo, large = yr.invoke(lambda: 1), yr.invoke(lambda: memoryview(bytes(LARGE)))
    return {
        "call": lambda: timed(lambda: yr.get(echo.invoke())),
        "large get": get_large,
        "start": lambda: start(""),
        "named start": lambda: start(os.urandom(4).hex()),
    }


def sample(prefix: str, token: str, what: str, count: int) -> list[float]:
    return [connect(prefix, token)[what]() for _ in range(count)]


def program(prefix: str, token: str) -> Times:
    times = {what: statistics.median(sample(prefix, token, what, count)) for what, count in COUNTS.items()}
    yr.finalize()
    return times


def measure(prefix: str, token: str) -> Times:
    with ProcessPoolExecutor(1, SPAWN) as process:
        return process.submit(program, prefix, token).result()


def report(title: str, floors: list[Times], rounds: list[Times]) -> None:
    for what in floors[0]:
        floor, seconds = (statistics.median(times[what] for times in side) for side in (floors, rounds))
        print(f"{title}: a {what} takes {seconds * 1000:.3f} ms against {floor * 1000:.3f} ({seconds / floor:.2f} x)")


def compare_with_default(protection: str) -> None:
    """Measures default and a tenant in short turns. A turn's best time counts, which other load changes least."""
    setting = f'-svalues.tenants.protection="{protection}"'
    with node(*OPTIONS, "--port-policy=RANDOM", "--edition=0.6", setting) as (prefix, _):
        drivers = {token_of(prefix, tenant): ProcessPoolExecutor(1, SPAWN) for tenant in ("default", "shop")}
        turns: dict[str, list[Times]] = {token: [{} for _ in range(TURNS)] for token in drivers}
        for what, turn, (token, driver) in itertools.product(COUNTS, range(TURNS), drivers.items()):
            count = max(1, COUNTS[what] // TURNS)
            turns[token][turn][what] = min(driver.submit(sample, prefix, token, what, count).result())
        for driver in drivers.values():
            driver.submit(yr.finalize).result()
            driver.shutdown()
    report(f"a tenant with {protection} against default", *turns.values())


def run_away(token: str, full: Event) -> None:
    """Adds keys, jobs and background calls until each is refused, and goes on trying until it is terminated."""
    keys, connection = keys_of(token), http.client.HTTPConnection("127.0.0.1", 8888)
    job = json.dumps({"command": "sleep 3600", "resources": {"license": 1}})
    while True:
        for path, body in ("/yr/v1/jobs", job), ("/invocations/lab/bench/slow/", "{}"):
            status = 0
            while status != 429:
                connection.request("POST", path, body, {"X-Auth": token, "X-Invoke-Type": "async"})
                response = connection.getresponse()
                status, text = response.status, response.read()
                assert status < 300 or status == 429, text
        with contextlib.suppress(RuntimeError):
            while True:
                keys.set(os.urandom(8).hex(), bytes(1 << 20))
        full.set()


@contextlib.contextmanager
def runaway_tenant(prefix: str) -> Iterator[None]:
    token, full = token_of(prefix, "lab"), SPAWN.Event()
    with tempfile.TemporaryDirectory() as code:
        Path(code, "app.py").write_text("import time\ndef handler(event, context):\n    time.sleep(5)\n")
        one_at_a_time = ("--max=1", "--concurrency=1")
        command(prefix, "deploy", f"{code}/app.py:handler", "--name=bench/slow", *one_at_a_time, "--token", token)
    process = SPAWN.Process(target=run_away, args=(token, full), daemon=True)
    process.start()
    try:
        assert full.wait(90), "lab has not reached its limits"
        yield
    finally:
        process.terminate()


def main() -> None:
    os.environ.pop("YR_EDITION", None)
    for protection in ("users", "landlock") if os.geteuid() == 0 else ("landlock",):
        compare_with_default(protection)
    one_license = """-sfunction_agent.args.custom_resources='{"license": 1}'"""
    with node(*OPTIONS, "--port-policy=FIX", "--edition=0.6", one_license) as (prefix, _):
        token, alone, unchecked = token_of(prefix, "shop"), [], []
        with node(*OPTIONS, "--port-policy=RANDOM") as (old, _):
            old_token = token_of(old, "shop")
            for _ in range(ROUNDS):
                unchecked.append(measure(old, old_token))
                alone.append(measure(prefix, token))
        report("edition 0.6 against none", unchecked, alone)
        keys = keys_of(token)
        keys.mset(list(CACHE), list(CACHE.values()), WriteMode.NONE_L2_CACHE_EVICT)
        with runaway_tenant(prefix):
            report("beside a runaway tenant", alone, [measure(prefix, token) for _ in range(ROUNDS)])
            print(f"{sum(keys.exist(list(CACHE)))} of {len(CACHE)} cached keys are left")
            print(*command(prefix, "status").decode().partition("Tenants at a limit")[1:], sep="", end="")


if __name__ == "__main__":
    main()
