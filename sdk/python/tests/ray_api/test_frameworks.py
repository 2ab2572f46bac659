"""The names that frameworks use besides the core API. `make test-ray` runs the frameworks themselves."""

import os
import subprocess
import sys

import pytest
import yr
from node import until

from . import call, module, only_yr, ray

pytestmark = only_yr


@pytest.fixture(scope="module")
def nodes():
    cluster = module("ray.cluster_utils").Cluster(initialize_head=True, connect=True)
    try:
        yield cluster.head_node, cluster.add_node(num_cpus=2, resources={"far": 4})
    finally:
        ray.shutdown()
        cluster.shutdown()


def test_a_cluster_has_real_nodes(nodes):
    until(lambda: ray.cluster_resources()["CPU"] == 3)
    assert {node["NodeID"] for node in ray.nodes()} == {node.node_id for node in nodes}


def test_an_object_has_a_size_and_a_node(nodes):
    ref = call.options(resources={"far": 1}).remote(bytes, 2_000_000)
    ray.wait([ref], timeout=60, fetch_local=False)
    location = ray.experimental.get_object_locations([ref])[ref]
    assert location["node_ids"][0] == nodes[1].node_id
    assert 2_000_000 <= location["object_size"] < 2_001_000


def test_an_actor_is_listed_and_after_its_end_only_under_rays_rules(nodes, strict, monkeypatch):
    actor = ray.remote(type("Model", (), {})).options(resources={"far": 1}, name="model").remote()
    pid = ray.get(actor.__ray_call__.remote(lambda self: os.getpid()), timeout=60)
    found = ray.util.state.get_actor(actor._actor_id.hex())
    assert (found.name, found.state, found.node_id, found.pid) == ("model", "ALIVE", nodes[1].node_id, pid)
    for more in [(5,), (2.5,), (None, 5), ("auto", 5)]:  # the timeout came second in 0.3.0
        assert ray.util.state.get_actor(found.actor_id, *more) == found
    ray.kill(actor)
    until(lambda: ray.util.state.get_actor(found.actor_id).state == "DEAD")
    monkeypatch.setenv("YR_RAY_STRICT", "0")
    until(lambda: ray.util.state.get_actor(found.actor_id) is None)


def test_internal_keys_hold_any_bytes(nodes):
    kv = ray.experimental.internal_kv
    assert not kv._internal_kv_put(b"\0 key", b"")
    assert kv._internal_kv_put(b"\0 key", b"second", overwrite=False)
    assert ray.get(call.options(resources={"far": 1}).remote(kv._internal_kv_get, b"\0 key"), timeout=60) == b""
    assert kv._internal_kv_put(b"\0 key", "third")
    assert [kv._internal_kv_get(b"\0 key", namespace=space) for space in (None, "other")] == [b"third", None]
    assert [kv._internal_kv_del(b"\0 key") for _ in range(2)] == [1, 0]


def test_a_counter_has_a_series_for_each_tag(nodes):
    counter = ray.util.metrics.Counter("orders", tag_keys=("shop",)).set_default_tags({"shop": "a"})

    def count():
        for tags in (None, None, {"shop": "b"}):
            counter.inc(2, tags)
        return [yr.DoubleCounter("ray_orders", "", labels={"shop": shop}).get_value() for shop in "ab"]

    assert ray.get(call.remote(count), timeout=60) == [4, 2]
    with pytest.warns(UserWarning, match="not those of a driver"):
        counter.inc()
    with pytest.raises(ValueError, match="has the tags"):
        counter.inc(tags={"city": "x"})


@pytest.mark.parametrize(
    ("version", "code", "last_line"),
    [
        ("2.61.0", "from ray import tune; import ray.tune as t; print(t is tune, t.ray.__name__)", "True yr.ray"),
        ("2.53.1", "import ray.serve; print(ray.__version__)", "2.53.1"),
        ("2.61.0", "from ray.dag import InputNode", "ray.dag.InputNode is not supported"),
        ("2.61.0", "import ray.serve.gone", "Ray 2.61.0 has no ray.serve.gone"),
        ("2.61.0", "from ray._raylet import CoreWorker; CoreWorker()", "ray._raylet.CoreWorker is not supported"),
        ("2.40.0", "from ray import tune; exit('loaded')", "loaded"),
        (None, "from ray import tune", "install 'ray[tune]==2.61.*'"),
        (None, "from ray.data import from_pandas_refs; from_pandas_refs([])", "NotImplementedError: ray.data"),
    ],
)
def test_only_the_libraries_of_an_installed_ray_are_loaded(tmp_path, version, code, last_line):
    if version:
        (tmp_path / f"ray-{version}.dist-info").mkdir()
    for package, text in (("ray", "1 / 0"), ("ray/tune", "import ray"), ("ray/serve", "")):
        (tmp_path / package).mkdir()
        (tmp_path / package / "__init__.py").write_text(text)
    path = os.pathsep.join([os.path.dirname(yr.__path__[0]), str(tmp_path)])
    command = [sys.executable, "-m", "yr.ray", "-c", code]
    done = subprocess.run(command, env={**os.environ, "PYTHONPATH": path}, capture_output=True, text=True, timeout=60)
    assert last_line in (done.stdout + done.stderr).splitlines()[-1]
    assert done.stderr.count("is not tested with the libraries of Ray") == (version == "2.40.0")


def test_a_key_of_runtime_env_that_ray_ignores_gives_a_warning(nodes):
    with pytest.warns(RuntimeWarning, match="'OWN'.* has no effect"):
        ref = call.options(runtime_env={"OWN": "1"}).remote(lambda: ray.get_runtime_context().runtime_env["OWN"])
    assert ray.get(ref, timeout=60) == "1"


def test_the_argument_of_a_remote_error_is_its_cause(nodes):
    with pytest.raises(KeyError) as caught:
        ray.get(call.remote({}.pop, "row"), timeout=60)
    assert [(type(cause), cause.args) for cause in caught.value.args] == [(KeyError, ("row",))]


@pytest.mark.parametrize(("text", "kind"), [("x", ValueError), (None, TypeError)])
def test_a_returned_generator_raises_its_own_error(nodes, text, kind):
    _, second = call.options(num_returns=2).remote(lambda: (int(item) for item in ("1", text)))
    with pytest.raises(kind, match=r"int\(\)"):
        ray.get(second, timeout=60)
