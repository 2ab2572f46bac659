"""generated_cluster.py OUTPUT FIRST_SEED COUNT: generated.py on three nodes, with invalid options and failures."""

import os
import signal
import sys
import time
from pathlib import Path

import generated
import numpy as np
import ray
from generated import TIMEOUT, VALUES, Account, get, identity, outcome
from ray.cluster_utils import Cluster
from ray.util import placement_group, placement_group_table, remove_placement_group
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

ZONES = ("a", "b", "c")  # Each node has one of these as a label and as a resource. The head is in the first.
COMMON_MISTAKES = {
    "num_cpus": [-1, "1", 1e-6],
    "num_gpus": [-0.5, [1], 1.5],
    "memory": [-1, "1G"],
    "resources": [["a"], {"CPU": 1}, {"a": -1}, {"a": 1e-6}, {"a": "1"}],
    "name": [1],
    "label_selector": ["zone", {"zone": "in(a"}, {"no spaces": "a"}, {"zone": "a" * 64}],
    "scheduling_strategy": [1, "PACK"],
    "runtime_env": ["pip", {"env_vars": {"A": 1}}, {"env_vars": ["A"]}, {"pip": ["a"], "conda": "b"}, {"pip": 1}],
    "placement_group": [1],
    "placement_group_bundle_index": ["0"],
    "accelerator_type": [1],
    "unknown": [1],
}
TASK_MISTAKES = {
    "num_returns": [-1, 1.5, "streaming"],
    "max_retries": [-2, 0.5],
    "max_calls": [1],
    "retry_exceptions": [KeyError, [1], [KeyboardInterrupt]],
    "_generator_backpressure_num_objects": [0],
    "object_store_memory": [1],
    "lifetime": ["detached"],
}
ACTOR_MISTAKES = {
    "max_restarts": [-2, "1"],
    "max_task_retries": [-2],
    "max_concurrency": [-1, 1.5],
    "max_pending_calls": [-2, "1"],
    "lifetime": ["forever", True],
    "namespace": ["", 1],
    "get_if_exists": [True, 1],
    "num_returns": [1],
}
MISTAKES = [
    (target, name, value)
    for target, own in ((identity, TASK_MISTAKES), (ray.remote(Account), ACTOR_MISTAKES))
    for name, values in {**COMMON_MISTAKES, **own}.items()
    for value in values
]


def zone(_actor=None):
    return ray.get_runtime_context().get_node_labels()["zone"]


def eventually(condition):
    deadline = time.monotonic() + TIMEOUT
    while not (met := condition()) and time.monotonic() < deadline:
        time.sleep(0.02)
    return met


def has_died(actor):
    return "ActorDiedError" in outcome(lambda: get(actor.add.remote(0)))


@ray.remote
def run(function, *arguments):
    return function(*arguments)


class Nodes:
    """The cluster, with one node in each zone."""

    def __init__(self):
        self.cluster, self.by_zone = Cluster(), {}
        for name in ZONES:
            self.add(name)

    def add(self, name):
        offers = {"num_cpus": 4, "num_gpus": 2, "resources": {name: 100}, "labels": {"zone": name}}
        self.by_zone[name] = self.cluster.add_node(include_dashboard=False, **offers)

    def replace(self, name):
        lost = self.by_zone[name]
        self.cluster.remove_node(lost, allow_graceful=False)
        self.add(name)
        assert eventually(lambda: not any(row["Alive"] and row["NodeID"] == lost.node_id for row in ray.nodes()))


class Program(generated.Program):
    nodes = None

    def somewhere(self):
        """Returns options that select one node."""
        name = self.choose(ZONES)
        affinity = NodeAffinitySchedulingStrategy(self.nodes.by_zone[name].node_id, soft=False)
        ways = [{"resources": {name: 1}}, {"label_selector": {"zone": name}}, {"scheduling_strategy": affinity}]
        return {"num_cpus": 0, **self.choose(ways)}

    def new_actor(self, *arguments, **options):
        place = {} if "resources" in options else self.somewhere()
        return super().new_actor(*arguments, **place, **options)

    def step_place(self):
        return run.options(**self.somewhere()).remote(zone), self.new_actor().__ray_call__.remote(zone)

    def step_relay(self):
        value = self.argument()
        for _ in ZONES:
            value = identity.options(**self.somewhere()).remote(value)
        return self.keep(value)

    def step_remote_generator(self):
        stream = generated.stream.options(**self.somewhere())
        return list(stream.remote(self.random.choices(VALUES, k=3), self.choose([None, KeyError])))

    def step_spread_group(self):
        group = placement_group([{"CPU": 1}] * 3, self.choose(["STRICT_SPREAD", "STRICT_PACK"]))
        get(group.ready())
        used = set(placement_group_table(group)["bundles_to_node_id"].values())
        remove_placement_group(group)
        return len(used)

    def step_variables(self):
        variables = {"RAY_EXPERIMENTAL_NOSET_CUDA_VISIBLE_DEVICES": self.choose(["0", "1", "true"])}
        variables["WORD"] = self.choose(["${PYTHONHASHSEED}x", "$PYTHONHASHSEED", "${UNSET}", "$UNSET", "$$"])
        task = run.options(num_gpus=self.choose([0, 2]), runtime_env={"env_vars": variables}, **self.somewhere())
        return task.remote(lambda: (len(ray.get_gpu_ids()), os.getenv("CUDA_VISIBLE_DEVICES"), os.getenv("WORD")))

    def step_kill_parent(self):
        parent, place = self.new_actor(), self.somewhere()
        child = get(parent.__ray_call__.remote(lambda _: ray.remote(Account).options(**place).remote()))
        before = get(child.add.remote(1))
        self.choose([ray.kill, lambda actor: actor.crash.remote(), lambda actor: actor.leave.remote()])(parent)
        return before, eventually(lambda: has_died(child))

    def step_invalid_options(self):
        return [
            (name, repr(value), outcome(lambda: target.options(**{name: value}).remote(1) is None))  # noqa: B023
            for target, name, value in self.random.sample(MISTAKES, len(MISTAKES) // 2)
        ]

    def lose_node(self):
        """Comes last, because earlier steps leave their objects on any node."""
        name, path = self.choose(ZONES[1:]), self.new_path()
        there = {"resources": {name: 1}, "num_cpus": 0}

        def hang_once():
            if not Path(path).exists():
                Path(path).touch()
                time.sleep(TIMEOUT)
            return zone()

        plain, restarting = self.new_actor(**there), self.new_actor(max_restarts=1, max_task_retries=-1, **there)
        get([plain.add.remote(1), restarting.add.remote(1)])
        stored = run.options(**there).remote(np.arange, 1_000_000)
        ray.wait([stored], fetch_local=False)
        running = run.options(**there).remote(hang_once)
        assert eventually(path.exists)
        self.nodes.replace(name)
        return stored, running, restarting.add.remote(2), eventually(lambda: has_died(plain))

    def steps(self):
        own = [name for name in vars(Program) if name.startswith("step_")]
        return [*super().steps(), *own, "lose_node"]


def main(*arguments):
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.environ["YR_RAY_STRICT"] = "1"
    Program.nodes = Nodes()
    with ray.init(Program.nodes.cluster.address):
        generated.run_programs(Program, *arguments)
    Program.nodes.cluster.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
