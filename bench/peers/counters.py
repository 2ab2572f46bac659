"""Durable counters and locks on three masters of yr and on three members of etcd, which both sync before they respond.

Each client is a process, and the clients are spread over the members. A lone client uses the leader of etcd.
etcd has no increment, so its clients send a transaction that compares the value which they saw last, and returns the
current value if that fails. They keep one lease for all their locks. So without contention, both systems take one
request for an increment and two for a lock with its release.
"""

from __future__ import annotations

import argparse
import itertools
import multiprocessing
import os
import subprocess
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from types import SimpleNamespace
from typing import Any

import pyetcd
from pyetcd import etcdrpc
from yr.datasystem import KVClient, WriteMode

WORKLOADS = ["own-counters", "shared-counter", "own-locks"]
OWN_KEYS = 12  # that a client uses in turn, so that no figure depends on the node of one key
START_SECONDS = 60
FORK = multiprocessing.get_context("fork")  # the parent never connects, because gRPC does not survive a fork


class Yr:
    """A client of yr."""

    hosts = ("127.0.0.2", "127.0.0.3", "127.0.0.4")

    def __init__(self, number: int) -> None:
        self._client = KVClient(self.hosts[number % 3], 31501, req_timeout_ms=START_SECONDS * 1000)
        self._client.init()

    @classmethod
    def start(cls, stack: ExitStack, work: Path) -> None:
        (work / "token").touch(0o600)
        (work / "token").write_text(os.urandom(24).hex())
        options = ["--master", "--edition=0.6", f"--masters={','.join(cls.hosts)}", f"--token-file={work}/token"]
        starts = []
        for host in cls.hosts:
            yr = [os.environ["YR_BINARY"], f"--log-dir-prefix={work / host}"]
            stack.callback(subprocess.run, [*yr, "stop", "--force"], capture_output=True)
            command = [*yr, "start", *options, f"--host={host}", "--shared-memory=200M", "--port-policy=FIX"]
            starts.append(subprocess.Popen(command, stdout=subprocess.DEVNULL))
        if [start.wait() for start in starts] != [0, 0, 0]:
            raise SystemExit("a master did not start")
        time.sleep(5)  # the keys' slots spread over the nodes

    def increment(self, key: str) -> int:
        return self._client.increment(key, 1, WriteMode.DURABLE)

    def lock_and_release(self, key: str) -> int:
        with self._client.lock(key) as lock:
            return lock.fence


class Etcd:
    """A client of etcd. It uses the gRPC stub directly, which is faster than the library's wrappers."""

    hosts = ("127.0.0.5", "127.0.0.6", "127.0.0.7")

    def __init__(self, number: int) -> None:
        members = [pyetcd.client(host, 2379, grpc_options=[("grpc.enable_http_proxy", 0)]) for host in self.hosts]
        members.sort(key=self._is_follower)
        self._client = members[number % 3]
        self._transact = self._client.kvstub.Txn
        self._lease = self._client.lease(600).id
        self._seen: dict[str, int] = {}

    @staticmethod
    def _is_follower(member: Any) -> bool:
        member.kvstub.Put(etcdrpc.PutRequest(key=b"elected"), START_SECONDS, wait_for_ready=True)  # waits for a leader
        status = member.maintenancestub.Status(etcdrpc.StatusRequest())
        return bool(status.leader != status.header.member_id)

    @classmethod
    def start(cls, stack: ExitStack, work: Path) -> None:
        etcd = os.environ.get("ETCD", "etcd")
        print(subprocess.check_output([etcd, "--version"], text=True).splitlines()[0], flush=True)
        cluster = ",".join(f"{host}=http://{host}:2380" for host in cls.hosts)
        for host in cls.hosts:
            options = [f"--name={host}", f"--data-dir={work / host}", f"--initial-cluster={cluster}"]
            options += [f"--{name}-client-urls=http://{host}:2379" for name in ("listen", "advertise")]
            options += [f"--{name}-peer-urls=http://{host}:2380" for name in ("listen", "initial-advertise")]
            member = stack.enter_context(subprocess.Popen([etcd, *options], stderr=subprocess.DEVNULL))
            stack.callback(member.kill)

    def increment(self, key: str) -> int:
        name, seen = key.encode(), self._seen.get(key, 0)
        while True:
            request = etcdrpc.TxnRequest()
            if seen:
                request.compare.add(key=name, target=etcdrpc.Compare.VALUE, value=b"%d" % seen)
            else:
                request.compare.add(key=name, target=etcdrpc.Compare.CREATE, create_revision=0)
            request.success.add(request_put=etcdrpc.PutRequest(key=name, value=b"%d" % (seen + 1)))
            request.failure.add(request_range=etcdrpc.RangeRequest(key=name))
            response = self._transact(request)
            if response.succeeded:
                self._seen[key] = seen + 1
                return seen + 1
            seen = int(response.responses[0].response_range.kvs[0].value)

    def lock_and_release(self, key: str) -> int:
        name, take, release = key.encode(), etcdrpc.TxnRequest(), etcdrpc.TxnRequest()
        take.compare.add(key=name, target=etcdrpc.Compare.CREATE, create_revision=0)
        take.success.add(request_put=etcdrpc.PutRequest(key=name, value=b"held", lease=self._lease))
        fence: int = self._transact(take).header.revision
        release.compare.add(key=name, target=etcdrpc.Compare.CREATE, create_revision=fence)
        release.success.add(request_delete_range=etcdrpc.DeleteRangeRequest(key=name))
        assert self._transact(release).succeeded
        return fence


