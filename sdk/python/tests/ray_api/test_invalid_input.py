"""Input that Ray refuses is refused, with Ray's class of exception."""

import pytest

from . import call, gate, module, only_yr, ray, strategies

pytestmark = pytest.mark.usefixtures("node")
metrics = module("ray.util.metrics")
RuntimeEnv = module("ray.runtime_env").RuntimeEnv


@ray.remote(num_cpus=0)
class Runner:
    def run(self, function, *args):
        return function(*args)


@ray.remote(num_cpus=0)
class WithoutGroups:
    @ray.method(concurrency_group="io")
    def read(self):
        pass


def start(**options):
    return call.options(**options).remote(int)


def group(*args, **options):
    return ray.util.placement_group([{"CPU": 0.01}], *args, **options)


def counter():
    return metrics.Counter("orders", tag_keys=("shop",))


INVALID = {
    ValueError: [
        lambda: start(resources={"memory": 1}),
        lambda: start(resources={"object_store_memory": 1}),
        lambda: start(resources={"bundle": 0.001}),
        lambda: start(resources={"NPU": 1.5}),
        lambda: start(_labels={"a": 1}),
        lambda: start(label_selector={"-a.b/c": "d"}),
        lambda: start(label_selector={"caf\u00e9s": "d"}),
        lambda: start(fallback_strategy=[{}]),
        lambda: start(fallback_strategy=[{"num_cpus": 1}]),
        lambda: start(fallback_strategy=[{"label_selector": "a"}]),
        lambda: start(fallback_strategy=[{"label_selector": {"zone": "in("}}]),
        lambda: start(runtime_env={"pip": "/no/requirements.txt"}),
        lambda: Runner.options(concurrency_groups={"io": 1}),
        lambda: Runner.options(get_if_exists=True),
        lambda: Runner.options(object_store_memory=-1),
        lambda: ray.remote(num_returns="streaming")(lambda: 1),
        lambda: ray.method(num_returns="streaming")(lambda self: 1),
        lambda: strategies.NodeAffinitySchedulingStrategy("f" * 56, soft=False),
        lambda: strategies.NodeLabelSchedulingStrategy({1: strategies.Exists()}),
        lambda: strategies.NodeLabelSchedulingStrategy({"zone": strategies.Exists()}, soft=1),
        lambda: RuntimeEnv(pip={}),
        lambda: RuntimeEnv(pip={"packages": 1}),
        lambda: RuntimeEnv(pip={"packages": ["six"], "index": "x"}),
        lambda: RuntimeEnv(uv={"packages": ["six"], "pip_check": True}),
        lambda: RuntimeEnv(config={"setup_timeout_seconds": 0}),
        lambda: ray.util.placement_group([{1: 1}]),
        lambda: group("PACK", _soft_target_node_id=ray.get_runtime_context().get_node_id()),
        lambda: group("STRICT_PACK", _soft_target_node_id="first"),
        lambda: counter().set_default_tags({"town": "a"}),
        lambda: metrics.Histogram("sizes", boundaries=[0, 1]),
    ],
    TypeError: [
        lambda: RuntimeEnv(pip={"packages": ["six"], "pip_check": "yes"}),
        lambda: RuntimeEnv(config=1),
        lambda: RuntimeEnv(config={"eager_install": 1}),
        lambda: group(name=1),
        lambda: metrics.Counter("orders", tag_keys="shop"),
        lambda: metrics.Counter("orders", tag_keys=(1,)),
        lambda: counter().set_default_tags({"shop": 1}),
        lambda: counter().inc(1, {"shop": 1}),
        lambda: metrics.Gauge("load").set("1"),
    ],
    AssertionError: [lambda: ray.get_runtime_context().get_assigned_resources()],
    # Ray finds these with assertions.
    (AssertionError, TypeError, ValueError): [
        lambda: ray.method(name="other")(lambda self: 1),
        lambda: WithoutGroups.remote(),
        lambda: start(placement_group="mine"),
        lambda: start(scheduling_strategy=strategies.PlacementGroupSchedulingStrategy("mine")),
    ],
}
CASES = {f"line {use.__code__.co_firstlineno}": (error, use) for error, uses in INVALID.items() for use in uses}


@pytest.mark.parametrize(("error", "use"), CASES.values(), ids=CASES)
def test_invalid_input_raises_at_once(error, use):
    with pytest.raises(error):
        use()


def test_a_method_cannot_be_cancelled_with_force(tmp_path):
    runner = Runner.remote()
    waiting = runner.run.remote(str, gate.remote(tmp_path / "open", 7))
    with pytest.raises(ValueError, match="force"):
        ray.cancel(waiting, force=True)
    (tmp_path / "open").touch()
    assert ray.get(waiting) == "7"


@only_yr
def test_a_selector_in_a_placement_group_is_not_ignored_in_silence():
    reserved = group()
    inside = strategies.PlacementGroupSchedulingStrategy(reserved)
    with pytest.warns(RuntimeWarning, match="label_selector in a placement group has no effect"):
        assert ray.get(start(num_cpus=0, scheduling_strategy=inside, label_selector={"zone": "b"})) == 0
    ray.util.remove_placement_group(reserved)
