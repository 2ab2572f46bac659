"""A user's machine, as far as these tests need one: a directory, variables, and nothing of this checkout."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from node import ROOT, Node, run

HERE = Path(__file__).resolve().parent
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
        return run(*command, fails=fails, env=self.env | env, cwd=self.home, timeout=1500)

    def install(self, python: str | Path, *packages: str | Path) -> Path:
        """Makes an environment with uv, and returns its `bin`."""
        self.run(*UV, "venv", "--python", python, "env")
        install = (*UV, "pip", "install", "--python", "env/bin/python")
        if wheels := [package for package in packages if str(package).endswith(".whl")]:
            self.run(*install, "--no-cache", "--no-deps", *wheels)  # or the user's cache would keep every build
        self.run(*install, *packages)
        return self.home / "env" / "bin"

    def node(self, yr: Path, *settings: str) -> Node:
        """Starts a cluster of one node."""
        node = Node(self.home / "node")
        node.command, node.env, node.cwd = [yr], {**self.env, "YR_EDITION": ""}, self.home  # it may be a release
        return node.start(*(f"-svalues.{setting}" for setting in settings), cpu=8000)
