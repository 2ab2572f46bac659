"""A driver connected to the real cluster for each test."""

from __future__ import annotations

import os

import pytest


@pytest.fixture
def connected(cluster, monkeypatch):
    """This process is a driver of the cluster for the length of the test."""
    for variable in [v for v in os.environ if v.startswith("YR_") and v != "YR_EDITION"]:
        monkeypatch.delenv(variable)
    with cluster.driver() as info:
        yield info
