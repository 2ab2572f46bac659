"""Measures keys as a cache over memory and disk: traces beside two peers, and reads from disk beside plain reads."""

from __future__ import annotations

import argparse
import json
import os
import random
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Callable

from cache_side import DISK, MEMORY
from keys import free_port, run_server, start_openyuanrong, start_yr
from yr._bench import report
from yr.datasystem import KVClient, WriteMode

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[1] / "build"
SIZES = {"32 KiB": 32 << 10, "2 MiB": 2 << 20}
FILL_TIMEOUT = 40  # seconds that a client has besides the time of the replay
ROUNDS = 5
FEW, MANY = 5000, 50_000  # values on disk


def with_yr(stack: ExitStack, work: Path, disk: int = DISK) -> tuple[str, dict, dict]:
    """Start a system. Return its client's interpreter, the client's arguments and its environment."""
    settings = f'ds_worker.args.spill_directory="{work}/disk"', f"ds_worker.args.spill_size_limit={disk}"
    address = start_yr(stack, work / "yr", MEMORY >> 20, *settings)
    return sys.executable, {"client": "datasystem", "address": address}, {}


def with_openyuanrong(stack: ExitStack, work: Path) -> tuple[str, dict, dict]:
    """See :func:`with_yr`."""
    venv, options = BUILD / "venv-openyuanrong", ("--spill_directory", f"{work}/disk", "--spill_size_limit", str(DISK))
    address, _, _ = start_openyuanrong(stack, work / "worker", venv, MEMORY >> 20, *options)
    return str(venv / "bin/python"), {"client": "datasystem", "address": address}, {"PYTHONPATH": ""}


def with_mooncake(stack: ExitStack, work: Path) -> tuple[str, dict, dict]:
    """See :func:`with_yr`. The default leases, buckets and intervals are too large for so little memory."""
    venv, port = BUILD / "venv-mooncake", free_port()
    master = next(venv.glob("lib/python*/site-packages/mooncake/mooncake_master"))
    master.chmod(0o755)
    options = ["--rpc_address=127.0.0.1", f"--rpc_port={port}", f"--metrics_port={free_port()}"]
    options += ["--enable_offload", "--promotion_on_hit", "--default_kv_lease_ttl=200"]
    run_server(stack, work / "master.log", str(master), *options)
    offload = {"BUCKET_MAX_TOTAL_SIZE": DISK, "BUCKET_SIZE_LIMIT_BYTES": 8 << 20, "BUCKET_EVICTION_POLICY": "lru"}
    offload |= {"HEARTBEAT_INTERVAL_SECONDS": 1, "ENABLE_DISK_WATERMARK_EVICTION": "false"}
    environment = {f"MOONCAKE_OFFLOAD_{name}": str(value) for name, value in offload.items()}
    arguments = {"client": "mooncake", "address": [f"127.0.0.1:{port}", f"{work}/disk"]}
    return str(venv / "bin/python"), arguments, {"MC_LOG_LEVEL": "ERROR", **environment}


SYSTEMS: dict[str, Callable] = {"yr": with_yr, "openyuanrong": with_openyuanrong, "mooncake": with_mooncake}


def new_directory(stack: ExitStack) -> Path:
    """Return a directory that ends with the stack."""
    work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="yr-bench-")))
    (work / "disk").mkdir()
    return work


def replay(system: str, trace: str, size: int, seconds: float) -> dict[str, float] | None:
    """Replay a trace on a new instance of a system. A peer that fails has no figures."""
    with ExitStack() as stack:
        work = new_directory(stack)
        python, arguments, environment = SYSTEMS[system](stack, work)
        arguments |= {"trace": trace, "size": size, "seconds": seconds, "result": str(work / "result")}
        command, environment = [python, str(HERE / "cache_side.py"), json.dumps(arguments)], os.environ | environment
        try:
            subprocess.run(command, env=environment, timeout=seconds + FILL_TIMEOUT, check=True, capture_output=True)
        except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as e:
            print(f"{system}: {type(e).__name__}: {(e.stderr or b'')[-500:].decode(errors='replace')}", file=sys.stderr)
            if system == "yr":
                raise
            return None
        return json.loads((work / "result").read_text())


def traces(systems: list[str], seconds: float) -> str:
    """Return the table of the traces."""
    table = [["trace", "system", "reads/s", "hits %", "ideal LRU %", "yr's rate over this"]]
    for trace in "zipf", "moving":
        for name, size in SIZES.items():
            figures: dict[str, Any] = {system: replay(system, trace, size, seconds) for system in systems}
            for system, f in figures.items():
                cells = ["failed", "", "", ""]
                if f:
                    ratio = figures["yr"]["rate"] / f["rate"]
                    cells = [f"{f['rate']:.0f}", f"{100 * f['hits']:.1f}", f"{100 * f['ideal']:.1f}", f"{ratio:.2f}"]
                table.append([f"{trace} {name}", system, *cells])
                print(*table[-1], file=sys.stderr, flush=True)
    return report.align(table)


