"""Three nodes that the tests share, and the libraries that stand in for drivers."""

import contextlib
import functools
import itertools

import pytest
from device_lab import TRANSPORT, LabNode, Process
from device_network import Network
from node import YR, build

_numbers = itertools.count()


@pytest.fixture(scope="session", autouse=True)
def libraries(cpp_sdk):
    build("devices")


def _cluster(tmp_path_factory):
    nodes = []

    network = functools.cache(lambda: started.enter_context(contextlib.closing(Network())))

    def start(votes=False, apart=bool(TRANSPORT), tls=False, binary=None, **values):
        """`apart` gives the node a network namespace, and `tls` applies only then."""
        values.update(node_id=f"n{len(nodes)}", shared_memory_num=256)
        values["host_ip"] = f"127.0.0.{len(nodes) + 1 if votes else 1}"  # masters differ in their address
        node, options = LabNode(tmp_path_factory.mktemp("yr")), ["--master"] if votes else []
        if apart:
            machine = network().add()
            node.enter, values["host_ip"] = machine.enter, machine.ip
            options += [] if binary else [f"--tls={str(tls).lower()}"]
        node.command = [*node.enter, binary or YR]
        started.enter_context(node)
        nodes.append(node.start(*options, cpu=2000, values=values, join=nodes[0] if nodes else None))
        return node

    with contextlib.ExitStack() as started:
        yield start


start_shared = pytest.fixture(scope="session", name="start_shared")(_cluster)
start_for_module = pytest.fixture(scope="module", name="start_for_module")(_cluster)
start_own = pytest.fixture(name="start_own")(_cluster)


@pytest.fixture(scope="session")
def nodes(start_shared):
    """The first keeps the table."""
    return [start_shared() for _ in range(3)]


@pytest.fixture(scope="module")
def apart(start_for_module):
    """Two nodes in network namespaces of their own."""
    return [start_for_module(apart=True) for _ in range(2)]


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
