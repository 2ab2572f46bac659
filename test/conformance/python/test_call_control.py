"""Waiting, cancelling, selective retries, many results and concurrency groups, with workers on any node."""

from __future__ import annotations

import asyncio
import ctypes
import math
import os
import signal

import pytest
import yr
from node import until
from yr._core.services import runtime as core

TIMEOUT = 60
in_cluster = pytest.mark.parametrize("place", ["own node", "other node"], indirect=True)
everywhere = pytest.mark.parametrize("place", ["own node", "other node", "local mode"], indirect=True)


def on_node(number):
    test = yr.LabelOperator(yr.OperatorType.LABEL_IN, "place", [f"node{number}"])
    rule = yr.Affinity(yr.AffinityKind.RESOURCE, yr.AffinityType.REQUIRED, [test])
    return {"memory": 0, "schedule_affinities": [rule]}


@pytest.fixture
def place(request, config, cluster):
    """Connect, and return the options that put work in that place."""
    config.local_mode = request.param == "local mode"
    yr.init(config)
    return on_node(len(cluster.nodes) - 1 if request.param == "other node" else 0)


def get(refs):
    return yr.get(refs, TIMEOUT)


def assert_cancelled(*refs):
    for ref in refs:
        with pytest.raises(yr.YRRuntimeError, match="the obj has been cancelled"):
            get(ref)


class Gate:
    """Blocks calls until the test opens it."""

    def __init__(self, folder):
        self.folder = folder

    def enter(self, name):
        (self.folder / f"in-{name}").touch()
        until((self.folder / "open").exists)
        return name

    def entered(self):
        return sorted(path.name[3:] for path in self.folder.glob("in-*"))

    def open(self):
        (self.folder / "open").touch()


@pytest.fixture
def gate(tmp_path, place):
    made = Gate(tmp_path)
    yield made
    made.open()


class Recorder:
    def __init__(self):
        self.seen = []

    def add(self, value):
        self.seen.append(value)

    def read(self):
        return list(self.seen)

    def run(self, function, *args):
        return function(*args)

    def count(self, n):
        yield from range(n)


class AsyncRecorder(Recorder):
    async def sleep(self, swallow=False):
        self.seen.append("asleep")
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.seen.append("cancelled")
            if not swallow:
                raise
        return "swallowed"

    async def stream(self):
        yield 1
        await self.sleep()

    async def delegate(self, gate, name):
        return await run.with_options(memory=0).invoke(gate.enter, name)


class Grouped(Recorder):
    @yr.method(concurrency_group="io")
    def fetch(self, gate, name):
        return gate.enter(name)


class AsyncGrouped(Recorder):
    @yr.method(concurrency_group="io")
    async def fetch(self, gate, name):
        return await asyncio.to_thread(gate.enter, name)


@yr.invoke
def run(function, *args):
    return function(*args)


@yr.invoke
def gated_items(gate, count, error=None):
    gate.enter("items")
    yield from range(count)
    if error:
        raise error


def warm(cls, **options):
    """Return an instance whose calls are known to be quick, so that the node sends them to the worker ahead."""
    handle = yr.instance(cls).with_options(**options).invoke()
    get([handle.read.invoke() for _ in range(500)])
    return handle


@everywhere
@pytest.mark.parametrize("timeout, count", [(0, 1), (0, 200), (0.01, 1)])
def test_wait_polls(place, gate, timeout, count):
    handle = yr.instance(Recorder).with_options(**place).invoke()
    failed = handle.run.invoke(int, "x")
    waiting = [handle.run.invoke(gate.enter, n) for n in range(count)]
    assert failed.is_exception()
    assert yr.wait([*waiting, failed], 2, timeout) == ([failed], waiting)
    gate.open()
    values = []

    def poll():
        ready, waiting[:] = yr.wait(waiting, min(50, len(waiting)), timeout)
        values.extend(get(ready))
        return not waiting

    until(poll)
    assert values == list(range(count))


@everywhere
@pytest.mark.parametrize("error", [None, KeyError("k")])
def test_wait_for_a_generators_next_item_and_its_end(place, gate, error):
    items, value = gated_items.with_options(**place).invoke(gate, 200, error), yr.put(1)
    end = items.completed()
    for timeout in 0, 0.01:
        assert yr.wait([items, value], 2, timeout) == ([value], [items])
    assert not end.done()
    gate.open()
    assert yr.wait(items, 1, TIMEOUT) == ([items], [])
    if error:
        with pytest.raises(KeyError):
            get(end)
    else:
        assert get(end) is None
    assert get(list(items)[:200]) == list(range(200))
    assert yr.wait([items], 1, 0) == ([items], [])


