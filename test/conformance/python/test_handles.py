"""Handles of instances: passing them on early, counting them, and killing or restarting their instances."""

import asyncio
import gc
import math
import os
import pickle
import sys
import time

import cloudpickle
import pytest
import yr
from node import until
from yr.serialization import Serialization

pytestmark = pytest.mark.usefixtures("driver")

cloudpickle.register_pickle_by_value(sys.modules[__name__])  # Otherwise each worker would import pytest.

TIMEOUT = 60
FAR = 2000  # MB that the first of three nodes does not have


@yr.instance
class Box:
    def __init__(self, content=None, gate=None):
        self.content = content
        until(lambda: gate is None or gate.exists())

    def snapshot(self):  # handles have a member of this name too
        return self.content

    def store(self, content):
        self.content = content

    def run(self, function, *args):
        return function(self, *args)


def box(*args, **options):
    return Box.options(yr.InvokeOptions(**{"cpu": 0, "memory": 0, **options})).invoke(*args)


def counted(*args, **options):
    return box(*args, end_with_handles=True, **options)


def read(handle):
    return yr.get(handle.snapshot.invoke(), TIMEOUT)


def run(handle, function, *args):
    return yr.get(handle.run.invoke(function, *args), TIMEOUT)


read_far = yr.invoke(read).options(yr.InvokeOptions(memory=FAR))


def await_end(*ids):
    until(lambda: {info.id for info in yr.list_instances()}.isdisjoint(ids))


def settle():
    """Return when the node has acted on the handles that were dropped so far."""
    id = counted().instance_id
    await_end(id)


@pytest.fixture(autouse=True)
def without_collections():
    gc.disable()
    yield
    gc.enable()


@pytest.mark.parametrize("name", ["", "n" * 512], ids=["unnamed", "longest-name"])
def test_a_handle_is_passed_on_while_its_constructor_runs(name, tmp_path):
    handle = box(7, tmp_path / "open", name=name)
    copies = [handle, yr.put(handle), pickle.loads(pickle.dumps(handle))]
    if name:
        second = box(8, name=name)
        assert (handle.existed(), second.existed()) == (False, True)
        assert run(box(memory=FAR), lambda _: box(9, name=name)) == handle
        copies += [second, yr.get_instance(name, timeout=0, ready=False)]
    results = [read_far.invoke(copy) for copy in copies]
    (tmp_path / "open").touch()
    assert yr.get(results, TIMEOUT) == [7] * len(copies)


def test_the_receiver_of_a_handle_learns_why_the_constructor_failed():
    with pytest.raises(Exception, match="has no attribute 'exists'"):
        yr.get(read_far.invoke(box(1, "no path")), TIMEOUT)


@pytest.mark.parametrize("name", ["", "myself"])
def test_an_instance_gets_its_own_handle(name):
    handle = box(3, name=name, memory=FAR)
    own = run(handle, lambda _: yr.current_instance())
    assert own == handle and read(own) == 3
    with pytest.raises(yr.YRRuntimeError, match="no current instance"):
        yr.current_instance()


def test_the_listing_describes_an_instance():
    handle = box(name="listed", namespace="here", memory=FAR)
    node, pid = run(handle, lambda _: (os.environ["NODE_ID"], os.getpid()))
    [info] = [info for info in yr.list_instances() if info.id == handle.instance_id]
    assert (info.name, info.namespace, info.state, info.node, info.pid) == ("listed", "here", "running", node, pid)
    assert info.class_name.endswith(".Box") and info.resources == {"Memory": FAR}


def test_calls_finish_before_an_instance_ends_with_its_last_handle(tmp_path):
    handle, plain = counted(5), box().instance_id
    handle.run.invoke(lambda _: until((tmp_path / "open").exists))
    id, results = handle.instance_id, [handle.snapshot.invoke() for _ in range(20)]
    del handle
    settle()
    (tmp_path / "open").touch()
    assert yr.get(results, TIMEOUT) == [5] * 20
    await_end(id)
    assert plain in [info.id for info in yr.list_instances()]


