"""Programs can see where objects are, and calls run at their large arguments."""

import os
import sys
import time

import cloudpickle
import pytest
import yr

pytestmark = [pytest.mark.usefixtures("driver"), pytest.mark.parametrize("cluster", [3], indirect=True)]

cloudpickle.register_pickle_by_value(sys.modules[__name__])  # Otherwise each worker would import pytest.

TIMEOUT = 60
SIZE = 8 << 20


def on(node):
    is_node = yr.LabelOperator(yr.OperatorType.LABEL_IN, "NODE_ID", [node])
    return yr.InvokeOptions(
        schedule_affinities=[yr.Affinity(yr.AffinityKind.RESOURCE, yr.AffinityType.REQUIRED, is_node)]
    )


def block_on(node):
    return yr.invoke(lambda: bytes(SIZE)).options(on(node)).invoke()


def where(block):
    assert len(block) == SIZE
    return os.environ["NODE_ID"]


def test_object_info_gives_sizes_and_nodes_without_fetching():
    block = block_on("node1")
    [info] = yr.object_info([block])
    assert SIZE <= info.size < SIZE + 100 and info.nodes == ["node1"]
    assert yr.get(yr.invoke(lambda refs: yr.object_info(refs)).options(on("node2")).invoke([block]), TIMEOUT) == [info]
    yr.get(block, TIMEOUT)
    assert [one.nodes for one in yr.object_info([block, yr.put(1)])] == [["node1", "node0"], ["node0"]]
    assert len(yr.object_info([block] * 10_001)) == 10_001


def test_object_info_of_objects_without_a_value():
    failed, pending = yr.invoke(lambda: 1 / 0).invoke(), yr.invoke(lambda: time.sleep(3600)).invoke()
    assert yr.object_info([failed]) == yr.object_info([pending], timeout=0.01) == [(None, [])]
    yr.cancel(pending)
    with pytest.raises(TypeError, match="a list of ObjectRef"):
        yr.object_info(failed)


def test_a_call_runs_at_its_argument_unless_its_rules_forbid_that():
    consume = yr.invoke(where)
    for node in "node1", "node2", "node0":
        # On an overloaded machine, a worker may start too late for the first calls.
        assert any(yr.get(consume.invoke(block_on(node)), TIMEOUT) == node for _ in range(50))
    assert yr.get(yr.invoke(where).options(on("node2")).invoke(block_on("node1")), TIMEOUT) == "node2"
