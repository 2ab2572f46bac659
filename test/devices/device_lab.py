"""Processes with device memory that a test steers."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Sequence
from multiprocessing import Pipe
from pathlib import Path

from node import ROOT, TIMEOUT, Node, run, until

HERE = Path(__file__).resolve().parent
HARDWARE = os.environ.get("YR_TEST_DEVICE", "")  # cuda or ascend: the real driver instead of the strict ones
STRICT = ROOT / "build" / "strict-driver"
TRANSPORT = os.environ.get("YR_TEST_TRANSPORT", "")  # nixl: all nodes are in namespaces, and all processes use NIXL
NIXL_FOLDER = ROOT / "build" / "tools" / "nixl"
NIXL = {
    "YR_DEVICE_TRANSPORT": "nixl",
    "YR_DEVICE_BUFFER_MB": "16",  # for steps of 1 MiB, as on a socket
    "UCX_TLS": "tcp,cuda_copy" if HARDWARE else "tcp",
    "UCX_NET_DEVICES": "eth0",
    "UCX_PROTO_EMULATION_ENABLE": "y",
}
MB = 1 << 20
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("YR_", "DATASYSTEM_"))}


class LabNode(Node):
    enter: Sequence[str] = ()  # what precedes a command in the node's network namespace


def listed(node: Node, key: str, state: str = "") -> list[dict]:
    views = json.loads(node.yr("list", "devices", "--state", state, "--limit", "10000", "-o", "json"))
    return [view for view in views or [] if view["key"] == key]


def received_bytes(node: LabNode) -> dict[str, float]:
    """Returns the node's metric, by path."""
    text = run(*node.enter, "curl", "-sS", "--noproxy", "*", "-H", f"X-Auth: {node.token}", f"{node.address}/metrics")
    return {path: float(n) for path, n in re.findall(r'yr_device_received_bytes_total{path="(\w+)"} (\S+)', text)}


def offer(process: Process, key: str, size: int = 8 * MB, seed: object = 1) -> None:
    assert process("make(k, [size], seed); call('dev_mset', [k])", k=key, size=size, seed=seed) == []


def path_of(process: Process, key: str) -> str:
    """Returns the path by which a process has got its copy."""
    return until(lambda: [v["path"] for v in listed(process.node, key, "copied") if v["pid"] == process.pid])[0]


def path_of_get(process: Process, key: str, size: int = 8 * MB, seed: object = 1) -> str:
    """Gets an object anew, compares its bytes, and returns their path."""
    get = "client.dev_local_delete([k]); make(k, [size]); get(k), has(k, seed)"
    assert process(get, k=key, size=size, seed=seed) == ([], True)
    return path_of(process, key)


class Process:
    """``process("statement; expression", variable=value)`` runs there, among the names of inside.py."""

    def __init__(self, node: LabNode, driver: str, device: int, env: dict[str, str | None], options: dict) -> None:
        host, port = node.server_address.split(":")
        env = {"PYTHONPATH": f"{ROOT}/sdk/python:{NIXL_FOLDER}", **(NIXL if TRANSPORT and node.enter else {}), **env}
        env = {**ENVIRONMENT, "YR_DEVICE": driver, "DATASYSTEM_HOST": host, "DATASYSTEM_PORT": port, **env}
        if driver in ("cuda", "ascend") and not HARDWARE:
            env["LD_LIBRARY_PATH"] = str(STRICT)
        env = {name: value for name, value in env.items() if value is not None}
        self.node = node
        self._connection, theirs = Pipe()
        command = [*node.enter, sys.executable, HERE / "inside.py", str(theirs.fileno())]
        self._child = subprocess.Popen(command, env=env, pass_fds=[theirs.fileno()])
        theirs.close()
        self.pid = self._child.pid
        self._connection.send((device, options))

    def begin(self, code: str, **variables) -> None:
        self._connection.send((code, variables))

    def result(self):
        assert self._connection.poll(TIMEOUT), "the process does not answer"
        value, error = self._connection.recv()
        if error is not None:
            raise error
        return value

    def __call__(self, code: str, **variables):
        self.begin(code, **variables)
        return self.result()

    def pause(self) -> None:
        self._child.send_signal(signal.SIGSTOP)
        self.await_pause()

    def await_pause(self) -> None:
        until(lambda: Path(f"/proc/{self.pid}/stat").read_text().rpartition(") ")[2][0] == "T")

    def resume(self) -> None:
        self._child.send_signal(signal.SIGCONT)

    def end(self) -> int:
        """Lets the program end by itself, and returns its status."""
        self._connection.close()
        return self._child.wait(TIMEOUT)

    def kill(self) -> None:
        self._child.kill()
        self._child.wait()
