"""serve_faults.py SCENARIO: an application of Serve returns after faults of yr's nodes. Its program has ended."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

import ray
from ray.util import state

APPLICATION = """
import os, sys, ray
from ray import serve

@serve.deployment(placement_group_bundles=[{"CPU": 1}, {"CPU": 1}], placement_group_strategy="SPREAD",
                  health_check_period_s=1)
class Back:
    def __init__(self):
        self.child = ray.remote(num_cpus=0.5)(type("Child", (), {})).remote()

    async def check_health(self):
        await self.child.__ray_ready__.remote()

    async def __call__(self):
        await self.check_health()
        return await ray.remote(num_cpus=0.5)(lambda: ray.util.get_current_placement_group().bundle_count).remote()

@serve.deployment(num_replicas=int(sys.argv[2]), max_replicas_per_node=1, health_check_period_s=1)
class Front:
    def __init__(self, back):
        self.back = back

    async def __call__(self, request):
        return await self.back.remote()

ray.init(sys.argv[1])
serve.run(Front.bind(Back.bind()))
"""


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 240
    while not condition():
        assert time.monotonic() < deadline, (state.list_actors(), state.list_placement_groups(), answers())
        time.sleep(0.5)


class Node:
    def __init__(self, name: str, *role: str) -> None:
        self.name, self.folder, self.role = name, Path(name).absolute(), role
        self.start()

    def start(self) -> None:
        place = [
            f"--log-dir-prefix={self.folder}",
            f"--data-dir={self.folder}/data",
            f'--set=values.node_id="{self.name}"',
        ]
        offers = [f"--host=127.0.0.{ord(self.name)}", "--cpus=4", "--shared-memory=200M"]
        self.started = json.loads(
            subprocess.check_output(["yr", "start", "--output=json", *self.role, *place, *offers])
        )
        NODES[self.name] = self

    def stop(self) -> None:
        subprocess.run(["yr", "stop", f"--log-dir-prefix={self.folder}"], check=True)
        del NODES[self.name]

    def lose_power(self) -> None:
        processes = [*self.daemons(), self.started["pid"]]
        for number in signal.SIGSTOP, signal.SIGKILL:  # neither may react to the end of the other
            for pid in processes:
                os.kill(pid, number)
        del NODES[self.name]

    def daemons(self) -> set[int]:
        found = subprocess.run(
            ["pgrep", "-P", str(self.started["pid"]), "-f", "^yr daemon"], capture_output=True, check=False
        )
        return set(map(int, found.stdout.split()))

    def crash_daemon(self) -> None:
        (old,) = self.daemons()
        os.kill(old, signal.SIGKILL)
        until(lambda: self.daemons() - {old})

    def joined_by(self, name: str, *role: str) -> "Node":
        return Node(name, *role, f"--join={self.started['master_address']}", f"--token-file={self.folder}/data/token")

    def deploy(self) -> None:
        subprocess.run([sys.executable, "-c", APPLICATION, self.started["server_address"], str(fronts())], check=True)


NODES: dict[str, Node] = {}  # that run


def fronts() -> int:
    return min(2, len(NODES))


def answers() -> bool:
    with contextlib.suppress(OSError):
        return all(urllib.request.urlopen("http://127.0.0.1:8000", timeout=20).read() == b"2" for _ in range(10))
    return False


def await_application() -> dict[str, tuple[str, int]]:
    """Wait until the application is whole and has leaked no group. Return the node and the process of each actor."""
    actors = {}

    def is_whole() -> bool:
        names = {node["NodeID"]: node["NodeName"] for node in ray.nodes() if node["NodeName"] in NODES}
        actors.clear()
        for row in state.list_actors(filters=[("state", "=", "ALIVE")]):
            if row.node_id in names:
                actors[row.name] = names[row.node_id], row.pid
        hosts = [node for name, (node, _) in actors.items() if "#Front#" in name]
        assert len(hosts) == len(set(hosts))
        groups = [(row.name in actors, row.state) for row in state.list_placement_groups()]
        has_all = len(hosts) == fronts() and "SERVE_CONTROLLER_ACTOR" in actors
        return has_all and groups == [(True, "CREATED")] and answers()

    began = time.monotonic()
    with ray.init(next(iter(NODES.values())).started["server_address"]):
        until(is_whole)
    print(f"whole after {time.monotonic() - began:.0f} s:", actors, flush=True)
    return actors


def one_node_restarts() -> None:
    node = Node("a", "--master")
    node.deploy()
    before = await_application()
    node.crash_daemon()
    assert await_application() == before
    for end in node.stop, node.lose_power:
        end()
        node.start()
        await_application()


def the_deploying_agent_is_stopped() -> None:
    the_deploying_agent_is_lost(Node.stop)


def the_deploying_agent_is_lost(end: Callable[[Node], None] = Node.lose_power) -> None:
    head = Node("a", "--master")
    deploying, _ = head.joined_by("b"), head.joined_by("c")
    deploying.deploy()
    before = await_application()
    for node in head, deploying:
        node.crash_daemon()
        assert before.items() <= await_application().items()
    end(deploying)
    await_application()


def each_master_is_lost() -> None:
    first = Node("a", "--master")
    deploying, _ = first.joined_by("b", "--master"), first.joined_by("c", "--master")
    deploying.deploy()
    controlling, _ = await_application()["SERVE_CONTROLLER_ACTOR"]
    for node in sorted(NODES.values(), key=lambda node: node.name != controlling):
        node.lose_power()
        await_application()
        node.start()
        await_application()


if __name__ == "__main__":
    try:
        globals()[sys.argv[1]]()
    finally:
        for left in list(NODES.values()):
            left.lose_power()