# How something comes to hold a handle, and how the instance is read through it.
HOLDERS = {
    "object": (lambda h: yr.put([h]), lambda ref: read(yr.get(ref)[0])),
    "large-object": (lambda h: yr.put([h, bytes(1 << 20)]), lambda ref: read(yr.get(ref)[0])),
    "result": (lambda h: counted(memory=FAR).run.invoke(lambda _, x: x, h), lambda ref: read(yr.get(ref))),
    "instance": (lambda h: counted(h, memory=FAR), lambda outer: run(outer, lambda self: read(self.content))),
    "method": (lambda h: h.snapshot, lambda method: yr.get(method.invoke())),
    "own-handle": (lambda h: h.run.invoke(lambda _: yr.current_instance()), lambda ref: read(yr.get(ref))),
    "lookup": (lambda h: yr.get_instance("held"), read),
    "same-name": (lambda h: counted(name="held"), read),
    "same-name-far": (lambda h: run(counted(memory=FAR), lambda _: counted(name="held")), read),
}


@pytest.mark.parametrize("holder", HOLDERS)
def test_an_instance_lives_exactly_as_long_as_a_holder_of_its_handle(holder):
    hold, read_through = HOLDERS[holder]
    handle = counted(5, name="held", memory=FAR)
    id, held = handle.instance_id, hold(handle)
    del handle
    settle()
    assert read_through(held) == 5
    del held
    await_end(id)


def test_an_instance_outlives_the_function_that_returns_it():
    handle = yr.get(yr.invoke(lambda: counted(4)).options(yr.InvokeOptions(memory=FAR)).invoke(), TIMEOUT)
    id = handle.instance_id
    settle()
    assert yr.get(read_far.invoke(handle), TIMEOUT) == 4
    del handle
    await_end(id)


def test_a_name_is_free_as_soon_as_its_last_handle_is_dropped():
    for k in range(3):
        content = read(counted(k, name="again"))
        assert content == k


def test_a_remote_driver_counts_its_handles(far):
    yr.finalize()
    yr.init(far)
    stored = yr.put([counted(1)])
    id = yr.get(stored)[0].instance_id
    settle()
    assert read(yr.get(stored)[0]) == 1 and yr.object_info([stored])[0].nodes == ["node0"]
    del stored
    await_end(id)


def test_a_handle_in_plain_bytes_keeps_its_instance():
    here, far = pickle.dumps(counted(1)), run(counted(memory=FAR), lambda _, h: pickle.dumps(h), counted(2))
    serialized = Serialization().serialize(counted(3)).to_bytes()
    settle()
    assert [read(h) for h in (pickle.loads(here), pickle.loads(far), Serialization().deserialize(serialized))] == [
        1,
        2,
        3,
    ]


def test_a_detached_instance_cannot_end_with_its_handles():
    with pytest.raises(yr.YRValueError, match="end_with_handles is not for detached"):
        counted(custom_extensions={"lifecycle": "detached"})


def test_a_restart_ends_only_the_children_that_nobody_can_reach():
    def make_children(self):
        self.content = box("saved")
        yr.save_state()
        self.private, self.lent, dropped = box(), box("lent"), box()
        assert yr.get(read_far.invoke(self.lent), TIMEOUT) == "lent"
        box("named", name="child")
        return (
            [h.instance_id for h in (self.private, self.lent, dropped)],
            box("returned"),
            pickle.dumps(box("pickled")),
        )

    creator = box(recover_retry_times=1, memory=FAR)
    unreachable, returned, pickled = run(creator, make_children)
    settle()
    assert {info.id for info in yr.list_instances()}.issuperset(unreachable)
    yr.kill_instance(creator, restart=True)
    await_end(*unreachable)
    reachable = [read(creator), yr.get_instance("child"), returned, pickle.loads(pickled)]
    assert [read(child) for child in reachable] == ["saved", "named", "returned", "pickled"]


