"""Items of generators that are lost with their node."""

import sys

import cloudpickle
import pytest
from node import until

from . import module, only_yr, ray

pytestmark = [only_yr, pytest.mark.long]

cloudpickle.register_pickle_by_value(sys.modules[__name__])

SIZE = 200_000
FAR = {"num_cpus": 0, "resources": {"far": 1}}


@pytest.fixture
def cluster():
    cluster = module("ray.cluster_utils").Cluster()
    try:
        cluster.add_node(include_dashboard=False)
        cluster.connect()
        yield cluster
    finally:
        ray.shutdown()
        cluster.shutdown()


def block(number):
    return bytes([number]) * SIZE


@ray.remote(**FAR)
def blocks(count):
    yield from map(block, range(count))


@ray.remote(max_restarts=-1, max_task_retries=-1, **FAR)
class Adder:
    def __init__(self, step):
        self.step = step

    def add(self, *inputs):
        for data in inputs:
            yield block(data[0] + self.step)


def reconstructed_labels():
    ongoing = module("ray._private.internal_api").get_local_ongoing_lineage_reconstruction_tasks()
    return [task.labels for task, _ in ongoing]


def test_items_are_computed_again(cluster):
    doomed = cluster.add_node(resources={"far": 8})
    # Nothing refers to this actor, to its constructor's argument or to its inputs any more.
    of_ended_actor = list(Adder.remote(ray.put(10)).add.remote(*blocks.remote(3)))
    until(lambda: ray.available_resources().get("far", 0) >= 7)
    of_task = list(blocks.options(_labels={"stage": "read"}).remote(3))
    adder = Adder.options(_labels={"actor": "second"}).remote(20)
    of_actor = list(adder.add.options(_labels={"stage": "add"}).remote(*of_task))
    running = blocks.options(_generator_backpressure_num_objects=2).remote(9)
    first = next(running)

    assert not reconstructed_labels()
    cluster.remove_node(doomed, allow_graceful=False)
    of_actor[0].future()
    until(lambda: {"stage": "read"} in reconstructed_labels())
    assert {"actor": "second", "stage": "add"} in reconstructed_labels()
    cluster.add_node(resources={"far": 8})
    assert ray.get(first, timeout=100) == block(0)
    got = ray.get([*running, *of_task, *of_ended_actor, *of_actor], timeout=100)
    assert got == list(map(block, [*range(1, 9), 0, 1, 2, 10, 11, 12, 20, 21, 22]))
    until(lambda: not reconstructed_labels())
