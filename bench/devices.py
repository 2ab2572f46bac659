"""Bytes from one process to another, in every way in turns. bench/devices.sh runs it.

Every way has a source and a reader process of its own, with memory that has been touched. A figure is the median
time of one transfer in a round, and then the median of the rounds; the bytes are compared after each round.
"""

from __future__ import annotations

import argparse
import contextlib
import ctypes
import json
import multiprocessing
import os
import resource
import socket
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
from peers.intervals import interval_of
from yr.datasystem import Blob, DeviceBlobList, HeteroClient, TransferEngine

YR = os.environ.get("YR_BINARY") or str(Path(__file__).resolve().parents[1] / "build" / "yr")
MB = 1 << 20
SHAPES = {"1 MB": [MB], "61 x 72 KB": [72 << 10] * 61, "16 MB": [16 * MB], "64 MB": [64 * MB], "256 MB": [256 * MB]}
GAP = 4096  # between blobs
ROUND_SECONDS = 0.25
THROUGH_NIXL = {"YR_DEVICE_TRANSPORT": "nixl", "UCX_TLS": "tcp", "UCX_PROTO_EMULATION_ENABLE": "y"}


class Way:
    """One end of a way. The source's `offer` returns what the reader's `prepare` needs."""

    def __init__(self, node: str) -> None:
        self.memory = np.ones(256 * MB + GAP, np.uint8)
        self.base: int = self.memory.ctypes.data
        self.open(node)

    def open(self, node: str) -> None:
        pass

    def lay_out(self, sizes: list[int]) -> None:
        self.sizes, self.starts = sizes, [i * (sizes[0] + GAP) for i in range(len(sizes))]

    def views(self) -> list[Any]:
        return [self.memory[start : start + size] for start, size in zip(self.starts, self.sizes)]

    def addresses(self, base: int) -> list[int]:
        return [base + start for start in self.starts]

    def as_source(self, sizes: list[int], mark: int) -> Any:
        self.lay_out(sizes)
        for view in self.views():
            view[:] = mark
        return self.offer()

    def as_reader(self, sizes: list[int], mark: int, offered: Any) -> float:
        self.lay_out(sizes)
        self.prepare(offered, mark)
        times, end = [], time.perf_counter() + ROUND_SECONDS
        while len(times) < 4 or time.perf_counter() < end:
            self.reset()
            begun = time.perf_counter()
            self.read()
            times.append(time.perf_counter() - begun)
        assert all(view.min() == mark == view.max() for view in self.views()), "the bytes did not arrive"
        return statistics.median(times[1:])

    def peak_mb(self) -> float:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024 - self.memory.nbytes / MB

    def offer(self) -> Any:
        return None

    def prepare(self, offered: Any, mark: int) -> None:
        self.offered = offered

    def reset(self) -> None:
        pass

    def read(self) -> None:
        raise NotImplementedError


class Memcpy(Way):
    """One copy of the sum, within the reader."""

    def prepare(self, offered: Any, mark: int) -> None:
        self.lay_out([sum(self.sizes)])
        self.source = np.full(self.sizes[0], mark, np.uint8)
        self.arguments = self.base, self.source.ctypes.data, self.sizes[0]

    def read(self) -> None:
        ctypes.memmove(*self.arguments)


class ProcessRead(Way):
    """The one system call by which yr reads another process of the node."""

    def offer(self) -> Any:
        return os.getpid(), self.base

    def prepare(self, offered: Any, mark: int) -> None:
        self.vectors = [np.array([*zip(self.addresses(at), self.sizes)], np.uint64) for at in (self.base, offered[1])]
        own, theirs = (ctypes.c_void_p(vector.ctypes.data) for vector in self.vectors)
        count = ctypes.c_ulong(len(self.sizes))
        self.call = ctypes.CDLL(None).process_vm_readv
        self.arguments = offered[0], own, count, theirs, count, ctypes.c_ulong(0)

    def read(self) -> None:
        self.call(*self.arguments)


class Tcp(Way):
    """One byte asks for the sum."""

    def offer(self) -> Any:
        self.lay_out([sum(self.sizes)])
        self.views()[0][:] = self.memory[0]
        listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.serve, args=(listener, self.views()[0]), daemon=True).start()
        return listener.getsockname()

    def serve(self, listener: socket.socket, data: Any) -> None:
        with listener, listener.accept()[0] as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while connection.recv(1):
                connection.sendall(data)

    def prepare(self, offered: Any, mark: int) -> None:
        self.lay_out([sum(self.sizes)])
        self.connection, self.into = socket.create_connection(offered), self.views()[0]

    def read(self) -> None:
        self.connection.send(b"?")
        self.connection.recv_into(self.into, 0, socket.MSG_WAITALL)