@pytest.mark.parametrize("memory", [0, FAR])
@pytest.mark.parametrize("terminating", [False, True])
def test_a_forced_kill_interrupts_the_running_call(memory, terminating, tmp_path):
    grace = {"GRACEFUL_SHUTDOWN_TIME": "3600"}
    handle = box(memory=memory, recover_retry_times=1, custom_extensions=grace)
    calls = [handle.run.invoke(lambda _: ((tmp_path / "runs").touch(), time.sleep(3600))), handle.snapshot.invoke()]
    until((tmp_path / "runs").exists)
    if terminating:
        handle.terminate()
    yr.kill_instance(handle, force=True)
    for call in calls:
        with pytest.raises(yr.YRRuntimeError, match="code: 1007"):
            yr.get(call, TIMEOUT)


def test_a_kill_with_restart_spends_a_restart():
    handle, killer = box(recover_retry_times=1), box(memory=FAR)
    for restarts in range(2):
        assert run(handle, lambda _: yr.current_instance_restarts()) == restarts
        run(killer, lambda _, victim: yr.kill_instance(victim, restart=True), handle)
    with pytest.raises(yr.YRRuntimeError, match="it was killed"):
        read(handle)


@pytest.mark.parametrize("retries, concurrency, memory", [(0, 1, FAR), (2, 1, 0), (0, 4, 0)])
def test_an_interrupted_call_is_repeated_only_as_often_as_allowed(retries, concurrency, memory):
    handle = box(6, recover_retry_times=math.inf, method_retry_times=retries, concurrency=concurrency, memory=memory)
    yr.get([handle.snapshot.invoke() for _ in range(50)], TIMEOUT)  # From now on, calls are sent ahead.
    crash = handle.run.invoke(lambda _: os._exit(1))
    behind = [handle.snapshot.invoke() for _ in range(5 if concurrency == 1 else 0)]
    with pytest.raises(yr.YRRuntimeError, match=r"code: 1007.*method_retry_times"):
        yr.get(crash, TIMEOUT)
    assert yr.get(behind, TIMEOUT) == [6] * len(behind)
    assert run(handle, lambda _: yr.current_instance_restarts()) == retries + 1


def test_an_interrupted_coroutine_is_not_repeated():
    @yr.instance(invoke_options=yr.InvokeOptions(recover_retry_times=5, method_retry_times=0))
    class Sleeper:
        async def sleep(self, seconds):
            await asyncio.sleep(seconds)
            return yr.current_instance_restarts()

    handle = Sleeper.invoke()
    interrupted = handle.sleep.invoke(3600)
    assert yr.get(handle.sleep.invoke(0), TIMEOUT) == 0
    yr.kill_instance(handle, restart=True)
    with pytest.raises(yr.YRRuntimeError, match="method_retry_times"):
        yr.get(interrupted, TIMEOUT)
    assert yr.get(handle.sleep.invoke(0), TIMEOUT) == 1


def test_a_call_overrides_the_repeats_of_its_instance():
    def crash_until(_, restarts):
        return restarts if yr.current_instance_restarts() == restarts else os._exit(1)

    def call(_, handle, retries, restarts):
        return yr.get(handle.run.with_options(method_retry_times=retries).invoke(crash_until, restarts), TIMEOUT)

    handle, caller = box(recover_retry_times=9, method_retry_times=1), box(memory=FAR)
    with pytest.raises(yr.YRRuntimeError, match="raise method_retry_times"):
        call(None, handle, 0, 1)
    assert run(caller, call, handle, math.inf, 4) == 4
    with pytest.raises(yr.YRValueError, match="invalid method_retry_times"):
        call(None, handle, -1, 0)


def test_a_name_of_another_class_counts_as_taken():
    assert not box(name="taken").existed()
    assert yr.instance(type("Other", (), {})).with_options(name="taken").invoke().existed()
