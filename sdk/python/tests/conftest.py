"""What tests of several directories need: a real cluster of one node."""

from __future__ import annotations

import pytest
from node import TEMPORARY, Node, preloading


def _cluster(tmp_path_factory):
    """A node with plenty of declared CPU."""
    with Node(tmp_path_factory.mktemp("yr"), **preloading()).start(
        *TEMPORARY, "--resource=ssd=1", memory=32000
    ) as node:
        yield node


cluster = pytest.fixture(scope="session", name="cluster")(_cluster)
own_cluster = pytest.fixture(scope="module", name="own_cluster")(_cluster)  # for files that kill or pause the daemon
