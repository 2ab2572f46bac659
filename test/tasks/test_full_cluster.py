"""Tasks on a node without free memory."""

import contextlib
import os
import sys
import time

import pytest
import yr
from node import Node
from yr.exception import GetTimeoutError


@pytest.mark.long
@pytest.mark.known_fault("workload-waits-for-itself", raises=GetTimeoutError)
def test_a_task_gets_a_worker_although_its_workers_wait_for_it_through_a_call(tmp_path):
    started = tmp_path / "started"
    started.mkdir()

    @yr.task(memory=500)
    def count_down(number):
        (started / str(os.getpid())).touch()
        while len(os.listdir(started)) < 3:  # until the workers have reserved all memory
            time.sleep(0.05)
        return yr.get(again.invoke(number - 1)) + 1 if number else 0

    @yr.invoke(memory=500)
    def again(number):
        return count_down.start(number).result()

    with Node(tmp_path, YR_PYTHON=sys.executable).start(cpu=4000, memory=1500) as node, node.driver():
        runs = [count_down.start(3) for _ in range(3)]
        assert [run.result(timeout=20) for run in runs] == [3, 3, 3]


@pytest.mark.long
@pytest.mark.parametrize(
    "spills", [True, pytest.param(False, marks=pytest.mark.known_fault("full-disk-repeats-task"))], ids=["disk", "none"]
)
def test_a_task_runs_once_although_keys_fill_shared_memory(tmp_path, spills):
    @yr.task
    def report(outbox):
        with open(outbox, "a") as file:
            file.write("mail\n")
        return bytes(1 << 20)

    values = {"shared_memory_num": 32, "ds_worker.spill_objects": spills}
    with Node(tmp_path, YR_PYTHON=sys.executable).start(values=values) as node, node.driver():
        with pytest.raises(yr.YRError, match="4202"):
            for number in range(1000):
                yr.kv_write(f"page-{number}", bytes(200_000))
        with contextlib.suppress(GetTimeoutError):
            assert len(report.start(str(tmp_path / "outbox")).result(timeout=20)) == 1 << 20
        assert (tmp_path / "outbox").read_text() == "mail\n"
