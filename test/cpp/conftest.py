"""Builds the SDK and the programs of these tests, and starts the node that they share."""

import contextlib
import tempfile
from pathlib import Path

import pytest
from cpp_node import BUILD, HERE, ROOT, SANITIZE, SDK, Node, cmake, run


@pytest.fixture(scope="session")
def start_node(cpp_sdk):
    """Gives a context manager for a node, whose arguments are those of `yr start`."""
    if SANITIZE:
        cmake(ROOT / "sdk" / "cpp", SDK.parent, "-DCMAKE_BUILD_TYPE=None", target="runtime")
    else:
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
            reports = "".join(file.read_text() for file in node.prefix.glob("report.*"))
            assert "SUMMARY" not in reports, reports

    return start


@pytest.fixture(scope="session")
def node(start_node):
    with start_node("--master") as started:
        yield started
