"""A user's machine, as far as these tests need one: a directory, variables, and nothing of this checkout."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TOOLS = ROOT / "build" / "tools"
LONG = os.environ.get("YR_LONG") == "1"
UV = (sys.executable, "-m", "uv", "--quiet")
PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")


class Machine:
    """Runs commands in `home`, where `yr.init()` finds only the node of `node()`."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("YR", "PYTHON"))}
        path = [folder for folder in os.get_exec_path() if not Path(folder, "yr").exists()]
        self.env.update(PATH=":".join(path), YR_MASTER_INFO_PATH=str(home / "node" / "yr_current_master_info"))

    def run(self, *command: str | Path, fails: bool = False, **env: str | Path) -> str:
        """Returns the standard output, or the standard error of a command that is to fail."""
        done = subprocess.run(command, env=self.env | env, cwd=self.home, capture_output=True, text=True, timeout=1500)
        assert bool(done.returncode) == fails, f"status {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stderr if fails else done.stdout

    def install(self, python: str | Path, *packages: str | Path) -> Path:
        """Makes an environment with uv, and returns its `bin`."""
        self.run(*UV, "venv", "--python", python, "env")
        install = (*UV, "pip", "install", "--python", "env/bin/python")
        if wheels := [package for package in packages if str(package).endswith(".whl")]:
            self.run(*install, "--no-cache", "--no-deps", *wheels)  # or the user's cache would keep every build
        self.run(*install, *packages)
        return self.home / "env" / "bin"

    @contextlib.contextmanager
    def node(self, yr: Path, *settings: str) -> Iterator[None]:
        """Runs a cluster of one node."""
        where = ("--log-dir-prefix", self.home / "node")
        values = ('host_ip="127.0.0.1"', "cpu_num=8000", "memory_num=8192", *settings)
        self.run(yr, "start", "--master", *where, *(word for value in values for word in ("-s", f"values.{value}")))
        try:
            yield
        finally:
            self.run(yr, "stop", *where)
