"""Tasks that wait for each other on a node without free memory."""

import os
import sys
import time

import pytest
import yr
from node import Node


@pytest.mark.long
@pytest.mark.known_fault("workload-waits-for-itself", raises=yr.exception.GetTimeoutError)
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
