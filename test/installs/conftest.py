"""The two wheels, built as `make wheel` does from the SDKs that the other tests use."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from machine import PIP, ROOT, Machine


def build_wheel(folder: Path, native: str) -> Path:
    choice = (f"YR_WHEEL_CPP={native}", f"YR_WHEEL_JAVA={native}")
    subprocess.run(["env", *choice, *PIP, "wheel", "--no-deps", "--no-build-isolation", "-w", folder, ROOT], check=True)
    return next(folder.glob("*.whl"))


@pytest.fixture(scope="session")
def full_wheel(java_sdk: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_wheel(tmp_path_factory.mktemp("full"), "yes")


@pytest.fixture(scope="session")
def python_wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_wheel(tmp_path_factory.mktemp("python-only"), "no")


@pytest.fixture
def machine() -> Iterator[Machine]:
    with tempfile.TemporaryDirectory(prefix="yr-") as home:  # short enough for the path of a socket
        yield Machine(Path(home))
