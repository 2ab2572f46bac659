"""What tests of several directories need: a real cluster of one node."""

from __future__ import annotations

import pytest
from node import TEMPORARY, Node


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A node with plenty of declared CPU."""
    with Node(tmp_path_factory.mktemp("yr")).start(*TEMPORARY, "--resource=ssd=1", memory=32000) as node:
        yield node
