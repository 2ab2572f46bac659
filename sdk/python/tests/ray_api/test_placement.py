import os

import pytest
from node import until

from . import ON_RAY, call, errors, only_yr, ray, strategies

pytestmark = pytest.mark.usefixtures("node")
InGroup, OnNode = strategies.PlacementGroupSchedulingStrategy, strategies.NodeAffinitySchedulingStrategy


@ray.remote
class Idle:
    pass


@ray.remote
def context(method):
    return getattr(ray.get_runtime_context(), method)()


def test_nodes_and_ids(node):
    (only,), here = ray.nodes(), ray.get_runtime_context()
    assert only["NodeID"] == node["node_id"] == ray.get(context.remote("get_node_id"))
    assert only["Resources"] == ray.cluster_resources()
    expected = {"CPU": 4, "ssd": 2, "object_store_memory": 256 << 20, f"node:{only['NodeManagerAddress']}": 1}
    assert expected.items() <= only["Resources"].items()
    assert (only["Alive"], here.get_node_labels()["zone"]) == (True, "a")
    assert ray.get(context.remote("get_job_id")) == here.get_job_id()
    assert ray.get(context.remote("get_worker_id")) != here.get_worker_id()
    assert ray.get(context.remote("get_assigned_resources")) == {"CPU": 1}
    assert (here.get_task_id(), here.get_actor_id(), ray.get_gpu_ids()) == (None, None, [])


def test_work_waits_for_resources():
    holder = Idle.options(num_cpus=1.5, resources={"ssd": 2}).remote()
    until(lambda: ray.available_resources().get("CPU") == 2.5 and "ssd" not in ray.available_resources())
    waiting, infeasible = (call.options(resources={name: 1}).remote(str, name) for name in ("ssd", "tape"))
    assert ray.wait([waiting, infeasible], timeout=0.05)[0] == []
    del holder
    assert ray.get(waiting) == "ssd"
    ray.cancel(infeasible)
    with pytest.raises(errors.TaskCancelledError):
        ray.get(infeasible)


def test_ways_to_select_a_node(node):
    labels = strategies.NodeLabelSchedulingStrategy
    matching = [
        {"scheduling_strategy": "SPREAD"},
        {"scheduling_strategy": OnNode(node["node_id"], soft=False)},
        {"scheduling_strategy": OnNode(ray.NodeID.from_random().hex(), soft=True)},
        {"scheduling_strategy": labels({"zone": strategies.In("a")}, soft={"rack": strategies.Exists()})},
        {"label_selector": {"ray.io/node-id": node["node_id"], "zone": "in(a,b)", "rack": "!1"}},
        {"resources": {f"node:{node['node_ip_address']}": 0.001}},
    ]
    others = [{"label_selector": {"zone": "!in(a,b)"}}, {"resources": {"node:elsewhere": 0.001}}]
    waiting = [context.options(**options).remote("get_node_id") for options in others]
    for options in matching:
        assert ray.get(context.options(**options).remote("get_node_id")) == node["node_id"]
    assert ray.wait(waiting, timeout=0)[0] == []


def test_a_missing_node():
    nowhere = OnNode(ray.NodeID.from_random().hex(), soft=False)
    with pytest.raises(errors.TaskUnschedulableError):
        ray.get(call.options(scheduling_strategy=nowhere).remote(int))
    actor = Idle.options(scheduling_strategy=nowhere).remote()
    with pytest.raises(errors.ActorUnschedulableError):
        ray.get(actor.__ray_ready__.remote())


def test_a_placement_group(node):
    bundles = [{"ssd": 1}, {"CPU": 3}]
    group = ray.util.placement_group(bundles, "STRICT_PACK", name="team")
    assert ray.get(group.ready()) == group == ray.util.get_placement_group("team")
    until(lambda: ray.available_resources().get("CPU") == 1)
    row = ray.util.placement_group_table()[group.id.hex()]
    assert (row["name"], row["state"], row["strategy"]) == ("team", "CREATED", "STRICT_PACK")
    assert (row["bundles"], row["bundles_to_node_id"][1]) == (dict(enumerate(bundles)), node["node_id"])
    for cpus, index in (4, -1), (1, 2):
        with pytest.raises(ValueError):
            call.options(num_cpus=cpus, scheduling_strategy=InGroup(group, index)).remote(int)

    def groups():
        return ray.util.get_current_placement_group(), ray.get(context.remote("get_placement_group_id"))

    for captures, of_child in (False, None), (True, group.id.hex()):
        inside = call.options(num_cpus=2, scheduling_strategy=InGroup(group, 1, captures))
        assert ray.get(inside.remote(groups)) == (group, of_child)
    actor = Idle.options(num_cpus=3, scheduling_strategy=InGroup(group)).remote()
    assert ray.get(actor.__ray_ready__.remote())
    ray.util.remove_placement_group(group)
    until(lambda: isinstance(actor.__ray_ready__.remote().future().exception(), errors.ActorDiedError))
    assert ray.util.placement_group_table(group)["state"] == "REMOVED"
    with pytest.raises(ValueError):
        ray.util.get_placement_group("team")


