"""Nodes on loopback, and processes with device memory that a test steers."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from multiprocessing import Pipe
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
YR = os.environ.get("YR_BIN") or str(ROOT / "build" / "yr")
HARDWARE = os.environ.get("YR_TEST_DEVICE", "")  # cuda or ascend: the real driver instead of the strict ones
STRICT = ROOT / "build" / "strict-driver"
TOKEN = "0123456789abcdef0123456789abcdef"
TIMEOUT = 60
MB = 1 << 20
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("YR_", "DATASYSTEM_"))}


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.02)
    return value


def run(*argv, **how) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, timeout=600, **how)
    assert done.returncode == 0, f"status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


class Node:
    def __init__(self, prefix: Path, name: str, master: Node | None, *settings: str, votes: bool = False) -> None:
        self.prefix, self.name = prefix / name, name
        host = f"127.0.0.{int(name[1:]) + 1 if votes else 1}"  # masters differ in their address
        values = [f'host_ip="{host}"', f'node_id="{name}"', "cpu_num=2000", "shared_memory_num=256", *settings]
        role = ["--join", master.address] if master else []
        role += ["--master"] if votes or not master else []
        arguments = [word for value in values for word in ("-s", f"values.{value}")]
        started = self.yr("start", *role, "--port-policy", "RANDOM", "--token", TOKEN, *arguments, "-o", "json")
        self.address = json.loads(started)["server_address"]
        self.stopped = False

    def yr(self, *args: str) -> str:
        return run(YR, *args, "--log-dir-prefix", self.prefix, env=ENVIRONMENT)

    def devices(self, key: str, state: str = "") -> list[dict]:
        listed = json.loads(self.yr("list", "devices", "--state", state, "--limit", "10000", "-o", "json"))
        return [view for view in listed or [] if view["key"] == key]

    def crash(self) -> None:
        """Kills the daemon, which its parent starts again."""
        parent = json.loads(next(self.prefix.glob("*/session.json")).read_text())["cluster_info"]["daemon"]["pid"]
        children = " ".join(file.read_text() for file in Path(f"/proc/{parent}/task").glob("*/children")).split()
        [pid] = [child for child in children if b"daemon" in Path(f"/proc/{child}/cmdline").read_bytes().split(b"\0")]
        os.kill(int(pid), signal.SIGKILL)

    def stop(self) -> None:
        if not self.stopped:
            self.stopped = True
            self.yr("stop", "--no-handover")


class Process:
    """``process("statement; expression", variable=value)`` runs there, among the names of inside.py."""

    def __init__(self, node: Node, driver: str, device: int, env: dict[str, str], options: dict) -> None:
        host, port = node.address.split(":")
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
