"""Spawn's own SDKs and databases beside a node. `make test-spawn` runs them in a network that has only loopback."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from node import ROOT, TIMEOUT, Node

SDKS = Path(os.environ.get("SPAWN_SDKS") or ROOT / "build/tools/spawn-sdks")


def pytest_sessionstart() -> None:
    if len(Path("/proc/net/route").read_text().splitlines()) > 1:
        pytest.exit("the SDKs listen on fixed ports of all addresses, so run these tests with `make test-spawn`")


@pytest.fixture
def installed() -> Callable[[str], Path]:
    """Returns a function that finds a part of the SDKs' folder, or skips the test."""

    def find(part: str) -> Path:
        if not (SDKS / part).exists():
            pytest.skip(f"{SDKS / part} is missing; test/spawn/README.md says what belongs there")
        return SDKS / part

    return find


@pytest.fixture
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node with the default ports for Spawn."""
    with Node(tmp_path_factory.mktemp("yr")).start() as node:
        yield node


@pytest.fixture
def background() -> Iterator[Callable[..., subprocess.Popen[bytes]]]:
    """Yields a function that starts a process, which runs until the test ends."""
    with contextlib.ExitStack() as stack:

        def start(*argv: object, **options: object) -> subprocess.Popen[bytes]:
            process = subprocess.Popen(list(map(str, argv)), **options)
            stack.callback(process.wait, TIMEOUT)
            stack.callback(process.terminate)
            return process

        yield start
