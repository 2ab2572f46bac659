"""The node that the tests of a file share."""

import sys

import pytest
import yr
from node import Node


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One with room for four workers, and this process as its program."""
    node = Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable)
    try:
        node.start(cpu=2000)
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("YR_MASTER_INFO_PATH", str(node.prefix / "yr_current_master_info"))
            yr.init()
            yield node
            yr.finalize()
    finally:
        node.yr("stop")
