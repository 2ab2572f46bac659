"""Placement groups that wait, outlive their program or are removed, and what the state lists show of actors."""

import os
import subprocess
import sys
import time

import pytest
from node import until

from . import ON_RAY, errors, module, only_yr, ray, strategies

pytestmark = pytest.mark.usefixtures("cluster", "strict")
InGroup, state = strategies.PlacementGroupSchedulingStrategy, module("ray.util.state")
call = ray.remote(lambda function, *args: function(*args))
Runner = ray.remote(type("Runner", (), {"run": lambda self, function, *args: function(*args)}))
CPUS = os.cpu_count() + 2


@pytest.fixture(scope="module")
def cluster():
    nodes = module("ray.cluster_utils").Cluster(True, head_node_args={"num_cpus": CPUS, "include_dashboard": ON_RAY})
    try:
        with ray.init(nodes.address, namespace="tests"):
            yield nodes
    finally:
        nodes.shutdown()


def blocked(remote, mark):
    """Start a call that never ends, and wait until it runs."""
    ref = remote(lambda: mark.touch() or time.sleep(3600))
    until(mark.exists)
    return ref


def test_a_detached_group_outlives_its_program(cluster):
    program = f"""import {ray.__name__} as ray
ray.init({cluster.address!r}, namespace="tests")
ray.util.placement_group([{{"CPU": 1}}], name="kept", lifetime="detached")
assert ray.util.placement_group([{{"CPU": 1}}], name="plain").wait()"""
    subprocess.run([sys.executable, "-c", program], check=True)
    until(lambda: [row.name for row in state.list_placement_groups(filters=[("state", "!=", "REMOVED")])] == ["kept"])
    group = ray.util.get_placement_group("kept")
    assert ray.get(call.options(scheduling_strategy=InGroup(group)).remote(int)) == 0
    ray.util.remove_placement_group(group)
    until(lambda: ray.available_resources().get("CPU") == CPUS)


def test_the_children_of_a_detached_actor_end_with_that_actor_and_not_with_the_program(cluster, tmp_path):
    program = f"""import {ray.__name__} as ray
ray.init({cluster.address!r}, namespace="tests")
Empty = ray.remote(type("Empty", (), {{}}))
plain, parent = Empty.options(name="plain").remote(), Empty.options(name="parent", lifetime="detached").remote()
ray.get(parent.__ray_call__.remote(lambda self: setattr(self, "child", Empty.options(name="child").remote())))
read = ray.remote(max_retries=0)(lambda: open({str(tmp_path / "pipe")!r}).read())
ray.get(parent.__ray_call__.remote(lambda self: setattr(self, "task", read.remote())))"""
    os.mkfifo(tmp_path / "pipe")
    subprocess.run([sys.executable, "-c", program], check=True)
    until(lambda: "plain" not in ray.util.list_named_actors())
    parent = ray.get_actor("parent")
    child = ray.get(parent.__ray_call__.remote(lambda self: self.child))
    assert ray.get(child.__ray_ready__.remote())
    assert not ray.get(parent.__ray_call__.remote(lambda self: ray.wait([self.task], timeout=0)[0]))
    (tmp_path / "pipe").write_text("late")
    assert ray.get(parent.__ray_call__.remote(lambda self: ray.get(self.task))) == "late"
    assert not state.get_actor(child._actor_id.hex()).is_detached
    ray.kill(parent)
    until(lambda: state.get_actor(child._actor_id.hex()).state == "DEAD")


@pytest.mark.skipif("OMP_NUM_THREADS" in os.environ, reason="the node has inherited a number of threads")
def test_threads_follow_the_cpus_in_a_group():
    group = ray.util.placement_group([{"CPU": CPUS}])
    for variables, threads in ({}, CPUS - 1), ({"OMP_NUM_THREADS": "1"}, 1):
        task = call.options(num_cpus=CPUS - 1, scheduling_strategy=InGroup(group), runtime_env={"env_vars": variables})
        assert ray.get(task.remote(os.getenv, "OMP_NUM_THREADS")) == str(threads)
    ray.util.remove_placement_group(group)


