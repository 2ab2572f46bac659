"""A pool whose machines are real local nodes, started by the example of a command provider."""

import contextlib
import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import ROOT, YR, until
from pooled import Gate, check_results, master
from yr import actors

# It keeps each credential, and starts nothing while the file `hold` exists.
PROVIDER = f"""
cd "$HOME"
local=({ROOT}/examples/pools/local.sh "$HOME/m" '--set=values.actors.ports=""' --set=values.frontend.port=0)
[[ $1 == start ]] || exec "${{local[@]}}" "$@"
cat >"$2.credential"
while [[ -e hold ]]; do sleep 0.05; done
exec "${{local[@]}}" "$@" <"$2.credential"
"""


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    command = ["bash", "-c", PROVIDER, "provider"]
    notice = 'rm "$HOME/notice"'
    with master(
        tmp_path_factory.mktemp("p"), provider="command", command=command, max=3, preemption_command=notice
    ) as m:
        yield m


@pytest.fixture
def cluster(shared):
    shared.await_zero()
    yield shared
    (shared.prefix / "hold").unlink(missing_ok=True)


def test_a_burst_gets_its_nodes_and_its_data_outlives_them(cluster, tmp_path):
    (cluster.prefix / "hold").touch()
    gate = Gate(tmp_path)
    calls = [gate.call(number) for number in range(50)]
    until(lambda: len(cluster.machines("starting")) == 3 and cluster.waiting() == {"call": 50})
    until(lambda: "a node is starting in pool small" in cluster.yr("why", calls[0].id))
    assert "50 x call" in cluster.yr("status")
    assert "0 running" in cluster.yr("pools")
    assert json.loads(cluster.http("/global-scheduler/scheduling_queue"))["count"] == 50
    metrics = {"yr_scheduler_queue_size 50", 'yr_pool_machines{pool="small",state="starting"} 3'}
    until(lambda: metrics <= set(cluster.http("/metrics").splitlines()))

    (cluster.prefix / "hold").unlink()
    nodes = gate.nodes(3)
    until(lambda: cluster.machines("running") == nodes)
    until(lambda: "at its maximum of 3" in cluster.yr("why", calls[-1].id))
    credential = (cluster.prefix / f"{nodes[0]}.credential").read_text()
    processes = subprocess.check_output(["ps", "axww"], text=True, errors="replace")
    assert credential.strip() not in processes and cluster.token not in processes
    assert "was used before" in cluster.run(YR, "start", "--pool-credential=-", stdin=credential, status=1)

    gate.open()
    cluster.await_zero()
    check_results(calls)
    assert len(json.loads(cluster.yr("nodes", "-o", "json"))) == 1


def test_work_that_no_pool_can_hold_fails(cluster):
    with pytest.raises(Exception, match="no node pool can hold it"):
        yr.get(yr.invoke(lambda: 1).with_options(cpu=2000).invoke(), 90)
    with pytest.raises(Exception, match="no node pool can hold it"):
        yr.create_resource_group([{"CPU": 1000}] * 4, "too-many").wait(90)
    assert not cluster.machines()


@pytest.mark.parametrize("notice", ["signal", pytest.param("command", marks=pytest.mark.long)])
def test_a_node_drains_after_a_notice(cluster, tmp_path, notice):
    gate = Gate(tmp_path)
    calls = [gate.call(0)]
    (node,) = gate.nodes(1)
    until(lambda: cluster.machines() == [node] and "has joined" in (cluster.prefix / "m" / f"{node}.log").read_text())
    if notice == "signal":
        os.kill(int((cluster.prefix / "m" / f"{node}.pid").read_text()), signal.SIGUSR1)
    else:
        (cluster.prefix / "notice").touch()
    until(lambda: "draining" in cluster.yr("nodes"))
    gate.open()
    cluster.await_zero()
    check_results(calls)


def until_served(cluster, path, body):
    """A request's own timeout may pass while a node starts."""

    def attempt():
        with contextlib.suppress(AssertionError):
            return cluster.http(path, body)

    return until(attempt)


@pytest.mark.long
def test_each_kind_of_work_starts_nodes(cluster, tmp_path):
    class Cell:
        def read(self):
            return 1

    class Tally(actors.Actor[int]):
        def read(self) -> int:
            return 2

    def double(number):
        return 2 * number

    (tmp_path / "echo.py").write_text("def handler(event, context):\n    return event\n")
    service = {"name": "0@shop@echo", "runtime": "python3", "handler": "echo.handler", "codePath": str(tmp_path)}
    cluster.http("/serverless/v1/functions", json.dumps(service).encode())
    actors.register(Tally)
    task = yr.task(project="shop", cpu=300, memory=128)(double)
    task.deploy()
    cluster.await_zero()

    (cluster.prefix / "hold").touch()
    group = yr.create_resource_group([{"CPU": 100}] * 2, "pair", "STRICT_SPREAD")
    cell = yr.instance(Cell).invoke()
    runs = [task.start(number) for number in range(2)]
    cluster.run(YR, "--log-dir-prefix", cluster.prefix, "job", "submit", "--no-wait", "--", "touch", tmp_path / "ran")
    with ThreadPoolExecutor() as background:
        request = background.submit(until_served, cluster, "/invocations/default/shop/echo/", b"3")
        turn = background.submit(until_served, cluster, "/actors/Tally/a/read", b"[]")
        until(lambda: cluster.waiting() == {"group": 1, "instance": 1, "task": 2, "job": 1, "service": 1, "actor": 1})
        until(lambda: "a node is starting" in cluster.http("/yr/v1/jobs"))
        (cluster.prefix / "hold").unlink()
        assert (int(turn.result()), int(request.result())) == (2, 3)
    group.wait(90)
    assert yr.get(cell.read.invoke(), 90) == 1
    assert yr.tasks.results(runs, timeout=90) == [0, 2]
    until((tmp_path / "ran").exists)

    yr.remove_resource_group(group)
    until(lambda: len(cluster.machines()) == 1)  # the instance keeps its node
    assert yr.get(cell.read.invoke(), 90) == 1
    cell.terminate()
    cluster.await_zero()
