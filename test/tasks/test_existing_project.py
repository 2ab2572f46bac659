"""Follows docs/deploy-an-existing-project.md as it is printed, without root, with real PostgreSQL and Redis."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest
from node import ROOT, YR, Node
from test_manual import OWN_TEST, follow
from test_new_projects import run_commands

pytestmark = pytest.mark.long

USER: dict[str, Any] = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}


class UsersNode(Node):
    """Runs every command as an ordinary user, who may be unable to read the checkout."""

    def run(self, *argv: object, **options: Any) -> str:
        home = self.prefix.parent
        if USER:  # the test writes the page's files
            subprocess.run(["chown", "-R", str(USER["user"]), home / "project"], check=True)
        return super().run(*(home / "yr" if word == YR else word for word in argv), **USER, **options)


@pytest.fixture
def home():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        shutil.copy(YR, Path(name, "yr"))
        shutil.copytree(ROOT / "build" / "tools" / "guide", Path(name, "wheels"))
        Path(name, "project").mkdir()
        os.chown(name, USER.get("user", -1), -1)
        yield Path(name)


@pytest.fixture
def redis(home):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=home, stdout=subprocess.PIPE, text=True, **USER) as process:
        try:
            assert any("Ready to accept connections" in line for line in process.stdout)
            yield f"redis://127.0.0.1:{port}"
        finally:
            process.kill()


@pytest.mark.timeout(1200)
@pytest.mark.usefixtures("db")
def test_the_guide(home, server, redis):
    node = UsersNode(home / "node")
    node.cwd = home
    node.env = {"HOME": str(home), "PATH": f"{home}/own/bin:{os.defpath}", "YR_PYTHON": f"{home}/nodes/bin/python"}
    node.env |= {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": f"{home}/wheels", "PIP_NO_COMPILE": "0"}  # 0 turns it on
    node.env |= {"DATABASE_URL": server, "REDIS_URL": redis, "YR_MASTER_INFO_PATH": node.master_info}
    pip = max(home.glob("wheels/pip-*")) / "pip"
    for name, packages in {"own": ["django", "alembic"], "nodes": ["pip", "cloudpickle", "msgpack"]}.items():
        node.run("/usr/bin/python3", "-m", "venv", "--without-pip", name)
        node.run(home / name / "bin" / "python", pip, "install", *packages)
    assert node.run("id", "-u") != "0\n"
    try:
        follow(node, home / "project", ROOT / "docs" / OWN_TEST)
    finally:
        run_commands(node, home, "yr stop || true")
