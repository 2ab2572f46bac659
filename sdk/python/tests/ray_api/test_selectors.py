"""The options accelerator_type and fallback_strategy, and options that are refused."""

import os

import pytest
from node import until

from . import errors, module, only_yr, ray, strategies

pytestmark = pytest.mark.usefixtures("strict")


@pytest.fixture(scope="module")
def cluster():
    cluster = module("ray.cluster_utils").Cluster()
    try:
        cluster.ids = {
            "a": cluster.add_node(num_cpus=2, labels={"zone": "a"}, include_dashboard=False).node_id,
            "b": cluster.add_node(labels={"zone": "b"}, num_gpus=1, resources={"accelerator_type:TPU-V4": 1}).node_id,
        }
        with ray.init(cluster.address):
            until(lambda: len(ray.nodes()) == 2)
            yield cluster
    finally:
        cluster.shutdown()


@ray.remote
def where():
    return ray.get_runtime_context().get_node_id()


@ray.remote(num_cpus=1)
class Resident:
    def where(self):
        return ray.get_runtime_context().get_node_id()


def zones(first, *others):
    fallbacks = [{"label_selector": {"zone": zone} if zone else {}} for zone in others]
    return {"label_selector": {"zone": first}, "fallback_strategy": fallbacks}


def wait_until_idle():
    until(lambda: ray.available_resources().get("CPU") == ray.cluster_resources()["CPU"], 30)


@pytest.mark.parametrize(("order", "zone"), [("xba", "b"), ("ab", "a"), ("ba", "b"), ("xya", "a")])
def test_the_first_selector_with_a_node_wins(cluster, order, zone):
    wait_until_idle()
    assert ray.get(where.options(**zones(*order)).remote()) == cluster.ids[zone]
    wait_until_idle()
    actor = Resident.options(**zones(*order)).remote()
    assert ray.get(actor.where.remote()) == cluster.ids[zone]


def test_a_full_node_leads_to_the_fallback(cluster):
    actor = Resident.options(**zones("b")).remote()
    ray.get(actor.where.remote())
    assert ray.get(where.options(**zones("b", "a")).remote(), timeout=30) == cluster.ids["a"]


def test_only_an_empty_fallback_allows_any_node(cluster):
    waiting = where.options(**zones("x", "y")).remote()
    assert ray.get(where.options(**zones("x", None)).remote()) in cluster.ids.values()
    with pytest.raises(errors.GetTimeoutError):
        ray.get(waiting, timeout=0.2)
    ray.cancel(waiting)


@pytest.mark.parametrize("gpus", [0, 1])
def test_a_declared_accelerator_type(cluster, gpus):
    assert ray.get(where.options(accelerator_type="TPU-V4", num_gpus=gpus).remote()) == cluster.ids["b"]


@only_yr  # Ray asks the driver's library for the models
def test_an_accelerator_type_is_whole_words_of_a_model(cluster, tmp_path, monkeypatch):
    models = {"A100": "NVIDIA A100-SXM4-40GB", "A10": "NVIDIA A10", "RTX-PRO-6000": "NVIDIA RTX PRO 6000 Blackwell"}
    lines = (f"echo '{model}, {index}, GPU-{index}'" for index, model in enumerate(models.values()))
    (tmp_path / "nvidia-smi").write_text("\n".join(["#!/bin/sh", *lines]))
    (tmp_path / "nvidia-smi").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    node = cluster.add_node(num_gpus=3)
    until(lambda: len(ray.nodes()) == 3)

    cards = ray.remote(num_gpus=1, num_cpus=0)(lambda: str(ray.get_gpu_ids()[0])[-1])
    assert [ray.get(cards.options(accelerator_type=name).remote(), timeout=30) for name in models] == list("012")
    assert ray.get(where.options(accelerator_type="A10").remote(), timeout=30) == node.node_id
    group = ray.util.placement_group([{"GPU": 1, "accelerator_type:A10": 0.001}])
    inside = strategies.PlacementGroupSchedulingStrategy(group)
    for name in None, "A10":
        assert ray.get(cards.options(scheduling_strategy=inside, accelerator_type=name).remote(), timeout=30) == "1"