class Objects(Way):
    def open(self, node: str) -> None:
        self.keys = [f"{type(self).__name__}-{os.environ['WAY']}"]
        self.client = HeteroClient("127.0.0.1", int(node.split(":")[1]))
        self.client.init()

    def lay_out(self, sizes: list[int]) -> None:
        super().lay_out(sizes)
        self.blobs = [DeviceBlobList(0, [Blob(*blob) for blob in zip(self.addresses(self.base), sizes)])]


class Store(Objects):
    def prepare(self, offered: Any, mark: int) -> None:
        self.as_source(self.sizes, mark)

    def reset(self) -> None:
        self.client.delete(self.keys)

    def read(self) -> None:
        self.client.mset_d2h(self.keys, self.blobs)


class Load(Objects):
    def offer(self) -> None:
        self.client.delete(self.keys)
        self.client.mset_d2h(self.keys, self.blobs)

    def read(self) -> None:
        self.client.mget_h2d(self.keys, self.blobs, 0)


class Get(Objects):
    def offer(self) -> None:
        self.client.dev_mset(self.keys, self.blobs)

    def reset(self) -> None:
        self.client.dev_local_delete(self.keys)

    def read(self) -> None:
        self.client.dev_mget(self.keys, self.blobs, 0)


class Engine(Way):
    def open(self, node: str) -> None:
        os.environ["DATASYSTEM_HOST"], os.environ["DATASYSTEM_PORT"] = node.split(":")
        self.engine: Any = TransferEngine()
        self.engine.initialize("127.0.0.1:0")
        self.engine.register_memory(self.base, self.memory.nbytes)

    def offer(self) -> Any:
        return f"127.0.0.1:{self.engine.get_rpc_port()}", self.addresses(self.base)

    def prepare(self, offered: Any, mark: int) -> None:
        self.arguments = offered[0], self.addresses(self.base), offered[1], self.sizes

    def read(self) -> None:
        assert self.engine.batch_transfer_sync_read(*self.arguments).is_ok()


class Mooncake(Engine):
    def open(self, node: str) -> None:
        from mooncake import engine

        self.engine = engine.TransferEngine()
        assert self.engine.initialize("127.0.0.1", "P2PHANDSHAKE", "tcp", "") == 0
        assert self.engine.register_memory(self.base, self.memory.nbytes) == 0

    def read(self) -> None:
        assert self.engine.batch_transfer_sync_read(*self.arguments) == 0


class Nixl(Way):
    """UCX chooses its transport, unless UCX_TLS does."""

    def open(self, node: str) -> None:
        from nixl_cu12._api import nixl_agent, nixl_agent_config

        self.agent = nixl_agent(f"agent-{os.getpid()}", nixl_agent_config(backends=["UCX"]))
        self.agent.register_memory([(self.base, self.memory.nbytes, 0, "")], "DRAM")
        self.peer = None

    def offer(self) -> Any:
        return self.agent.get_agent_metadata(), self.base

    def prepare(self, offered: Any, mark: int) -> None:
        self.peer = self.peer or self.agent.add_remote_agent(offered[0])
        lists = [[(*blob, 0) for blob in zip(self.addresses(base), self.sizes)] for base in (self.base, offered[1])]
        own, theirs = (self.agent.get_xfer_descs(blobs, "DRAM") for blobs in lists)
        self.transfer = self.agent.initialize_xfer("READ", own, theirs, self.peer)

    def read(self) -> None:
        state = self.agent.transfer(self.transfer)
        while state == "PROC":
            state = self.agent.check_xfer_state(self.transfer)
        assert state == "DONE"


# name: the way, the reader's node, the floor, more environment
WAYS: dict[str, tuple[type[Way], int, str, dict[str, str]]] = {
    "memcpy": (Memcpy, 0, "memcpy", {}),
    "process_vm_readv": (ProcessRead, 0, "memcpy", {}),
    "mset_d2h": (Store, 0, "memcpy", {}),
    "mget_h2d": (Load, 0, "memcpy", {}),
    "dev_mget, one node": (Get, 0, "memcpy", {}),
    "TransferEngine, one node": (Engine, 0, "memcpy", {}),
    "NIXL": (Nixl, 0, "memcpy", {}),
    "TCP stream": (Tcp, 1, "TCP stream", {}),
    "dev_mget, two nodes": (Get, 1, "TCP stream", {}),
    "TransferEngine, two nodes": (Engine, 1, "TCP stream", {}),
    "dev_mget through NIXL": (Get, 1, "TCP stream", THROUGH_NIXL),
    "NIXL over TCP": (Nixl, 1, "TCP stream", {"UCX_TLS": "tcp"}),
    "Mooncake over TCP": (Mooncake, 1, "TCP stream", {}),
}
# a way of yr, the peer to compare it with, and the shape
COMPARISONS = [
    ("dev_mget through NIXL", "NIXL over TCP", "64 MB"),
    ("dev_mget, one node", "NIXL", "1 MB"),
    ("TransferEngine, one node", "NIXL", "1 MB"),
    ("dev_mget, two nodes", "Mooncake over TCP", "1 MB"),
    ("TransferEngine, two nodes", "Mooncake over TCP", "1 MB"),
]


