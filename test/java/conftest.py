"""The jars, and one node for all Java tests. $YR_TEST_JAVA names another java command for drivers and workers."""

from __future__ import annotations

import json
import os
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build" / "java"
YR = Path(os.environ.get("YR_BIN", ROOT / "build" / "yr")).resolve()


@dataclass
class Node:
    """How to run Java programs against a node."""

    home: Path
    env: dict[str, str]

    def java(self, *arguments: str, class_path: str = f"{BUILD}/tests:{BUILD}/lib/test/*") -> list[str]:
        java = os.environ.get("YR_TEST_JAVA", "java")
        return [java, "-XX:TieredStopAtLevel=1", "-cp", f"{BUILD}/yr-api-sdk-1.0.0.jar:{class_path}", *arguments]

    def run(self, *command: str | Path, **env: str) -> str:
        done = subprocess.run(
            command, env=self.env | env, cwd=self.home, capture_output=True, text=True, timeout=300, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@pytest.fixture(scope="session")
def node(java_sdk: None) -> Iterator[Node]:
    subprocess.run([ROOT / "scripts" / "java.sh", "build-tests"], check=True)
    home = Path(tempfile.mkdtemp(prefix="yr-java-"))  # short enough for a socket
    env = {name: value for name, value in os.environ.items() if not name.startswith("YR")}
    env |= {
        "YR_MASTER_INFO_PATH": str(home / "yr_current_master_info"),
        "PATH": f"{YR.parent}:{env['PATH']}",
        "LC_ALL": "C.UTF-8",
    }
    paths = {"java": BUILD / "tests", "one": home / "one", "two": home / "two"}
    functions = {name: {"runtime": "java1.8", "codePath": str(path)} for name, path in paths.items()}
    (home / "services.yaml").write_text(json.dumps([{"service": "test", "kind": "yrlib", "functions": functions}]))
    settings = {
        "values.host_ip": "127.0.0.1",
        "values.cpu_num": 64000,
        "values.memory_num": 65536,
        "values.shared_memory_num": 1024,
        "function_agent.args.custom_resources": json.dumps({"ssd": 1}),
        "function_agent.env.INIT_LABELS": json.dumps({"zone": "a"}),
    }
    options = [word for name, value in settings.items() for word in ("-s", f"{name}={json.dumps(value)}")]
    env["CLUSTER_TOKEN"] = secrets.token_hex(16)
    options += ["--token", env["CLUSTER_TOKEN"]]
    started = Node(home, env)
    started.run(YR, "start", "--master", "--log-dir-prefix", home, "-p", home / "services.yaml", *options)
    yield started
    started.run(YR, "stop", "--log-dir-prefix", home)
    shutil.rmtree(home)
