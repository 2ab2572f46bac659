"""Tests with torch, polars, scikit-learn and Dask: ``make test-ml`` installs those and runs them, on one node."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator

import pytest
import yr
from node import check_temporary_cluster


@pytest.fixture(scope="session", autouse=True)
def driver(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """A temporary cluster, whatever else runs on this machine."""
    for variable in [name for name in os.environ if name.endswith("_NUM_THREADS")]:
        del os.environ[variable]
    os.environ["YR_MASTER_INFO_PATH"] = str(tmp_path_factory.mktemp("yr") / "none")
    yr.init(yr.Config(num_cpus=3))
    yield
    try:
        check_temporary_cluster()
    finally:
        yr.finalize()


@pytest.fixture
def shared() -> Callable[[int], bool]:
    """Return a function that says whether an address lies in the node's shared memory."""

    def lies_there(address: int) -> bool:
        with open("/proc/self/maps") as lines:
            ranges = [line.split()[0].split("-") for line in lines if "/memfd:" in line]
        return any(int(start, 16) <= address < int(end, 16) for start, end in ranges)

    return lies_there
