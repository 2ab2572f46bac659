"""One registry and one node for all tests of containers. run.sh gives them a network namespace."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import yr
from container_lab import HOST, Node, Registry, busybox_layer, python_layer


@pytest.fixture(scope="session")
def home() -> Iterator[Path]:
    """A directory with a short path, for sockets."""
    if not os.environ.get("YR_TEST_OFFLINE"):
        pytest.skip("containers need root; type `make test-containers`")
    with tempfile.TemporaryDirectory(prefix="yrc") as path:
        Path(path, "public").mkdir()
        Path(path, "results").mkdir(0o755)
        yield Path(path)


@pytest.fixture(scope="session")
def registry(home: Path) -> Iterator[Registry]:
    """The registry."""
    with Registry() as server:
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def busybox(registry: Registry) -> str:
    """An image with only busybox."""
    return registry.push("busybox", busybox_layer())


@pytest.fixture(scope="session")
def python(registry: Registry) -> str:
    """An image with Python, and without cloudpickle."""
    return registry.push("python", busybox_layer(), python_layer())


@pytest.fixture(scope="session")
def node(home: Path, busybox: str) -> Iterator[Node]:
    """A node that also runs plain workers."""
    dirs = [str(home / "public")]
    settings = {"limits.max_processes": 200, "containers.default_image": busybox, "containers.host_dirs": dirs}
    settings["containers.writable_dirs"] = [str(home / "results")]
    with Node(home / "node", HOST, settings) as started:
        yield started


@pytest.fixture
def client(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """Points openyuanrong-sandbox at the node."""
    token = node.token("default")
    for name, value in {"YR_SERVER_ADDRESS": f"{HOST}:8888", "YR_TOKEN": token, "YR_TLS": "0"}.items():
        monkeypatch.setenv(name, value)


@pytest.fixture
def driver(node: Node, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Makes the test a driver on the node."""
    monkeypatch.setenv("YR_AGENT_SOCKET", node.socket)
    yr.init()
    yield
    yr.finalize()
