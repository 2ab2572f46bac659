"""Builds the SDK and the programs of these tests, and starts the node that they share."""

import contextlib
import tempfile
from pathlib import Path

import pytest
from cpp_node import BUILD, HERE, ROOT, SDK, Node, cmake, run


@pytest.fixture(scope="session")
def start_node():
    """Gives a context manager for a node, whose arguments are those of `yr start`."""
    run(ROOT / "scripts" / "cpp.sh", "build", timeout=None)
    cmake(HERE, BUILD, f"-DSDK={SDK}")

    @contextlib.contextmanager
    def start(*args):
        with tempfile.TemporaryDirectory(prefix="yr-cpp-") as prefix:  # short enough for the path of a socket
            node = Node(Path(prefix))
            node.start(*args)
            try:
                yield node
            finally:
                node.yr("stop")

    return start


@pytest.fixture(scope="session")
def node(start_node):
    with start_node("--master") as started:
        yield started