@everywhere
@pytest.mark.parametrize("force", [False, True])
def test_cancel_drops_waiting_methods_and_lets_a_running_one_finish(place, gate, force):
    handle = warm(Recorder, **place)
    running = handle.run.invoke(gate.enter, "a")
    items = handle.count.invoke(200)
    waiting = [handle.add.invoke(n) for n in range(6)]
    until(gate.entered)
    yr.cancel([running, items, *waiting[::2]], allow_force=force)
    assert_cancelled(next(items), *waiting[::2])
    gate.open()
    assert get([running, handle.read.invoke()]) == ["a", [1, 3, 5]]


@in_cluster
def test_cancel_drops_calls_that_wait_for_a_thread(place, gate):
    handle = warm(Recorder, concurrency=2, **place)
    running = [handle.run.invoke(gate.enter, name) for name in "ab"]
    until(lambda: gate.entered() == ["a", "b"])
    waiting = handle.add.invoke(1)
    yr.cancel(waiting)
    assert_cancelled(waiting)
    gate.open()
    assert get(running) == ["a", "b"] and get(handle.read.invoke()) == []


@in_cluster
def test_cancel_without_force_drops_functions_that_were_sent_ahead(place, gate):
    function = run.with_options(max_instances=1, **place)
    get([function.invoke(int) for _ in range(500)])
    running, waiting = function.invoke(gate.enter, "a"), function.invoke(gate.enter, "b")
    yr.cancel(waiting, allow_force=False)
    assert_cancelled(waiting)
    gate.open()
    assert get(running) == "a" and gate.entered() == ["a"]


@pytest.mark.usefixtures("driver")
def test_cancel_works_while_native_code_holds_the_interpreter(tmp_path):
    def block(path):
        ctypes.PyDLL(None).read(os.open(path, os.O_RDONLY), ctypes.create_string_buffer(1), 1)

    os.mkfifo(tmp_path / "pipe")
    handle = warm(Recorder, **on_node(0))
    handle.run.invoke(block, tmp_path / "pipe")
    waiting = handle.add.invoke(1)
    with open(tmp_path / "pipe", "wb"):
        yr.cancel(waiting)
        core.current().lookup("nobody", "")  # a round trip, after which the node has the cancellation
    assert_cancelled(waiting)
    assert get(handle.read.invoke()) == []


@everywhere
def test_cancel_interrupts_coroutines(place):
    handle = yr.instance(AsyncRecorder).with_options(**place).invoke()
    plain, swallowing, items = handle.sleep.invoke(), handle.sleep.invoke(True), handle.stream.invoke()
    assert get(next(items)) == 1
    until(lambda: get(handle.read.invoke()) == ["asleep"] * 3)
    yr.cancel([plain, swallowing, items])
    assert_cancelled(plain, next(items))
    assert get(swallowing) == "swallowed"
    until(lambda: get(handle.read.invoke()).count("cancelled") == 3)


@in_cluster
def test_cancelled_coroutines_free_their_slots(place):
    handle = warm(AsyncRecorder, concurrency=2, **place)
    for _ in range(20):
        refs = [handle.sleep.invoke() for _ in range(5)]
        yr.cancel(refs)
        assert_cancelled(*refs)
    seen = get(handle.read.invoke())
    assert seen.count("asleep") == seen.count("cancelled")


@in_cluster
def test_a_recursive_cancel_spares_the_children_of_other_calls(place, gate):
    handle = yr.instance(AsyncRecorder).with_options(**place).invoke()
    first, second = handle.sleep.invoke(), handle.delegate.invoke(gate, "child")
    until(gate.entered)
    yr.cancel(first, allow_recursive=True)
    assert_cancelled(first)
    gate.open()
    assert get(second) == "child"


@in_cluster
def test_a_cancelled_call_is_not_repeated_after_a_restart(place, gate):
    handle = yr.instance(Recorder).with_options(recover_retry_times=1, **place).invoke()
    pid = get(handle.run.invoke(os.getpid))
    running, waiting = handle.run.invoke(gate.enter, "a"), handle.add.invoke(1)
    until(gate.entered)
    yr.cancel([running, waiting])
    assert_cancelled(waiting)
    os.kill(pid, signal.SIGKILL)
    assert_cancelled(running)
    assert get(handle.read.invoke()) == []


