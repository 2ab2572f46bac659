"""The private names that Ray's libraries use, and the state lists, give real values."""

import asyncio
import math
import os
import queue
from types import SimpleNamespace

import pytest
from node import until

from . import call, module, only_yr, ray

pytestmark = only_yr


@pytest.fixture
def gate(tmp_path):
    """``wait`` blocks in any process until ``open`` is called."""
    path = tmp_path / "open"
    yield SimpleNamespace(wait=lambda *held: until(path.exists), open=path.touch, close=path.unlink)
    path.touch()


@ray.remote(max_retries=0)
def first_and_later(wait, make_rest):
    yield "first"
    wait()
    yield from make_rest()


def test_polling_a_generator_gives_nil_until_an_item_arrives(node, gate):
    items = first_and_later.remote(gate.wait, lambda: ["second"])
    assert not items._next_sync(60).is_nil()
    assert items._next_sync(0).is_nil()
    assert not items._stream_exhausted()
    gate.open()
    assert ray.get([items._next_sync(60), items._generator_ref]) == ["second", None]
    assert items._stream_exhausted()
    with pytest.raises(StopIteration):
        items._next_sync(0)


@pytest.mark.parametrize("has_arrived", [False, True])
def test_the_next_item_has_a_reference_before_it_is_taken(node, gate, has_arrived):
    items = first_and_later.remote(gate.wait, lambda: [bytes(1 << 20)])
    next(items)
    if has_arrived:
        gate.open()
        ray.wait([items], timeout=60)
    (ref,) = items._get_next_ref_n(1)
    notices = queue.SimpleQueue()
    ref._on_ready(notices.put)
    gate.open()
    assert notices.get(timeout=60) is None
    assert asyncio.run(ref._ready()) == next(items)
    assert list(items) == []
    assert ray.get(call.remote(len, ref), timeout=60) == 1 << 20
    ray._private.worker.global_worker.core_worker.add_object_out_of_scope_callback(ref, notices.put)
    name = ref.binary()
    del ref
    assert notices.get(timeout=60) == name


@pytest.mark.parametrize(
    ("rest", "text"), [(list, "without another item"), (lambda: 1 / 0, "by zero"), (lambda: os._exit(1), "ended")]
)
def test_an_expected_item_that_never_comes_is_an_error(node, gate, rest, text):
    items = first_and_later.remote(gate.wait, rest)
    next(items)
    (ref,) = items._get_next_ref_n(1)
    del items
    gate.open()
    with pytest.raises(ray.exceptions.RayError, match=text):
        ray.get(ref, timeout=60)


def test_a_handle_knows_the_state_of_its_actor(node, gate):
    @ray.remote(max_restarts=1)
    class Slow:
        def __init__(self, wait):
            wait()

    pending, alive, restarting, dead = range(1, 5)
    actor = Slow.remote(gate.wait)
    assert actor._get_local_state() == pending
    gate.open()
    ray.get(actor.__ray_ready__.remote(), timeout=60)
    assert actor._get_local_state() == alive
    gate.close()
    ray.kill(actor, no_restart=False)
    until(lambda: actor._get_local_state() == restarting)
    ray.kill(actor)
    until(lambda: actor._get_local_state() == dead)


def test_a_class_may_copy_the_attributes_of_its_base(node):
    copied = ray.remote(type("Copied", (queue.Queue,), dict(vars(queue.Queue))))
    assert "qsize" in dir(copied)
    assert ray.get(copied.remote().qsize.remote(), timeout=60) == 0


def test_the_state_lists_show_what_exists(node, gate):
    state = module("ray.util.state")
    group = ray.util.placement_group([{"ssd": 1}], name="disks")
    actor = ray.remote(type("Listed", (), {})).options(name="listed").remote()
    identify = actor.__ray_call__.remote(lambda _: (os.getpid(), ray.get_runtime_context().get_worker_id()))
    (pid, worker_id), stored = ray.get(identify, timeout=60), ray.put(bytes(500_000))
    running = actor.__ray_call__.remote(gate.wait)
    dependent = call.remote(str, running)

    assert [(row.node_id, row.is_head_node) for row in state.list_nodes()] == [(node["node_id"], True)]
    (row,) = state.list_actors(filters=[("CLASS_NAME", "=", "listed"), ("state", "!=", "DEAD")])
    assert (row["pid"], row.ray_namespace) == (pid, "tests")
    assert state.get_worker(worker_id).pid == pid
    task = state.get_task(running.task_id().hex())
    assert (task.state, task.worker_pid, task.attempt_number) == ("RUNNING", pid, 0)
    assert state.get_task(dependent.task_id().hex()).state == "PENDING_ARGS_AVAIL"
    assert state.list_objects(filters=[("object_id", "=", stored.hex())])[0].object_size // 1000 == 500
    assert group.wait(60)
    assert state.get_placement_group(group.id.hex()).bundles[0]["node_id"] == node["node_id"]
    gate.open()
    ray.get(dependent, timeout=60)


def test_the_state_lists_say_what_they_leave_out(node):
    state = module("ray.util.state")
    with pytest.warns(UserWarning, match="only 0 of 1 rows"):
        assert state.list_nodes(limit=0) == []
    with pytest.raises(NotImplementedError, match="FINISHED"):
        state.list_tasks(filters=[("state", "=", "FINISHED")])
    with pytest.raises(ValueError, match="cannot filter by color"):
        state.list_actors(filters=[("color", "=", "red")])
    with pytest.raises(AttributeError, match="start_time_ms is not supported"):
        state.list_nodes()[0]["start_time_ms"]


def test_step_functions_are_added_and_averaged():
    def series(*points):
        return [SimpleNamespace(timestamp=time, value=value) for time, value in points]

    steps, first = module("ray._private.time_series"), series((1, 2), (2, 2), (3, 8))
    assert steps.total([first, series((1.001, 1), (4, 0))]) == [(1, 3), (3, 9), (4, 8)]
    windows = [(-math.inf, -math.inf), (0, 2), (2.5, 3.5), (5, 6), (2, 2)]
    assert [steps.average(first, *window, 1) for window in windows] == [4, 1, 5, 8, None]


def test_labels_and_addresses_are_parsed():
    raylet = module("ray._raylet")
    selectors = [{"zone": "in(a,b)", "disk": "!ssd"}, {"zone": "!a"}, {"disk": "ssd"}]
    assert [raylet.node_labels_match_selector({"zone": "a"}, one) for one in selectors] == [True, False, False]
    assert list(map(raylet.parse_address, ["a:1", "[::1]:2", "::1", "a"])) == [("a", "1"), ("::1", "2"), None, None]


def test_the_processes_of_a_cluster_share_a_token(node):
    raylet = module("ray._raylet")
    header = raylet.AuthenticationTokenLoader.instance().get_token_for_http_header()["authorization"]
    checks = [call.remote(raylet.validate_authentication_token, one) for one in (header, header[:-1], "")]
    assert ray.get(checks, timeout=60) == [True, False, False]


def test_work_does_not_wait_for_an_implicit_resource():
    with pytest.raises(NotImplementedError, match="max_replicas_per_node"):
        call.options(resources={module("ray._raylet").IMPLICIT_RESOURCE_PREFIX + "model": 0.5})
