"""The SDKs under test are those of this tree, and most tests share one node."""

import ctypes
import subprocess
import sys

import pytest
import yr
from machines import UNSHARE, Machines
from node import build
from peers import CPP_SDK, HERE, PeerNode

sys.path.insert(0, str(HERE / "python"))


@pytest.fixture(scope="session")
def core(cpp_sdk):
    build("cpp-sdk")
    return ctypes.CDLL(str(CPP_SDK / "lib" / "libyr-api.so"))


@pytest.fixture(scope="session")
def node(core, java_sdk, tmp_path_factory):
    build("languages")
    traces = ("--enable_trace", "true", "--trace_config", '{"sampleRatio": 0}')  # only where a test asks for them
    with PeerNode(tmp_path_factory.mktemp("node"), *traces) as node:
        yield node


@pytest.fixture(scope="module")
def driver(node):
    yr.init(yr.Config(server_address=node.bus, load_paths=[str(HERE / "python")], recycle_time=10))
    yield
    yr.finalize()


@pytest.fixture(scope="module")
def machines(java_sdk, tmp_path_factory):
    if subprocess.run([*UNSHARE, "true"], check=False).returncode:
        pytest.skip("this user may not make mount namespaces")
    build("behaviors")
    with Machines(tmp_path_factory.mktemp("m")) as machines:
        for place in "home", "stale", "bare":
            machines.start(place)
        yield machines
