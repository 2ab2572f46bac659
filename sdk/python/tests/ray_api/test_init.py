"""Arguments of init that need a cluster of their own."""

import os

import pytest
from node import until

from . import call, module, only_yr, ray

pytestmark = [only_yr, pytest.mark.long]
NOSET = "RAY_EXPERIMENTAL_NOSET_CUDA_VISIBLE_DEVICES"


def devices():
    return ray.get_gpu_ids(), os.environ.get("CUDA_VISIBLE_DEVICES")


@pytest.mark.parametrize("cards", [0, 4])
def test_num_gpus_limits_the_devices(tmp_path, monkeypatch, cards):
    tool = tmp_path / "nvidia-smi"
    tool.write_text("#!/bin/sh\n" + "".join(f"echo T4, {n}, GPU-{n}\n" for n in range(cards)))
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "1,2,3")
    monkeypatch.setenv("YR_RAY_STRICT", "1")
    with pytest.raises(ValueError, match="names fewer"):
        ray.init("local", num_gpus=4)
    with ray.init("local", num_gpus=2):
        assert ray.cluster_resources()["GPU"] == 2
        both = call.options(num_gpus=2)
        assert ray.get(both.remote(devices)) == ([1, 2], "1,2")
        assert ray.get(both.options(runtime_env={"env_vars": {NOSET: "true"}}).remote(devices)) == ([1, 2], "1,2,3")
        assert ray.get(call.remote(devices)) == ([], "1,2,3")


def test_a_job_config_with_excludes(tmp_path):
    (tmp_path / "kit").mkdir()
    for name in "__init__.py", "big.csv":
        (tmp_path / "kit" / name).touch()
    env = {"py_modules": [str(tmp_path / "kit")], "excludes": ["*.csv"]}
    with ray.init("local", job_config=module("ray.job_config").JobConfig(runtime_env=env, ray_namespace="mine")):
        assert ray.get_runtime_context().namespace == "mine"
        files = ray.get(call.remote(lambda: os.listdir(__import__("kit").__path__[0])))
        assert set(files) - {"__pycache__"} == {"__init__.py"}


def test_a_default_lifetime_reaches_the_workers():
    def is_detached(**options):
        actor = ray.remote(type("Idle", (), {})).options(**options).remote()
        ray.get(actor.__ray_ready__.remote())
        return ray.util.state.get_actor(actor._actor_id.hex()).is_detached

    with ray.init("local", job_config=module("ray.job_config").JobConfig(default_actor_lifetime="detached")):
        assert ray.get(call.remote(is_detached))
        assert not is_detached(lifetime="non_detached")


@pytest.mark.parametrize(("namespace", "error"), [(7, TypeError), ("", ValueError)])
def test_a_wrong_namespace(strict, namespace, error):
    with pytest.raises(error, match="namespace"):
        ray.init("local", namespace=namespace)
    with pytest.raises(error, match="namespace"):
        ray.get_actor("a", namespace)


def test_plain_actors_stay_off_a_head_without_cpus(strict, request, monkeypatch):
    @ray.remote
    class Probe:
        def node(self):
            return ray.get_runtime_context().get_node_id()

    cluster = module("ray.cluster_utils").Cluster()
    request.addfinalizer(cluster.shutdown)
    head = cluster.add_node(num_cpus=0)
    with ray.init(cluster.address):
        early = Probe.remote().node.remote()
        assert ray.get(Probe.options(num_cpus=0).remote().node.remote()) == head.node_id
        workers = {cluster.add_node().node_id for _ in range(2)}
        assert ray.get(early) in workers
        until(lambda: len(ray.nodes()) == 3)
        actors = [Probe.remote() for _ in range(8)]
        assert set(ray.get([actor.node.remote() for actor in actors])) == workers

        monkeypatch.setenv("YR_RAY_STRICT", "0")  # the node itself spreads them in the same way
        actors = [Probe.remote() for _ in range(8)]
        assert set(ray.get([actor.node.remote() for actor in actors])) <= workers