@pytest.mark.parametrize("place", ["other node"], indirect=True)
def test_a_caller_on_another_node_than_the_instances_home(place):
    def caller(handle):
        ref = handle.sleep.invoke()
        until(lambda: get(handle.read.with_options(concurrency_group="side").invoke()))
        yr.cancel(ref, allow_recursive=True)
        assert_cancelled(ref)
        return get(handle.run.with_options(return_nums=300).invoke(range, 300))

    handle = yr.instance(AsyncRecorder).with_options(concurrency=1, concurrency_groups={"side": 1}, **place).invoke()
    assert get(run.with_options(**place).invoke(caller, handle)) == list(range(300))


@in_cluster
def test_retry_on(place, tmp_path):
    class Flaky(Exception):
        pass

    def attempt(log, failures):
        done = len(log.read_text())
        log.write_text("x" * (done + 1))
        if done == len(failures):
            return "done"
        if failures[done] == "crash":
            os._exit(1)
        raise failures[done]

    for retry_on, times, failures, runs, error in [
        (None, 3, [KeyError, "crash"], 3, None),
        ("crash", 3, ["crash", KeyError], 2, KeyError),
        ((Flaky, LookupError), math.inf, [Flaky, KeyError, "crash", ValueError], 4, ValueError),
        (Flaky, 1, [Flaky, Flaky], 2, Flaky),
    ]:
        log = tmp_path / "log"
        log.write_text("")
        ref = run.with_options(retry_on=retry_on, retry_times=times, **place).invoke(attempt, log, failures)
        if error:
            with pytest.raises(error):
                get(ref)
        else:
            assert get(ref) == "done"
        assert len(log.read_text()) == runs


@in_cluster
@pytest.mark.parametrize("count, size", [(10_000, 1), (300, 60_000)])  # the second would not fit into one frame
def test_many_results(place, count, size):
    def make():
        return [str(n).ljust(size) for n in range(count)]

    function = run.with_options(return_nums=count, retry_times=1, **place)
    assert get(function.invoke(make)) == make()
    with pytest.raises(ValueError, match=f"expected {count}, got 3"):
        get(function.invoke(range, 3)[-1])


@pytest.mark.long
@pytest.mark.usefixtures("driver")
def test_the_references_inside_all_results_have_a_limit():
    def make():
        return [[yr.put(n) for n in range(401)]] * 1000

    with pytest.raises(yr.YRError, match="400000 references in total"):
        get(run.with_options(return_nums=1000).invoke(make)[0])


@in_cluster
@pytest.mark.parametrize("cls", [Grouped, AsyncGrouped])
def test_a_full_concurrency_group_does_not_delay_the_others(place, gate, cls):
    handle = warm(cls, concurrency=1, concurrency_groups={"io": 2, "side": 1}, **place)
    refs = [handle.fetch.invoke(gate, n) for n in range(50)]
    refs.append(handle.fetch.with_options(concurrency_group="side").invoke(gate, "side"))
    until(lambda: len(gate.entered()) >= 3)
    items = handle.count.with_options(concurrency_group="io").invoke(2)
    for n in range(20):
        handle.add.invoke(n)
    assert get(handle.read.invoke()) == list(range(20))
    assert yr.wait(items, 1, 0) == ([], [items])
    with pytest.raises(yr.YRError, match='no concurrency group "oi"'):
        get(handle.read.with_options(concurrency_group="oi").invoke())
    assert gate.entered() == ["0", "1", "side"]
    gate.open()
    assert get(refs) == [*range(50), "side"] and get(list(items)) == [0, 1]


def test_groups_results_and_cancellation_survive_a_crash_of_the_daemon(fragile, tmp_path):
    yr.init()
    gate = Gate(tmp_path)
    handle = warm(Grouped, concurrency_groups={"io": 1}, **on_node(0))
    refs = [handle.fetch.invoke(gate, name) for name in "abc"]
    many = handle.run.with_options(concurrency_group="io", return_nums=300).invoke(range, 300)
    items = handle.count.with_options(concurrency_group="io").invoke(200)
    end = items.completed()
    until(gate.entered)
    fragile.nodes[0].crash()
    yr.cancel(refs[1])
    assert_cancelled(refs[1])
    assert get(handle.read.invoke()) == [] and gate.entered() == ["a"]
    gate.open()
    assert get([refs[0], refs[2], end]) == ["a", "c", None] and get(many) == list(range(300))
