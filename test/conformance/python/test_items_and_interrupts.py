"""Options of generators, freed objects, unread exceptions, interrupts, and which workers are used."""

import collections
import math
import os
import sys
import threading
import time

import cloudpickle
import pytest
import yr
from node import until
from yr._core.services import runtime as core

pytestmark = pytest.mark.usefixtures("driver")

cloudpickle.register_pickle_by_value(sys.modules[__name__])  # Otherwise each worker would import pytest.

TIMEOUT = 60
FAR = 2000  # MB that the first of three nodes does not have
anywhere = pytest.mark.parametrize("memory", [100, FAR])


def get(refs):
    return yr.get(refs, TIMEOUT)


@yr.invoke
def call(function, *args):
    return function(*args)


@yr.invoke(retry_times=1)
def count(first, mark=None, second=0):
    """Yield ``first`` numbers. With a mark, fail after them, and yield ``second`` numbers in the next run."""
    yield from range(second if mark and mark.exists() else first)
    if mark and not mark.exists():
        mark.touch()
        raise KeyError("first run")


@yr.instance(cpu=0, memory=0)
class Box:
    def run(self, function, *args):
        self.result = function(*args)
        return self.result

    def keep(self, refs):
        self.refs = refs


def test_a_retry_skips_more_items_than_the_window_holds(tmp_path):
    items = count.with_options(retry_items=True, memory=FAR).invoke(150, tmp_path / "mark", 200)
    assert get(list(items)) == list(range(200))


def test_the_options_reach_an_instance_of_another_node(tmp_path):
    @yr.instance(recover_retry_times=1)
    class Source:
        def numbers(self):
            yield from range(3)
            if not (tmp_path / "mark").exists():
                (tmp_path / "mark").touch()
                os._exit(1)
            yield 3

    source = get(Box.with_options(memory=FAR).invoke().run.invoke(lambda: Source.invoke()))
    assert get(list(source.numbers.with_options(retry_items=True, max_items_ahead=1).invoke())) == [0, 1, 2, 3]


def test_a_retry_with_fewer_items_fails(tmp_path):
    *items, last = count.with_options(retry_items=True).invoke(3, tmp_path / "mark", 2)
    assert get(items) == [0, 1, 2]
    with pytest.raises(yr.YRError, match="yielded 2 items when it ran again, and 3 before"):
        get(last)


@pytest.mark.parametrize("window", [101, math.inf])
def test_a_window_may_exceed_the_default(window):
    items = count.with_options(max_items_ahead=window).invoke(100)
    assert get(items.completed(keep_window=True)) is None


def test_bad_options_and_old_nodes_are_refused(monkeypatch):
    for name, value, error in ("max_items_ahead", 0, ValueError), ("max_items_ahead", 1.5, TypeError):
        with pytest.raises(error, match=name):
            count.with_options(**{name: value}).invoke(1)
    monkeypatch.setitem(core.current().session.welcome, "call_control", False)
    ref, retried = yr.put(1), count.with_options(retry_items=True)
    for use in lambda: retried.invoke(1), lambda: ref.on_freed(print), lambda: yr.cancel(ref, interrupt=True):
        with pytest.raises(yr.YRValueError, match="upgrade"):
            use()


def test_an_object_is_freed_after_its_last_holder():
    box, ref, freed = Box.with_options(memory=FAR).invoke(), yr.put(bytes(100_000)), []
    ref.on_freed(lambda: freed.append("held"))
    with pytest.raises(ValueError, match="another process"):
        get(box.run.invoke(lambda refs: refs[0].on_freed(print), [yr.put(1)]))
    get(box.keep.invoke([ref]))
    del ref
    yr.put(1).on_freed(lambda: freed.append("later"))
    until(lambda: freed)
    assert freed == ["later"]
    get(box.keep.invoke(None))
    until(lambda: freed == ["later", "held"])


def test_an_exception_is_printed_when_its_last_reference_is_dropped(capsys):
    printed = []

    def shows(text):
        printed.append(capsys.readouterr().err)
        return text in "".join(printed)

    dependent = call.invoke(str, call.invoke(int, "passed on"))
    yr.wait([dependent])
    call.invoke(int, "dropped")
    until(lambda: shows("dropped"))
    assert not shows("passed on")
    del dependent
    until(lambda: shows("passed on"))


def guarded(folder, block):
    try:
        (folder / "started").touch()
        block()
    finally:
        (folder / "cleaned").touch()


BLOCKS = {
    "sleep": lambda: time.sleep(1000),
    "get": lambda: yr.get(call.with_options(resources={"absent": 1}, wait_for_node=True).invoke(int)),
}


@anywhere
@pytest.mark.parametrize("block", BLOCKS)
def test_an_interrupt_runs_finally_blocks(tmp_path, memory, block):
    ref = call.with_options(memory=memory, retry_times=3).invoke(guarded, tmp_path, BLOCKS[block])
    until((tmp_path / "started").exists)
    yr.cancel(ref, interrupt=True)
    with pytest.raises(yr.YRRuntimeError, match="has been cancelled"):
        get(ref)
    assert (tmp_path / "cleaned").exists()


def test_an_interrupt_reaches_a_generator_between_two_items(tmp_path):
    @yr.invoke
    def stuck():
        yield guarded(tmp_path, threading.Event().wait)

    items = stuck.invoke()
    until((tmp_path / "started").exists)
    yr.cancel(items, interrupt=True)
    until((tmp_path / "cleaned").exists)
    with pytest.raises(yr.YRRuntimeError, match="has been cancelled"):
        get(next(items))


def test_a_call_of_a_process_on_another_node_is_cancelled(tmp_path):
    box = Box.with_options(memory=FAR).invoke()
    (ref,) = get(box.run.invoke(lambda: [call.invoke(guarded, tmp_path, BLOCKS["sleep"])]))
    until((tmp_path / "started").exists)
    yr.cancel(ref)
    with pytest.raises(yr.YRRuntimeError, match="has been cancelled"):
        get(ref)


def test_instances_that_reserve_nothing_are_spread(cluster):
    def evenly():
        boxes = [Box.invoke() for _ in range(2 * len(cluster.nodes))]
        nodes = collections.Counter(get([box.run.invoke(os.getenv, "NODE_ID") for box in boxes]))
        for box in boxes:
            box.terminate(is_sync=True)
        return set(nodes.values()) == {2}

    until(evenly)  # a node learns of the others from the leader
