"""Tasks of three steps and saved calls of actors on yr and on Restate, in turns. bench/restate.sh runs this.

Each caller is a coroutine that waits for one result before it asks for the next. Both systems have one node, sync
before they answer, and run the handlers with the same Python. Each stays up while the other is measured.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import itertools
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path

import restate
import yr
from node import ROOT, Node, until
from ours import CORES, sync_ms, three_async_steps

# A request gets the number of its caller and a value, which must come back.
Request = Callable[[int, int], Awaitable[int]]
# The requests of one system, by kind of work and then by the name of their row.
Rows = dict[str, dict[str, Request]]

PROGRAMS = Path(sys.executable).parent
INGRESS, ADMIN, HANDLERS = "127.0.0.1:8080", "127.0.0.1:9070", "127.0.0.1:9080"
GOALS = {"tasks": 3, "actors": 5}


class Counter(yr.actors.Actor[int]):
    def add(self, n: int) -> int:
        self.state += n
        return n


class BareClient:
    """Posts JSON over one HTTP/1.1 connection for each caller. It costs a fraction of what a library's client does."""

    def __init__(self, stack: contextlib.AsyncExitStack, address: str, headers: str = "") -> None:
        self.stack = stack
        self.address = address
        self.headers = f"Host: {address}\r\nContent-Type: application/json\r\n{headers}"
        self.connections: dict[int, tuple[asyncio.StreamReader, asyncio.StreamWriter]] = {}

    async def post(self, caller: int, path: str, value: object) -> int:
        if caller not in self.connections:
            self.connections[caller] = await asyncio.open_connection(*self.address.split(":"))
            self.stack.callback(self.connections[caller][1].close)
        reader, writer = self.connections[caller]
        body = json.dumps(value)
        writer.write(f"POST {path} HTTP/1.1\r\n{self.headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        head = await reader.readuntil(b"\r\n\r\n")
        answer = await reader.readexactly(int(re.findall(rb"(?i)content-length: (\d+)", head)[0]))
        assert head.startswith(b"HTTP/1.1 200"), head + answer
        return json.loads(answer)


@contextlib.asynccontextmanager
async def on_yr(folder: Path) -> AsyncIterator[Rows]:
    async def task(_: int, n: int) -> int:
        return await (await three_async_steps.start_async(n))

    async with contextlib.AsyncExitStack() as stack:
        node = stack.enter_context(Node(folder, YR_PYTHON=sys.executable).start(cpu=1000 * CORES))
        stack.enter_context(node.driver())
        yr.actors.register(Counter)
        bare = BareClient(stack, node.address, f"X-Auth: {node.token}\r\n")
        yield {
            "tasks": {"yr, its client": task},
            "actors": {"yr, bare HTTP": lambda caller, n: bare.post(caller, f"/actors/Counter/{caller}/add", {"n": n})},
        }


@contextlib.contextmanager
def running(folder: Path, command: str, **env: str) -> Iterator[None]:
    program, *options = command.split()
    with subprocess.Popen(
        [PROGRAMS / program, *options], cwd=folder, env=os.environ | env, stdout=subprocess.DEVNULL
    ) as process:
        try:
            yield
        finally:
            process.terminate()


def register_handlers() -> bool:
    """Returns False while Restate or Granian is still starting."""
    body = json.dumps({"uri": f"http://{HANDLERS}"}).encode()
    request = urllib.request.Request(f"http://{ADMIN}/deployments", body, {"Content-Type": "application/json"})
    try:
        urllib.request.urlopen(request).close()
        urllib.request.urlopen(f"http://{INGRESS}/restate/health").close()
    except OSError:
        return False
    return True


@contextlib.asynccontextmanager
async def on_restate(folder: Path, workers: int) -> AsyncIterator[Rows]:
    """The server has its default settings, with which it syncs its log.

    Even without telemetry it tries to reach GitHub once, and logs an error because bench/offline.sh has no way out.
    """
    server = "restate-server --no-logo --bind-ip 127.0.0.1 --advertised-host 127.0.0.1 --listen-mode tcp"
    granian = "granian restate_app:app --interface asginl --http 2 --no-ws --loop uvloop --port 9080"
    async with contextlib.AsyncExitStack() as stack:
        stack.enter_context(running(folder, f"{granian} --workers {workers}"))
        stack.enter_context(running(folder, server, RESTATE_DISABLE_TELEMETRY="true", RESTATE_LOG_FILTER="error"))
        until(register_handlers, 60)
        client = await stack.enter_async_context(restate.create_client(f"http://{INGRESS}"))
        bare = BareClient(stack, INGRESS)

        async def call(service: str, n: int, key: str | None = None) -> int:
            headers = {"Content-Type": "application/json"}
            return int(await client.generic_call(service, "run", b"%d" % n, key=key, headers=headers))

        yield {
            # A workflow has an id and keeps its result, as a task does. A handler does less, and is faster.
            "tasks": {
                "Restate's workflow, its client": lambda _, n: call("Flow", n, uuid.uuid4().hex),
                "Restate's handler, its client": lambda _, n: call("Steps", n),
                "Restate's handler, bare HTTP": lambda caller, n: bare.post(caller, "/Steps/run", n),
            },
            "actors": {
                "Restate's object, bare HTTP": lambda caller, n: bare.post(caller, f"/Counter/{caller}/add", {"n": n})
            },
        }


async def rate(request: Request, callers: int, seconds: float) -> float:
    """Returns the requests per second. Callers begin requests for `seconds`, and the last ones are awaited."""
    numbers = itertools.count(1)
    began = time.perf_counter()

    async def repeat(caller: int) -> None:
        while time.perf_counter() - began < seconds:
            n = next(numbers)
            assert await request(caller, n) == n

    await asyncio.gather(*map(repeat, range(callers)))
    return (next(numbers) - 1) / (time.perf_counter() - began)


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):7.{digits}f} ({min(values):.{digits}f} to {max(values):.{digits}f})"