def test_groups_wait_for_each_other():
    first = ray.util.placement_group([{"CPU": 4}, {"ssd": 1}])
    assert first.wait(60)
    second, third = (ray.util.placement_group([{"CPU": 2}]) for _ in range(2))
    ready, never = second.ready(), call.options(scheduling_strategy=InGroup(third)).remote(int)
    assert not second.wait(0.05)
    assert ray.util.placement_group_table(second)["state"] == "PENDING"
    ray.util.remove_placement_group(third)
    if not ON_RAY:  # there the call keeps waiting
        with pytest.raises(errors.TaskPlacementGroupRemoved):
            ray.get(never)
    ray.util.remove_placement_group(first)
    assert ray.get(ready) == second
    ray.util.remove_placement_group(second)


@only_yr
def test_a_removed_group_refuses_new_work():
    group = ray.util.placement_group([{"CPU": 1}])
    inside = call.options(scheduling_strategy=InGroup(group))
    assert ray.get(inside.remote(int)) == 0
    ray.util.remove_placement_group(group)
    with pytest.raises(errors.TaskPlacementGroupRemoved):
        ray.get(inside.remote(int))


@pytest.mark.parametrize("args", [([],), ([{}],), ([{"CPU": 0}],), ([{"CPU": 1}], "TIGHT")], ids=str)
def test_invalid_groups(args):
    with pytest.raises(ValueError):
        ray.util.placement_group(*args)


def test_variables_are_inherited_and_merged():
    def read():
        return os.environ["OF_JOB"], os.environ["LEVEL"], ray.get_runtime_context().runtime_env["env_vars"]["LEVEL"]

    parent = call.options(runtime_env=ray.runtime_env.RuntimeEnv(env_vars={"LEVEL": "task"}))
    assert ray.get(parent.remote(lambda: ray.get(call.remote(read)))) == ("job", "task", "task")
    assert ray.get(call.remote(read)) == ("job", "job", "job")


def test_options_are_read_when_they_are_given():
    env = {"env_vars": {"LEVEL": "one"}}
    one = call.options(runtime_env=env)
    env["env_vars"]["LEVEL"] = "two"
    two = call.options(runtime_env=env)
    assert ray.get([variant.remote(os.getenv, "LEVEL") for variant in (one, two)]) == ["one", "two"]


def test_a_plain_actor_needs_a_bundle_with_a_cpu(strict):
    group = ray.util.placement_group([{"ssd": 1}])
    idle = ray.remote(scheduling_strategy=strategies.PlacementGroupSchedulingStrategy(group))(type("Idle", (), {}))
    with pytest.raises(ValueError):
        idle.remote()
    assert ray.get(idle.options(num_cpus=0).remote().__ray_ready__.remote())
    ray.util.remove_placement_group(group)


@only_yr  # The removal of such a group crashes a node of Ray 2.61.
def test_object_store_memory_only_gives_a_warning():
    with pytest.warns(Warning, match="object_store_memory"):
        actor = ray.remote(object_store_memory=1000)(type("Idle", (), {})).remote()
    with pytest.warns(Warning, match="object_store_memory"):
        group = ray.util.placement_group([{"CPU": 1, "object_store_memory": 1000}])
    assert ray.get([actor.__ray_ready__.remote(), group.ready()]) == [True, group]
    ray.util.remove_placement_group(group)


def test_a_reserved_resource_name(strict):
    with pytest.raises(errors.RaySystemError):
        ray.util.placement_group([{"CPU": 1, "bundle": 2}])


@pytest.mark.filterwarnings("error::DeprecationWarning")
def test_only_deprecated_names_give_a_warning(strict):
    context, group = ray.get_runtime_context(), ray.util.placement_group([{"CPU": 1}])
    node_id = context.get_node_id()
    ray.get(group.ready())
    with pytest.warns(DeprecationWarning, match="get_node_id"):
        assert context.node_id.hex() == node_id
    with pytest.warns(DeprecationWarning, match="placement_group"):
        ray.get(call.options(placement_group=group).remote(int))
    ray.util.remove_placement_group(group)