def cold_seconds(directory: Path, read: Callable, items: Iterable) -> float:
    """Drop a directory's files from the page cache, and return the time for reading the items."""
    for path in filter(Path.is_file, directory.rglob("*")):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.perf_counter()
    for item in items:
        read(item)
    return time.perf_counter() - began


def metric(work: Path, address: tuple[str, str], name: str) -> float:
    """Return a metric of the node."""
    token = (work / "yr/data/token").read_text().strip()
    request = urllib.request.Request(
        f"http://{':'.join(address)}/metrics", headers={"Authorization": f"Bearer {token}"}
    )
    with urllib.request.urlopen(request) as response:
        return float(re.findall(rf"^{name} (\S+)", response.read().decode(), re.MULTILINE)[0])


def index_bytes(work: Path, address: tuple[str, str]) -> float:
    """Return the daemon's live heap and its tables in shared memory."""
    with socket.socket(socket.AF_UNIX) as api:
        api.connect(json.loads((work / "yr/latest/session.json").read_text())["api_socket"])
        api.sendall(b"GET /debug/pprof/heap?gc=1&debug=1 HTTP/1.0\r\n\r\n")
        heap = int(re.findall(rb"# HeapAlloc = (\d+)", api.makefile("rb").read())[0])
    return (
        heap + metric(work, address, "yr_agent_store_used_bytes") - metric(work, address, "yr_agent_store_live_bytes")
    )


def disk_reads(size: int, count: int, batch: int) -> tuple[list[str], float]:
    """Read random values of which ``count`` are on disk, each once, and as many blocks of a file in turns.

    Return a row of the table, and the bytes of :func:`index_bytes`.
    """
    with ExitStack() as stack:
        work = new_directory(stack)
        address = with_yr(stack, work, 2 * count * size + DISK)[1]["address"]
        client = KVClient(address[0], int(address[1]))
        client.init()
        value, plain = os.urandom(size), stack.enter_context((work / "disk/plain").open("w+b", buffering=0))
        for block in range(count + MEMORY // size):
            client.set(f"block-{block}", value, WriteMode.NONE_L2_CACHE_EVICT)
            plain.write(value)
        order, reads = random.Random(1).sample(range(count), count), min(count // (2 * ROUNDS), 1600) // batch * batch
        rounds = []
        for _ in range(ROUNDS):
            blocks = [order.pop() for _ in range(reads)]
            batches = [[f"block-{order.pop()}" for _ in range(batch)] for _ in range(reads // batch)]
            ways: list[tuple[Callable, list]] = [
                (lambda block: os.pread(plain.fileno(), size, block * size), blocks),
                (client.get, [[f"block-{block}"] for block in blocks]),
                (client.get, batches),
            ]
            rounds.append([cold_seconds(work / "disk", *way) / reads * 1e6 for way in ways])
        if metric(work, address, "yr_agent_keys_disk_hits_total") != 2 * ROUNDS * reads:
            raise SystemExit("not all values came from disk")
        memory = index_bytes(work, address)
    floor, single, batched = map(statistics.median, zip(*rounds))
    times = [f"{microseconds:.0f}" for microseconds in (floor, single, batched)]
    return [
        f"{count} of {size >> 10} KiB",
        str(batch),
        *times,
        f"{floor / single:.2f}",
        f"{floor / batched:.2f}",
    ], memory


def main() -> None:
    """Measure, and print a table for each part."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="traces|disk", default=["traces", "disk"])
    parser.add_argument("--without", action="append", default=[], choices=list(SYSTEMS)[1:])
    parser.add_argument("--seconds", type=float, default=4, help="of each replay")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - {"traces", "disk"}:
        parser.error(f"there is no part {unknown.pop()}")
    if "traces" in arguments.parts:
        table = traces([system for system in SYSTEMS if system not in arguments.without], arguments.seconds)
        print(f"\nOne Python client, {MEMORY >> 20} MiB of memory, {DISK >> 20} MiB of disk (with the page cache)\n")
        print(table, flush=True)
    if "disk" in arguments.parts:
        head = ["values", "batch", "pread", "get", "in a batch", "rate of get / pread", "of a batch / pread"]
        rows, memory = zip(disk_reads(32 << 10, FEW, 32), disk_reads(32 << 10, MANY, 32), disk_reads(2 << 20, 400, 4))
        print("\nMicroseconds for a value from disk, with an empty page cache\n")
        print(report.align([head, *rows]))
        print(f"\nEach further value takes {(memory[1] - memory[0]) / (MANY - FEW):.0f} bytes of memory, with its key")


if __name__ == "__main__":
    main()
