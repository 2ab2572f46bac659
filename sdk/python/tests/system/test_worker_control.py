"""yr.worker, yr.nodes and the settings of the temporary cluster. tests/ray_api uses the rest of them."""

import os

import pytest
import yr
from yr import worker


def test_a_driver_is_no_worker(connected):
    assert (worker.is_worker(), worker.call_id()) == (False, None)
    with pytest.raises(yr.YRRuntimeError, match="outside of a worker"):
        worker.retire()


def test_a_retired_worker_takes_no_further_call(connected):
    @yr.invoke(max_instances=1)
    def last():
        worker.retire()
        return worker.call_id(), os.getpid()

    refs = [last.invoke(), last.invoke()]
    calls, pids = zip(*yr.get(refs))
    assert calls == (refs[0].id, refs[1].id)
    assert pids[0] != pids[1]


def test_a_setup_function_that_is_missing(connected):
    function = yr.invoke(lambda: 1).with_options(env={"YR_WORKER_SETUP": "os:missing"})
    with pytest.raises(yr.YRRuntimeError, match=r"2001.*os:missing failed: AttributeError"):
        yr.get(function.invoke())


def test_start_args_do_not_change_a_running_cluster(cluster):
    with pytest.warns(RuntimeWarning, match="--resource=ssd=5` has no effect"):
        yr.init(yr.Config(server_address=cluster.server_address, start_args=["--resource=ssd=5"]))
    try:
        (node,) = yr.nodes()
        assert (f"{node.host}:{node.port}", node.master, node.capacity["ssd"]) == (cluster.server_address, True, 1)
    finally:
        yr.finalize()
