"""Processes with device memory that a test steers."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from multiprocessing import Pipe
from pathlib import Path

from node import ROOT, TIMEOUT, Node, until

HERE = Path(__file__).resolve().parent
HARDWARE = os.environ.get("YR_TEST_DEVICE", "")  # cuda or ascend: the real driver instead of the strict ones
STRICT = ROOT / "build" / "strict-driver"
MB = 1 << 20
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("YR_", "DATASYSTEM_"))}


def listed(node: Node, key: str, state: str = "") -> list[dict]:
    views = json.loads(node.yr("list", "devices", "--state", state, "--limit", "10000", "-o", "json"))
    return [view for view in views or [] if view["key"] == key]


class Process:
    """``process("statement; expression", variable=value)`` runs there, among the names of inside.py."""

    def __init__(self, node: Node, driver: str, device: int, env: dict[str, str], options: dict) -> None:
        host, port = node.server_address.split(":")
        env = {**ENVIRONMENT, "YR_DEVICE": driver, "DATASYSTEM_HOST": host, "DATASYSTEM_PORT": port, **env}
        env["PYTHONPATH"] = str(ROOT / "sdk" / "python")
        if driver in ("cuda", "ascend") and not HARDWARE:
            env["LD_LIBRARY_PATH"] = str(STRICT)
        self.node = node
        self._connection, theirs = Pipe()
        command = [sys.executable, HERE / "inside.py", str(theirs.fileno())]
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

    def kill(self) -> None:
        self._child.kill()
        self._child.wait()
