"""Tasks, actors and services on a node without free memory."""

import json
import os
import sys
import time

import pytest
import yr
from node import TIMEOUT, Node
from yr import actors

COUNT_DOWN = """
import json, urllib.request, yr

def again(event):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return json.load(opener.open(event["url"], json.dumps(event).encode()))

def down(event, context):
    if not event["number"]:
        return 0
    return yr.get(yr.invoke(memory=500)(again).invoke({**event, "number": event["number"] - 1})) + 1
"""


@pytest.mark.parametrize("backlog", [0, 20])
def test_a_task_gets_a_worker_although_its_workers_wait_for_it_through_a_call(tmp_path, backlog):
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
        runs = [count_down.start(2) for _ in range(3)] + [count_down.start(0) for _ in range(backlog)]
        assert [run.result(timeout=TIMEOUT) for run in runs] == [2, 2, 2] + [0] * backlog
    assert len(os.listdir(started)) <= 3 + 3 * 2  # the backlog has got no worker of its own


def test_a_service_gets_an_instance_although_its_instances_wait_for_it_through_a_call(tmp_path):
    (tmp_path / "count.py").write_text(COUNT_DOWN)
    function = {"name": "0@demo@count", "kind": "faas", "runtime": "python3", "handler": "count.down"}
    function |= {"codePath": str(tmp_path), "memory": 500, "concurrentNum": "1"}
    with Node(tmp_path, YR_PYTHON=sys.executable).start(cpu=4000, memory=1000) as node:
        node.http("/serverless/v1/functions", json.dumps(function))
        url = f"http://{node.address}/invocations/default/demo/count/"
        assert node.http("/invocations/default/demo/count/", json.dumps({"url": url, "number": 1})) == "1"


@pytest.mark.long
@pytest.mark.parametrize("spills", [True, False], ids=["disk", "none"])
def test_a_task_runs_once_although_keys_fill_shared_memory(tmp_path, spills):
    class Archive(actors.Actor[dict]):
        def copy(self, outbox: str, size: int) -> str:
            with open(outbox, "a") as file:
                file.write("copy\n")
            return "x" * size

    @yr.task
    def report(outbox, attachment):
        with open(outbox, "a") as file:
            file.write("mail\n")
        return attachment + Archive.named("first").copy(outbox, 1 << 20).encode()

    values = {"shared_memory_num": 32, "ds_worker.spill_objects": spills}
    with Node(tmp_path, YR_PYTHON=sys.executable).start(values=values) as node, node.driver():
        actors.register(Archive)
        with pytest.raises(yr.YRError, match="4202"):
            for number in range(1000):
                yr.kv_write(f"page-{number}", bytes(200_000))
        run = report.start(str(tmp_path / "outbox"), bytes(1 << 20))
        assert run.result(timeout=TIMEOUT) == bytes(1 << 20) + b"x" * (1 << 20)
        assert (tmp_path / "outbox").read_text() == "mail\ncopy\n"
