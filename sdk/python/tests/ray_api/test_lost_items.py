"""Items of generators that are lost with their node."""

import sys
import time

import cloudpickle
import pytest
from node import until

from . import module, only_yr, ray

pytestmark = pytest.mark.long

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


@only_yr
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


@pytest.mark.parametrize(("kind", "reader"), [("slow", "task"), ("waiting", "driver"), ("paused", "task")])
def test_each_lost_node_costs_one_retry(cluster, tmp_path, kind, reader):
    window = {"_generator_backpressure_num_objects": 2} if kind == "paused" else {}

    @ray.remote(max_retries=2, **window, **FAR)
    def numbers():
        for number in range(12):
            time.sleep(0.3 if kind == "slow" else 0)
            while kind == "waiting" and number == 8 and not (tmp_path / "open").exists():
                time.sleep(0.01)
            yield bytes([number]) * SIZE

    @ray.remote(**FAR)
    def first_byte(data):
        return data[0]

    def read(ref):
        return ray.get(first_byte.remote(ref), timeout=40) if reader == "task" else ray.get(ref, timeout=40)[0]

    node = cluster.add_node(resources={"far": 2})
    items, refs = numbers.remote(), []
    for _ in range(2):
        refs += [next(items) for _ in range(4)]
        cluster.remove_node(node, allow_graceful=False)
        node = cluster.add_node(resources={"far": 2})
        assert list(map(read, refs)) == list(range(len(refs)))
    (tmp_path / "open").touch()
    assert list(map(read, items)) == [8, 9, 10, 11]


@pytest.mark.parametrize("is_method", [False, True])
def test_a_running_generator_repeats_a_released_item_for_a_lost_result(cluster, is_method):
    def three(*_):
        for number in range(3):
            yield bytes([number]) * (5 << 20)  # too large to be kept as an argument

    @ray.remote(max_retries=1, **FAR)
    def doubled(data):
        return data[:SIZE] * 2

    cluster.add_node(resources={"source": 1})
    doomed = cluster.add_node(resources={"far": 1})
    if is_method:
        actor = ray.remote(resources={"source": 1}, max_task_retries=-1)(type("Source", (), {"three": three})).remote()
        source = actor.three
    else:
        source = ray.remote(resources={"source": 1}, max_retries=1)(three)
    items = source.options(_generator_backpressure_num_objects=1).remote()
    result, witness = doubled.remote(next(items)), doubled.remote(block(9))
    ray.wait([result, witness], num_returns=2, fetch_local=False)

    cluster.add_node(resources={"far": 1})
    cluster.remove_node(doomed, allow_graceful=False)
    assert ray.get(witness, timeout=60) == block(9) * 2
    assert ray.get(result, timeout=60) == block(0) * 2
    assert [data[:SIZE] for data in ray.get(list(items), timeout=60)] == [block(1), block(2)]
