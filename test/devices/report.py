"""Moves device objects between two machines, compares every byte, and prints a report. run.sh calls it.

    report.py DRIVER [PEER]

PEER is a destination of ssh, which has this checkout at the same path. Without it, both nodes are on this machine.
"""

from __future__ import annotations

import contextlib
import json
import os
import platform
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "harness"))

from device_lab import HARDWARE, MB, LabNode, Process, path_of
from node import ROOT

SHAPES = {"odd sizes": [1, 4097, 5 * MB + 17], "1 MiB": [MB], "61 x 72 KiB": [72 << 10] * 61, "256 MiB": [256 * MB]}
CARDS = {"cuda": "nvidia-smi --query-gpu=name,driver_version --format=csv,noheader", "ascend": "npu-smi info"}
Remote = Callable[..., Any]  # calls a method of a Machine by its name


class Machine:
    """A node and one process with device memory."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.node = stack.enter_context(LabNode(Path(stack.enter_context(tempfile.TemporaryDirectory()))))

    def addresses(self) -> list[str]:
        """Returns the address of the machine that has called, and that of this one."""
        return os.environ["SSH_CONNECTION"].split()[::2]

    def describe(self, driver: str) -> str:
        commands = [f"git -C {shlex.quote(str(ROOT))} describe --always --dirty", CARDS[driver] if HARDWARE else ":"]
        adapters = sorted(path.name for path in Path("/sys/class/infiniband").glob("*"))
        settings = [f"{k}={v}" for k, v in os.environ.items() if k.startswith(("UCX_", "HCCL_", "ASCEND_HOME"))]
        lines = [platform.platform(), *map(subprocess.getoutput, commands), f"RDMA adapters: {adapters}", *settings]
        return "\n  ".join(filter(None, lines))

    def start_node(self, ip: str, master: str = "", token: str = "") -> list[str]:
        (self.node.prefix / "token").write_text(token)
        join: Any = SimpleNamespace(bus=master, data=self.node.prefix) if master else None
        values = {"host_ip": ip, "node_id": "second" if master else "first", "shared_memory_num": 256}
        self.node.start("--tls=false", values=values, join=join)
        return [self.node.bus, "" if master else self.node.token]

    def start_process(self, driver: str, device: int, transport: str) -> None:
        self.process = Process(self.node, driver, device, {"YR_DEVICE_TRANSPORT": transport}, {})
        self.stack.callback(self.process.kill)

    def steer(self, method: str, *arguments: Any) -> Any:
        return getattr(self.process, method)(*arguments)

    def evaluate(self, code: str) -> Any:
        return self.process(code)

    def path(self, key: str) -> str:
        return path_of(self.process, key)


def serve() -> None:
    """Answers each line of the input with a line. All other output goes to standard error."""
    with contextlib.ExitStack() as stack, open(os.dup(1), "w") as answers:
        os.dup2(2, 1)
        machine = Machine(stack)
        for method, *arguments in map(json.loads, sys.stdin):
            try:
                answer = [getattr(machine, method)(*arguments), ""]
            except Exception as e:
                answer = [None, repr(e)]
            print(json.dumps(answer), file=answers, flush=True)


@contextlib.contextmanager
def connected(peer: str) -> Iterator[Remote]:
    def call(*request: Any) -> Any:
        assert server.stdin and server.stdout
        print(json.dumps(request), file=server.stdin, flush=True)
        value, error = json.loads(server.stdout.readline() or '[null, "the machine has hung up; see above"]')
        if error:
            raise RuntimeError(error)
        return value

    shared = [
        f"{k}={v}" for k, v in os.environ.items() if k.startswith(("UCX_", "HCCL_", "LD_LIBRARY_PATH", "ASCEND_"))
    ]
    command = ["env", *shared, f"YR_TEST_DEVICE={HARDWARE}", sys.executable, os.path.abspath(__file__), "--serve"]
    command = ["ssh", peer, shlex.join(command)] if peer else command
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        yield call


def one_way(holder: Remote, reader: Remote, transport: str, sizes: list[int]) -> str:
    seconds = []
    for machine in holder, reader:
        machine("evaluate", f"import time; k = '{transport}-{sum(sizes)}'; make(k, {sizes})")
    for seed in range(3):
        holder("evaluate", f"fill(k, {seed}); call('dev_mset', [k])")
        seconds.append(reader("evaluate", "begun = time.perf_counter(); get(k); time.perf_counter() - begun"))
        assert reader("evaluate", f"has(k, {seed})"), "WRONG BYTES"
    path = reader("path", reader("evaluate", "k"))
    assert path == transport, f"the bytes are right, but their path was {path}"
    return f"{sum(sizes) / min(seconds) / 1e9:.2f} GB/s"


def both_ways(machines: list[Remote], transport: str) -> str:
    for own, machine in enumerate(machines):
        machine("evaluate", f"k, other = '{transport}-{own}', '{transport}-{1 - own}'; make(other, [64 << 20])")
        machine("evaluate", "make(k, [64 << 20], k); call('dev_mset', [k])")
    for machine in machines:
        machine("steer", "begin", "get(other); has(other, other)")
    right = [machine("steer", "result") for machine in machines]
    assert all(right), "WRONG BYTES"
    return ""


def engine(holder: Remote, reader: Remote, transport: str) -> str:
    for port, machine in enumerate((holder, reader), 1):
        machine("evaluate", f"size = 16 << 20; make('e', [size], {port}); at = blobs['e'][0].dev_ptr; None")
        machine("evaluate", f"e = TransferEngine(); e.initialize('{transport}:{port}', 'ascend', f'npu:{{device}}'); 0")
    at = holder("evaluate", "e.register_memory(at, size); at")
    code = reader("evaluate", f"e.transfer_sync_read('{transport}:1', at, {at}, size).get_code().name")
    assert code == "kOk", code
    assert reader("evaluate", "has('e', 1)"), "WRONG BYTES"
    return ""


def killed_holder(holder: Remote, reader: Remote, transport: str) -> str:
    holder("evaluate", f"k = '{transport}-killed'; make(k, [256 << 20], 1); call('dev_mset', [k])")
    reader("evaluate", f"k = '{transport}-killed'; make(k, [256 << 20], 2); got = threads.submit(get, k); None")
    while not reader("evaluate", "got.done() or memory.read(blobs[k][0].dev_ptr, 8) == pattern(1, 8)"):
        pass
    holder("steer", "kill")
    failed = reader("evaluate", "bool(got.exception())")
    assert failed or reader("evaluate", "has(k, 1)"), "WRONG BYTES"
    return "the reader got an error" if failed else "the transfer had ended"


def check(name: str, function: Callable[..., str], *arguments: Any) -> bool:
    try:
        print(f"  {name:24} ok  {function(*arguments)}", flush=True)
    except (AssertionError, RuntimeError) as e:
        print(f"  {name:24} FAILED: {e}", flush=True)
        return False
    return True


def main(driver: str, peer: str = "") -> int:
    print(f"Driver: {driver}, on {'real cards' if HARDWARE else 'no hardware'}")
    print("Machines: two" if peer else "Machines: ONE; add PEER=HOST to test the network")
    passed = []
    with connected("") as first, connected(peer) as second:
        machines = [first, second]
        for machine in machines if peer else [first]:
            print("Machine:", machine("describe", driver), flush=True)
        own_ip, other_ip = second("addresses") if peer else ["127.0.0.1"] * 2
        second("start_node", other_ip, *first("start_node", own_ip))
        for transport in "socket", "hixl" if driver == "ascend" else "nixl":
            print(f"Transport: {transport}", flush=True)
            for index, machine in enumerate(machines):
                machine("start_process", driver, 0 if peer else index, transport)
            passed += [check(name, one_way, *machines, transport, sizes) for name, sizes in SHAPES.items()]
            passed.append(check("both ways at once", both_ways, machines, transport))
            passed.append(check("TransferEngine", engine, *machines, transport))
            passed.append(check("a killed holder", killed_holder, *machines, transport))
    print(f"{sum(passed)} of {len(passed)} checks passed")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    if sys.argv[1] == "--serve":
        serve()
    else:
        sys.exit(main(*sys.argv[1:]))
