"""Handles and waiting work when the daemon crashes, or a node joins."""

import sys

import cloudpickle
import pytest
import yr
from node import Node, pause, until

from .test_spill import TIMEOUT, node  # noqa: F401 (a fixture)

cloudpickle.register_pickle_by_value(sys.modules[__name__])  # Otherwise each worker would import pytest.


@yr.instance
class Cell:
    def __init__(self, content=None):
        self.content = content

    def run(self, function, *args):
        return function(self, *args)


def cell(content=None, **options):
    return Cell.options(yr.InvokeOptions(**options)).invoke(content)


def read(handle):
    return yr.get(handle.run.invoke(lambda self: self.content), TIMEOUT)


def test_an_instance_that_has_responded_once_survives_a_crash_of_the_daemon(node):  # noqa: F811
    started = node()
    for _ in range(3):
        handles = [cell(cpu=300) for _ in range(16)]  # the daemon records the workers of a batch one after another
        changes = [handle.run.invoke(lambda self: setattr(self, "content", 1)) for handle in handles]
        [first], _ = yr.wait(changes, 1, TIMEOUT)
        yr.get(first)
        started.crash()
        assert read(handles[changes.index(first)]) == 1
        for handle in handles:
            handle.terminate()


def test_handles_are_still_counted_after_a_crash_of_the_daemon(node):  # noqa: F811
    started = node()
    maker = cell()
    handle = yr.get(maker.run.invoke(lambda _: cell(1, end_with_handles=True)), TIMEOUT)
    stored = yr.put([cell(2, end_with_handles=True)])
    alias = [cell(k, end_with_handles=True, name="twice") for k in (3, 4)][1]
    assert [read(handle), read(yr.get(stored)[0]), read(alias)] == [1, 2, 3]
    holder = cell(handle, end_with_handles=True, recover_retry_times=1)
    assert read(holder) == handle
    maker.terminate(is_sync=True)
    started.crash()
    assert [yr.get(yr.invoke(read).invoke(handle), TIMEOUT), read(yr.get(stored)[0]), read(alias)] == [1, 2, 3]
    yr.kill_instance(holder, restart=True)
    assert read(read(holder)) == 1
    del handle, stored, alias, holder
    until(lambda: not yr.list_instances())


def test_work_waits_for_a_node_that_joins_later(node, tmp_path):  # noqa: F811
    started = node()
    rare = {"custom_resources": {"rare": 1}, "schedule_timeout_ms": -1}
    handle = cell(1, name="rare", wait_for_node=True, **rare)
    call = yr.invoke(lambda: 2).options(yr.InvokeOptions(wait_for_node=True, **rare)).invoke()
    with pytest.raises(yr.YRError, match="code: 1006"):
        read(cell(**rare))
    reader = cell()
    yr.get(reader.run.invoke(lambda self, h: setattr(self, "call", h.run.invoke(lambda c: c.content)), handle), TIMEOUT)
    started.crash()  # The instance has no process, but another process has called it.
    assert read(reader) is None

    with Node(tmp_path / "second").start("--resource=rare=2", "--shared-memory=64", cpu=2000, join=started):
        assert yr.get([reader.run.invoke(lambda self: yr.get(self.call)), call], TIMEOUT) == [1, 2]


def test_an_instance_that_waits_for_resources_keeps_a_large_argument_through_a_crash(node):  # noqa: F811
    started, large = node(), b"x" * 300_000
    waiting = cell(large, wait_for_node=True, custom_resources={"rare": 1}, schedule_timeout_ms=-1)
    assert read(cell(1)) == 1  # The daemon has read the release of the argument by now.
    started.crash()
    with Node(started.prefix / "second").start("--resource=rare=1", "--shared-memory=64", cpu=2000, join=started):
        assert read(waiting) == large


@pytest.mark.parametrize("size", [10, 300_000])
def test_an_instance_restarts_after_a_crash_with_an_object_that_only_its_constructor_has(node, size):  # noqa: F811
    started = node()
    handle = cell(yr.put(b"x" * size), recover_retry_times=1)
    assert read(handle) == b"x" * size
    started.crash()
    assert read(handle) == b"x" * size
    yr.kill_instance(handle, restart=True)
    assert read(handle) == b"x" * size


@pytest.mark.parametrize("size", [10, 300_000])
def test_a_creation_that_the_crashed_daemon_has_not_read_finds_its_argument(node, size):  # noqa: F811
    started, content = node(), b"x" * size
    assert read(cell(yr.put(content))) == content  # The process has shared memory from now on.
    pause(started.daemon())
    handle = cell(yr.put(content))
    started.crash()
    assert read(handle) == content
