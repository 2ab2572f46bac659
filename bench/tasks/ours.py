"""yr's side: one node. Tasks of three steps have default options, and the others have a worker for each core."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import select
import socket
import statistics
import time
from pathlib import Path

import msgpack
import yr
from node import ROOT, YR, Node

CORES = len(os.sched_getaffinity(0))
CLIENT = ROOT / "build" / "tools" / "multinode" / "bin"


def sync_ms(folder: Path) -> float:
    times = []
    with open(folder / "floor", "wb", buffering=0) as file:
        for _ in range(200):
            began = time.perf_counter()
            file.write(bytes(256))
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - began)
    return 1000 * statistics.median(times)


@contextlib.contextmanager
def cluster(folder: Path):
    with Node(folder, YR_PYTHON=str(CLIENT / "python")).start(cpu=1000 * CORES) as node, node.driver():
        yield node


@yr.task(concurrency=CORES)
def echo(n):
    return n


@contextlib.contextmanager
def mapped(folder: Path):
    with cluster(folder):
        yield lambda count: yr.tasks.results(echo.map(range(count)))


@contextlib.contextmanager
def singly(folder: Path):
    with cluster(folder):
        yield lambda count: yr.tasks.results([echo.start(n) for n in range(count)])


@yr.step
def add(n, more):
    return n + more


@yr.task
def three_steps(n):
    return add(add(add(n, 1), 1), -2)


@contextlib.contextmanager
def stepped(folder: Path):
    with cluster(folder):
        yield lambda count: yr.tasks.results([three_steps.start(n) for n in range(count)])


@yr.step
async def add_async(n, more):
    return n + more


@yr.task(worker_concurrency=1000)
async def three_async_steps(n):
    return await add_async(await add_async(await add_async(n, 1), 1), -2)


@contextlib.contextmanager
def shared(folder: Path):
    with cluster(folder):
        yield lambda count: yr.tasks.results([three_async_steps.start(n) for n in range(count)])


@contextlib.contextmanager
def shared_mapped(folder: Path):
    with cluster(folder):
        yield lambda count: yr.tasks.results(three_async_steps.map(range(count)))


@yr.step
async def slow_answer():
    yr.tasks.progress(os.getpid())
    await asyncio.sleep(3600)


@yr.task(worker_concurrency=1000)
async def ask():
    await slow_answer()


def waiting(folder: Path) -> None:
    """The memory of async tasks that each await a slow step."""

    def resident_kb(pid: int) -> int:
        return int(re.search(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1])

    with cluster(folder):
        worker = next(ask.start().progress())
        before = resident_kb(worker)
        runs = [ask.start() for _ in range(999)]
        assert {next(run.progress()) for run in runs} == {worker}
        after = resident_kb(worker)
        print(f"1000 tasks await a step in one worker of {after / 1024:.0f} MiB: {(after - before) / 999:.0f} kB each")


def callers(folder: Path) -> None:
    """64 connections, each of which starts a task when its last start is on disk. The tasks run later."""
    with cluster(folder) as node:
        start = {"queue": echo._origin.find()["queue"], "inputs": [b"[[1], {}]"], "delay": 3600}
        host, port = node.address.split(":")
        head = (
            f"POST /yr/v1/tasks HTTP/1.1\r\nHost: yr\r\nX-Auth: {node.token}\r\nContent-Type: application/msgpack\r\n"
        )

        def ask(line: socket.socket) -> None:
            body = msgpack.packb({**start, "request": os.urandom(16).hex()})
            line.sendall(f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body)

        with contextlib.ExitStack() as stack, select.epoll() as ready:
            lines = [stack.enter_context(socket.create_connection((host, int(port)))) for _ in range(64)]
            by_number, done, began = {line.fileno(): line for line in lines}, 0, time.perf_counter()
            for line in lines:
                ready.register(line, select.EPOLLIN)
                ask(line)
            while done < 60_000:
                for number, _ in ready.poll():
                    assert by_number[number].recv(4096).startswith(b"HTTP/1.1 200")
                    ask(by_number[number])
                    done += 1
            print(f"64 callers over HTTP start {done / (time.perf_counter() - began):.0f} tasks a second")


def sleepers(folder: Path) -> None:
    """What tasks cost that sleep for a day."""
    nap = yr.task(name="nap", concurrency=CORES)(lambda _: yr.tasks.sleep(86400))
    with cluster(folder) as node:
        print(f"without tasks the daemon has {memory(node)}")
        for total in (100_000, 200_000):
            last = nap.map(range(100_000))[-1]
            while "sleeps" not in last.status().reason or json.loads(node.yr("list", "instances", "-o", "json")):
                time.sleep(1)
            print(f"{total:9} asleep: no worker is left, the daemon has {memory(node)}")


def memory(node: Node) -> str:
    assert node.ask("POST", "/yr/v1/debug/gc")[0] < 300
    resident = re.search(r"^process_resident_memory_bytes (\S+)", node.http("/metrics"), re.M)[1]
    return f"{float(resident) / 2**20:.0f} MiB"


def backlog(folder: Path) -> None:
    """The only worker is held while a queue grows; at each length it is let through 20 000 of the oldest."""

    @yr.task(concurrency=1)
    def held(gate):
        while gate and not os.path.exists(gate):
            time.sleep(0.005)

    step, lengths = 20_000, (100_000, 300_000, 1_000_000)
    gates = [folder / f"gate{n}" for n in range(len(lengths) + 1)]
    with cluster(folder) as node:
        lasts = [held.map([str(gate)] + [""] * (step - 1))[-1] for gate in gates]
        waiting = step * len(gates)
        for length, gate, last in zip(lengths, gates, lasts):
            began = time.perf_counter()
            for _ in range(waiting, length, step):
                held.map([""] * step)
            start, size = (time.perf_counter() - began) / (length - waiting), memory(node)
            began = time.perf_counter()
            gate.touch()
            last.result()
            run, waiting = (time.perf_counter() - began) / step, length - step
            print(f"{length:9} waiting: a start {start * 1e6:.0f} us, a run {run * 1e6:.0f} us, the daemon has {size}")


def multinode(folder: Path) -> None:
    """From before the client's start() to the first line of the function."""
    project = Path(__file__).parent / "project"
    with cluster(folder) as node:
        node.yr("multinode", "login")
        node.run(YR, "multinode", "--", CLIENT / "multinode", "deploy", project, "--project-name=bench")
        cold, *warm = json.loads(node.run(CLIENT / "python", project / "main.py"))
    print(f"multinode: the first task begins after {cold:.0f} ms, later ones after {statistics.median(warm):.0f} ms")