def test_the_errors_of_work_in_a_removed_group(tmp_path):
    group = ray.util.placement_group([{"CPU": 2}])
    inside = {"num_cpus": 1, "scheduling_strategy": InGroup(group)}
    running = Runner.options(**inside).remote()
    refs = {
        errors.ActorDiedError: blocked(running.run.remote, tmp_path / "method"),
        errors.WorkerCrashedError: blocked(call.options(max_retries=0, **inside).remote, tmp_path / "task"),
        errors.TaskPlacementGroupRemoved: call.options(**inside).remote(int),
    }
    waiting = Runner.options(**inside).remote()
    refs[errors.ActorUnschedulableError] = waiting.run.remote(int)
    until(lambda: len(state.list_tasks(filters=[("state", "=", "PENDING_NODE_ASSIGNMENT")])) >= 2)
    assert state.get_actor(running._actor_id.hex()).placement_group_id == group.id.hex()
    ray.util.remove_placement_group(group)
    for error, ref in refs.items():
        with pytest.raises(error):
            ray.get(ref, timeout=60)


def test_waiting_calls_and_dead_actors_are_listed(tmp_path):
    actor = Runner.remote()
    id, pid = actor._actor_id.hex(), ray.get(actor.run.remote(os.getpid))
    refs = [blocked(actor.run.remote, tmp_path / "began"), *(actor.run.remote(int) for _ in range(3))]
    filters = [
        ("actor_id", "=", id),
        ("type", "=", "ACTOR_TASK"),
        ("name", "=", "Runner.run"),
        ("state", "!=", "FINISHED"),
    ]
    expected = ["RUNNING"] + ["SUBMITTED_TO_WORKER"] * len(refs[1:])
    until(lambda: sorted(row.state for row in state.list_tasks(filters=filters)) == expected)
    ray.kill(actor)
    until(lambda: state.list_actors(filters=[("state", "=", "DEAD"), ("actor_id", "=", id)]))
    row = state.get_actor(id)
    assert (row.class_name, row.pid) == ("Runner", pid)
    assert "kill" in row.death_cause["actor_died_error_context"]["error_message"]
    assert module("ray._private.state").actors(id)["State"] == "DEAD"


def test_an_error_that_is_passed_on_has_the_id_of_the_named_actor_that_died():
    actor = Runner.options(name="replica").remote()
    with pytest.raises(errors.ActorDiedError) as raised:
        ray.get(call.remote(lambda: ray.get(ray.get_actor("replica").run.remote(os._exit, 1))))
    assert raised.value.actor_id == raised.value.cause.actor_id == actor._actor_id.hex()


@only_yr
def test_the_older_rules_list_no_dead_actors_and_wait_for_no_node(lenient):
    actor = Runner.remote()
    ray.kill(actor)
    until(lambda: state.get_actor(actor._actor_id.hex()) is None)
    with pytest.raises(errors.TaskUnschedulableError):
        ray.get(ray.util.placement_group([{"tape": 1}]).ready(), timeout=60)


@only_yr
def test_serve_can_replace_a_value_that_is_only_in_memory():
    module("ray.experimental.internal_kv")._internal_kv_put(b"key", b"old")
    client = module("ray._raylet").GcsClient()
    assert (client.internal_kv_put(b"key", b"new", overwrite=True), client.internal_kv_get(b"key")) == (0, b"new")


def test_groups_and_limited_actors_wait_for_a_new_node(cluster):
    group = ray.util.placement_group([{"disk": 1}])
    half = {module("ray._raylet").IMPLICIT_RESOURCE_PREFIX + "shop:my model": 1 / 2}
    actors = [Runner.options(num_cpus=0, resources=half).remote() for _ in range(5)]
    nodes = {actor.run.remote(lambda: ray.get_runtime_context().get_node_id()): actor for actor in actors}
    ready = group.ready()
    assert len(ray.wait(list(nodes), num_returns=2, timeout=60)[0]) == 2
    assert ray.util.placement_group_table(group)["state"] == "PENDING"
    added = cluster.add_node(resources={"disk": 1})
    assert ray.get(ready, timeout=60) == group
    placed, (last,) = ray.wait(list(nodes), num_returns=4, timeout=60)
    assert ray.get(placed).count(added.node_id) == 2
    assert state.get_actor(nodes[last]._actor_id.hex()).state == "PENDING_CREATION"
    ray.kill(nodes[placed[0]])
    assert ray.get(last, timeout=60) == ray.get(placed[0])
