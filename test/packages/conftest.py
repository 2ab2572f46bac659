"""The packages of this checkout, built once. These tests need root, and Debian's mirror while they set up."""

import os
from pathlib import Path

import pytest
from shell import ROOT, run


def build(folder: Path, release: int, *kinds: str) -> Path:
    env = os.environ | {"YR_BIN": str(ROOT / "build" / "yr"), "YR_RELEASE": str(release)}
    run(ROOT / "scripts" / "packages.sh", folder, *kinds, env=env)
    return folder


@pytest.fixture(scope="session", autouse=True)
def root():
    if os.geteuid() != 0:
        pytest.skip("these tests need root; type `sudo make test-packages`")


@pytest.fixture(scope="session")
def packages(tmp_path_factory):
    return build(tmp_path_factory.mktemp("packages"), 1, "deb", "rpm", "image")


@pytest.fixture(scope="session")
def newer_packages(tmp_path_factory):
    return build(tmp_path_factory.mktemp("newer"), 2, "deb", "rpm")