SYSTEMS: dict[str, type[Yr] | type[Etcd]] = {"yr": Yr, "etcd": Etcd}
process = SimpleNamespace()  # in the process of a client: that client, and the barrier at which all begin


def connect(system: str, barrier: Any) -> None:
    """Prepare the process of a client."""
    process.barrier, process.client = barrier, SYSTEMS[system](barrier.wait(START_SECONDS))


def run_client(workload: str, name: str, seconds: float) -> tuple[int, dict[str, list[int]]]:
    """Return how many calls ended in time, and the sums or fences of all calls by key. Keys begin with `name`."""
    call = process.client.lock_and_release if workload == "own-locks" else process.client.increment
    owners = ["all"] if workload == "shared-counter" else [f"{os.getpid()}:{k}" for k in range(OWN_KEYS)]
    results: dict[str, list[int]] = {f"{name}:{owner}": [] for owner in owners}
    for _ in range(5):
        call(f"warm:{name}:{os.getpid()}")
    process.barrier.wait(START_SECONDS)
    end, keys = time.monotonic() + seconds, itertools.cycle(results)
    while time.monotonic() < end:
        key = next(keys)
        results[key].append(call(key))
    return sum(map(len, results.values())) - 1, results


def measure(pool: ProcessPoolExecutor, workload: str, clients: int, seconds: float) -> float:
    """Return the calls a second, after checking that every count is exact and that fences grow."""
    name = os.urandom(4).hex()
    runs = [pool.submit(run_client, workload, name, seconds) for _ in range(clients)]
    by_key: dict[str, list[int]] = {}
    for run in runs:
        for key, numbers in run.result()[1].items():
            assert numbers == sorted(set(numbers)), f"the numbers of {key} did not grow"
            by_key.setdefault(key, []).extend(numbers)
    if workload != "own-locks":
        assert all(sorted(sums) == list(range(1, len(sums) + 1)) for sums in by_key.values()), "a count is wrong"
    return sum(run.result()[0] for run in runs) / seconds


def compare(systems: list[str], clients: int, options: argparse.Namespace) -> None:
    """Measure the systems in turns, and print the medians of the rounds."""
    with ExitStack() as stack:
        pools = [
            stack.enter_context(ProcessPoolExecutor(clients, FORK, connect, (system, FORK.Barrier(clients))))
            for system in systems
        ]
        for workload in options.workloads:
            rounds = [[measure(p, workload, clients, options.seconds) for p in pools] for _ in range(options.rounds)]
            line = f"{workload:16}{clients:8}" + "".join(f" {median(rates):8.0f}" for rates in zip(*rounds))
            if not options.only:
                ratios = [rates[0] / rates[1] for rates in rounds]
                line += f"{median(ratios):8.2f} times ({min(ratios):.2f} to {max(ratios):.2f})"
            print(line, flush=True)


def main() -> None:
    """Start the systems, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("workloads", nargs="*", default=WORKLOADS, help=", ".join(WORKLOADS))
    parser.add_argument("--only", choices=SYSTEMS)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 32])
    parser.add_argument("--seconds", type=float, default=1.5, help="of one turn")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if unknown := set(options.workloads) - set(WORKLOADS):
        parser.error(f"there is no workload {unknown.pop()}; choose from {', '.join(WORKLOADS)}")
    systems = [options.only] if options.only else list(SYSTEMS)
    with tempfile.TemporaryDirectory(prefix="yr-bench-") as work, ExitStack() as stack:
        for system in systems:
            SYSTEMS[system].start(stack, Path(work))
        print(f"{'calls a second':16}{'clients':>8}", *(f"{system:>8}" for system in systems))
        for clients in options.clients:
            compare(systems, clients, options)


if __name__ == "__main__":
    main()
