"""A cluster of one node, for tests of durable tasks."""

from __future__ import annotations

import json
import os
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
YR = os.environ.get("YR_BIN") or str(ROOT / "build" / "yr")
TIMEOUT = 90


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.02)
    return value


class Node:
    def __init__(self, prefix: Path, **env: str) -> None:
        self.prefix = prefix
        own = {name: value for name, value in os.environ.items() if not name.startswith(("MULTINODE_", "DOCKER_"))}
        self.env = {**own, "HOME": str(prefix), "TMPDIR": str(prefix), "PIP_NO_INDEX": "1", **env}

    def start(self, cpu: int, *more: str) -> None:
        settings = ['host_ip="127.0.0.1"', f"cpu_num={cpu}", "memory_num=8192", "frontend.port=0", *more]
        settings.append(f'packages.dir="{self.prefix}/envs"')
        self.yr("start", "--master", *(word for setting in settings for word in ("-s", f"values.{setting}")))
        master = json.loads(self.yr("status", "-o", "json"))["master"]
        self.address, self.bus = master["frontend_address"], master["master_address"]
        self.token = (self.prefix / "data" / "token").read_text().strip()

    def run(self, *argv, status: int = 0, stdin: str = "") -> str:
        done = subprocess.run(argv, env=self.env, input=stdin, capture_output=True, text=True, timeout=2 * TIMEOUT)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + (done.stderr if status else "")

    def yr(self, *args: str, status: int = 0) -> str:
        return self.run(YR, *args, "--log-dir-prefix", self.prefix, status=status)
