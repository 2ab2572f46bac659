import os

import pytest
from node import until

from . import call, gate, module, only_yr, ray, strategies

pytestmark = only_yr


@pytest.fixture(scope="module")
def node_ids():
    cluster = module("ray.cluster_utils").Cluster()
    try:
        ids = [cluster.add_node(num_cpus=4, num_gpus=gpus).node_id for gpus in (0, 1)]
        with ray.init(cluster.address):
            until(lambda: len(ray.nodes()) == 2)
            yield ids
    finally:
        cluster.shutdown()


@ray.remote
def where():
    return ray.get_runtime_context().get_node_id()


def test_spread_uses_every_node(node_ids):
    seen = set()
    until(lambda: seen.add(ray.get(where.options(scheduling_strategy="SPREAD").remote())) or seen == set(node_ids))


def test_tasks_that_prefer_a_node_use_its_idle_worker_and_no_other(node_ids):
    task = call.options(runtime_env={"env_vars": {"OWN": "workers"}})
    here, there = (strategies.NodeAffinitySchedulingStrategy(node, soft=True) for node in node_ids)
    far = ray.get(task.options(scheduling_strategy=there).remote(os.getpid))
    plain = ray.get(task.remote(os.getpid))
    assert ray.get(task.options(scheduling_strategy=here).remote(os.getpid)) == plain
    assert ray.get(task.options(scheduling_strategy=there).remote(os.getpid)) == far != plain
    assert ray.get(task.remote(os.getpid)) == plain


def test_a_task_takes_the_idle_worker_beside_its_large_argument(node_ids):
    task = call.options(num_cpus=4, runtime_env={"env_vars": {"OWN": "workers"}})  # a node has room for one
    spread = task.options(scheduling_strategy="SPREAD", num_returns=2)
    pid, data = spread.remote(lambda: (os.getpid(), bytes(50 << 20)))
    assert ray.get(pid) == ray.get(task.remote(lambda _: os.getpid(), data))


def test_affinity_and_gpus(node_ids):
    for node in node_ids:
        strategy = strategies.NodeAffinitySchedulingStrategy(node, soft=False)
        assert ray.get(where.options(scheduling_strategy=strategy).remote()) == node
    assert ray.get(where.options(num_gpus=1).remote()) == node_ids[1]


def test_bundles_on_different_nodes(node_ids):
    group = ray.util.placement_group([{"GPU": 1}, {"CPU": 1}], "STRICT_SPREAD")
    bundles = [strategies.PlacementGroupSchedulingStrategy(group, index) for index in (1, 0)]
    assert ray.get([where.options(num_cpus=0, scheduling_strategy=bundle).remote() for bundle in bundles]) == node_ids
    ray.util.remove_placement_group(group)


def test_an_actor_on_another_node_keeps_a_pending_reference(node_ids, tmp_path):
    @ray.remote(label_selector={"ray.io/node-id": node_ids[1]})
    class Keeper:
        def __init__(self, refs):
            self.refs = refs

        def add(self, refs):
            self.refs += refs

        def read(self):
            return ray.get(self.refs)

    keeper = Keeper.remote([gate.remote(tmp_path / "open", b"a")])
    ray.get(keeper.add.remote([gate.remote(tmp_path / "open", b"b"), call.remote(bytes, 200_000)]))
    (tmp_path / "open").touch()
    assert ray.get(keeper.read.remote()) == [b"a", b"b", bytes(200_000)]
