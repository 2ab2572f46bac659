"""Three nodes that the tests share, and the libraries that stand in for drivers."""

import contextlib
import itertools

import pytest
from device_lab import Process
from node import Node, build

_numbers = itertools.count()


@pytest.fixture(scope="session", autouse=True)
def libraries(cpp_sdk):
    build("devices")


def _cluster(tmp_path_factory):
    nodes = []

    def start(votes=False, **values):
        values.update(node_id=f"n{len(nodes)}", shared_memory_num=256)
        values["host_ip"] = f"127.0.0.{len(nodes) + 1 if votes else 1}"  # masters differ in their address
        node, role = started.enter_context(Node(tmp_path_factory.mktemp("yr"))), ["--master"] if votes else []
        nodes.append(node.start(*role, cpu=2000, values=values, join=nodes[0] if nodes else None))
        return node

    with contextlib.ExitStack() as started:
        yield start


start_shared = pytest.fixture(scope="session", name="start_shared")(_cluster)
start_own = pytest.fixture(name="start_own")(_cluster)


@pytest.fixture(scope="session")
def nodes(start_shared):
    """The first keeps the table."""
    return [start_shared() for _ in range(3)]


@pytest.fixture
def start():
    """Gives a function that starts a process on a node. Its other keywords are those of the client."""
    started = []

    def start(node, driver="host", device=0, env=(), **options):
        started.append(Process(node, driver, device, dict(env), options))
        return started[-1]

    yield start
    for process in started:
        process.kill()


@pytest.fixture
def key():
    return f"key-{next(_numbers)}"