async def compare(rows: dict[str, Request], callers: int, rounds: int, seconds: float) -> None:
    """Prints the rates, and the first row's ratios to the others. One more round comes first, as a warm-up."""
    rates: dict[str, list[float]] = {name: [] for name in rows}
    for _ in range(1 + rounds):
        for name, request in rows.items():
            rates[name].append(await rate(request, callers, seconds))
    ours = next(iter(rates.values()))
    for name, values in rates.items():
        line = f"  {name:32}{spread(values[1:], 0):24} a second"
        if values is not ours:
            line += f"; yr's ratio {spread([our / their for our, their in zip(ours[1:], values[1:])], 2)}"
        print(line, flush=True)


async def main(options: argparse.Namespace, top: Path) -> None:
    rounds, seconds = (3, 0.6) if options.quick else (int(os.environ.get("YR_ROUNDS", 5)), 2.0)
    print(f"an append with fdatasync takes {sync_ms(top):.3f} ms here; medians of {rounds} rounds (least to most)")
    async with contextlib.AsyncExitStack() as stack:
        systems = [await stack.enter_async_context(on_yr(top))]
        if not options.only:
            systems.append(await stack.enter_async_context(on_restate(top, options.granian_workers)))
        for work, callers in itertools.product(options.work or GOALS, options.callers):
            print(f"{work}, {callers} at a time; the goal is a ratio of {GOALS[work]}")
            rows = {name: request for system in systems for name, request in system[work].items()}
            await compare(rows, callers, rounds, seconds)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="bench/restate.sh", description=__doc__)
    parser.add_argument("work", nargs="*", help="tasks or actors; both by default")
    parser.add_argument("--quick", action="store_true", help="three short rounds, which take less than a minute")
    parser.add_argument("--only", choices=["yr"], help="do not start Restate")
    parser.add_argument("--callers", type=int, nargs="+", default=[1, 64])
    parser.add_argument("--granian-workers", type=int, default=1, help="one is fastest on two cores")
    arguments = parser.parse_args()
    if not set(arguments.work) <= set(GOALS):
        parser.error("the kinds of work are tasks and actors")
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:  # /tmp may be memory
        asyncio.run(main(arguments, Path(scratch)))
