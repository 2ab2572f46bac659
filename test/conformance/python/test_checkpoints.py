"""Checkpoints: ``snapshot``, ``snapstart``, and what ``yr`` does with them."""

from __future__ import annotations

import os

import pytest
import yr
from node import until
from yr.checkpoint import SnapstartInfo

pytestmark = pytest.mark.usefixtures("driver")


@yr.instance
class Counter:
    """Counts, and notes which hooks ran."""

    def __init__(self, value=0):
        self.value, self.hooks = value, []

    def __yr_before_snapshot__(self):
        self.hooks.append("before")
        if self.value < 0:
            raise ValueError("below zero")

    def __yr_after_snapstart__(self):
        self.hooks.append("after")

    def add(self, n=1):
        """Add to the value, and return it."""
        self.value += n
        return self.value

    def seen(self):
        """Return the hooks that ran."""
        return self.hooks

    def where(self):
        """Return the node that this runs on."""
        return os.environ["NODE_ID"]


@yr.instance
class Other:
    """Another class, whose checkpoints are apart."""


@pytest.fixture(autouse=True)
def _no_checkpoints_remain(driver):
    yield
    for id in yr.list_checkpoints():
        yr.delete_checkpoint(id)


def test_a_checkpoint_begins_another_instance_where_the_first_one_was():
    counter = Counter.invoke(10)
    counter.add.invoke(5)
    id = counter.snapshot(leave_running=True)
    counter.add.invoke(100)
    for restore in (Counter.snapstart, counter.snapstart, lambda id: yr.restore_from_checkpoint(id, Counter)):
        again = restore(id)
        assert again.instance_id != counter.instance_id
        assert yr.get(again.add.invoke()) == 16
        assert yr.get(again.seen.invoke()) == ["before", "after"]
        assert again.checkpoint_id == id
        assert isinstance(again.snapstart_info, SnapstartInfo)
        assert again.snapstart_info.node_id == yr.get(again.where.invoke())
    assert yr.get(counter.add.invoke()) == 116


def test_an_id_names_the_instance_the_function_and_something_unique():
    counter = Counter.invoke()
    first, second = (counter.snapshot(leave_running=True) for _ in range(2))
    assert first != second
    assert first.startswith(f"{counter.real_id}-")
    assert first.split("-")[1] == second.split("-")[1]


def test_the_instance_ends_unless_it_is_left_running():
    counter = Counter.invoke(1)
    id = counter.snapshot()
    assert not counter.is_activate()
    with pytest.raises(RuntimeError, match="terminated"):
        counter.add.invoke()
    with pytest.raises(RuntimeError, match=f"Instance {counter.instance_id} is not active"):
        counter.snapshot()
    assert yr.get(Counter.snapstart(id).add.invoke()) == 2


def test_lists_are_by_class_and_namespace():
    options = yr.InvokeOptions(name="listed", namespace="apart")
    counters = Counter.options(options).invoke(), Counter.invoke()
    ids = [counter.snapshot(leave_running=True) for counter in counters]
    other = Other.invoke().snapshot()
    assert yr.list_checkpoints() == [*ids, other]
    assert yr.list_checkpoints(Counter) == Counter.list_checkpoints() == counters[0].list_checkpoints() == ids
    assert yr.list_checkpoints(f"{__name__}.Other") == [other]
    assert yr.list_checkpoints(Counter, "apart") == Counter.list_checkpoints("apart") == ids[:1]
    with pytest.raises(TypeError, match="function_type"):
        yr.list_checkpoints(Counter.get_original_cls())


def test_deleting_takes_the_handles_own_checkpoint_or_the_named_one():
    counter = Counter.invoke()
    with pytest.raises(ValueError, match="no checkpoint"):
        counter.delete_checkpoint()
    first, second = (counter.snapshot(leave_running=True) for _ in range(2))
    counter.delete_checkpoint()
    assert counter.checkpoint_id is None
    assert yr.list_checkpoints() == [first]
    yr.delete_checkpoint(first)
    assert yr.list_checkpoints() == []
    for ended in (first, second):
        with pytest.raises(yr.YRRuntimeError, match="there is no checkpoint"):
            yr.delete_checkpoint(ended)
        with pytest.raises(yr.YRRuntimeError, match="there is no checkpoint"):
            Counter.snapstart(ended)


def test_a_checkpoint_ends_with_its_time():
    counter = Counter.invoke()
    id = counter.snapshot(ttl=1, leave_running=True)
    assert yr.list_checkpoints() == [id]
    until(lambda: yr.list_checkpoints() == [])


def test_a_hook_that_raises_fails_the_snapshot_and_the_instance_goes_on():
    counter = Counter.invoke(-1)
    with pytest.raises(yr.YRRuntimeError, match=r"failed to snapshot instance.*ValueError: below zero"):
        counter.snapshot()
    assert yr.get(counter.add.invoke()) == 0
    assert yr.list_checkpoints() == []
