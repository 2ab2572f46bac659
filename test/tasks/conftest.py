"""The node that the tests of a file share."""

import sys

import pytest
from node import Node


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One with room for four workers, and this process as its program."""
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start(cpu=2000) as node, node.driver():
        yield node