def end(connection: Any, name: str, node: str) -> None:
    kind, _, _, env = WAYS[name]
    os.environ.update(env, WAY=str(list(WAYS).index(name)), MC_LOG_LEVEL="ERROR", NIXL_LOG_LEVEL="ERROR")
    way = kind(node)
    while True:
        method, *arguments = connection.recv()
        connection.send(getattr(way, method)(*arguments))


@contextlib.contextmanager
def started(name: str, node: str) -> Iterator[Any]:
    def call(*request: Any) -> Any:
        ours.send(request)
        return ours.recv()

    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.get_context("spawn").Process(target=end, args=(theirs, name, node))
    process.start()
    theirs.close()
    try:
        yield call
    finally:
        process.kill()
        process.join()


@contextlib.contextmanager
def node(*role: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as prefix:
        settings = ["-s", 'values.host_ip="127.0.0.1"', "-s", "values.shared_memory_num=2048", "--token", "0" * 32]
        said = subprocess.check_output([YR, "start", *role, *settings, "--log-dir-prefix", prefix, "-o", "json"])
        try:
            yield json.loads(said)["server_address"]
        finally:
            subprocess.run([YR, "stop", "--log-dir-prefix", prefix], check=True, capture_output=True)


def measure(name: str, nodes: list[str], rounds: int) -> tuple[list[tuple[float, float]], float]:
    """Returns for each shape the seconds, and the floor's as a part of them. Idle peers spin, so they take turns."""
    _, at, floor, _ = WAYS[name]
    with contextlib.ExitStack() as stack:
        pairs = [[stack.enter_context(started(way, nodes[n])) for n in (0, at)] for way in (name, floor)]
        figures = []
        for sizes in SHAPES.values():
            times = [
                [reader("as_reader", sizes, mark, source("as_source", sizes, mark)) for source, reader in pairs]
                for mark in range(2, 2 + rounds)
            ]
            figures.append((statistics.median(t for t, _ in times), statistics.median(f / t for t, f in times)))
        return figures, max(call("peak_mb") for call in pairs[0])


def compare(nodes: list[str], rounds: int) -> None:
    """Prints yr's rate as a part of each peer's, with a 95 % interval. Idle peers spin, so each turn has new ones."""

    def rate(name: str, sizes: list[int]) -> float:
        with started(name, nodes[0]) as source, started(name, nodes[WAYS[name][1]]) as reader:
            return sum(sizes) / reader("as_reader", sizes, 2, source("as_source", sizes, 2)) / 1e9

    for ours, peer, shape in COMPARISONS:
        turns = [(rate(ours, SHAPES[shape]), rate(peer, SHAPES[shape])) for _ in range(rounds)]
        own, theirs = map(statistics.median, zip(*turns))
        part = "{:.2f} ({:.2f} to {:.2f})".format(*interval_of([a / b for a, b in turns]))
        print(f"{ours}, {shape}: {own:.2f} GB/s, {part} of {peer} ({theirs:.2f} GB/s)", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--without", nargs="*", default=[], help="words in the names of ways to leave out")
    parser.add_argument("--peers", action="store_true", help="only the comparisons with peers, in turns")
    options = parser.parse_args()
    if options.peers and options.rounds < 2:
        parser.error("an interval needs at least two rounds")
    failed = []
    with node("--master") as first, node("--join", first) as second:
        if options.peers:
            compare([first, second], options.rounds)
            return
        print(f"{'GB/s (x floor)':26}", *(f"{shape:>14}" for shape in SHAPES), "  MB beside the tensors")
        for name in WAYS:
            if any(word.lower() in name.lower() for word in options.without):
                continue
            try:
                figures, peak = measure(name, [first, second], options.rounds)
            except (EOFError, ConnectionError):
                print(f"{name:26} failed; the reason is above")
                failed.append(name)
                continue
            cells = [f"{sum(s) / t / 1e9:.2f} ({part:.2f})" for s, (t, part) in zip(SHAPES.values(), figures)]
            print(f"{name:26}", *(f"{cell:>14}" for cell in cells), f"{peak:8.0f}", flush=True)
    if failed:
        raise SystemExit(f"not measured: {'; '.join(failed)}. Fix the errors above, or leave them out with --without.")


if __name__ == "__main__":
    main()
