"""What sharing costs: two equal programs on 1, 3 and 8 nodes, a service beside a batch, and work that can only wait.

    make bench-sharing [ARGS=ROUNDS]

It begins with tenants.py, and ARGS=tenants runs only that.

The floor of each figure is the same work alone, in the same round.
"""

from __future__ import annotations

import collections
import contextlib
import http.client
import json
import multiprocessing
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing.synchronize import Barrier
from pathlib import Path

import yr
from write_through import BINARY, timed

WARM_UP, SECONDS = 3, 3  # the warm-up covers the start of a program, and the reclaiming of an idle service
CALL_SECONDS = 0.002
WAITING, SHAPES = 100_000, 10_000
PROGRAMS = 4  # submit the waiting calls, which are more than one session may have
NAP_SECONDS, CLUSTER_WARM_UP, CLUSTER_SECONDS = 0.1, 8, 8
SPAWN = multiprocessing.get_context("spawn")


def batch(begin: float) -> int:
    """Keeps the node full of calls that compute. Returns how many ended in the SECONDS after ``begin``."""

    @yr.invoke
    def compute() -> float:
        until = time.thread_time() + CALL_SECONDS
        while time.thread_time() < until:
            pass
        return time.time()

    yr.init()
    ends: list[float] = []
    pending = [compute.invoke() for _ in range(200)]
    while time.time() < begin + SECONDS:
        ends += yr.get(pending[:100])
        pending = pending[100:] + [compute.invoke() for _ in range(100)]
    yr.finalize()
    return sum(begin <= end < begin + SECONDS for end in ends)


def service_p99(begin: float) -> float:
    """Sends a request every 2 ms. Returns the p99 of the SECONDS after ``begin``, in milliseconds."""
    connection, times = http.client.HTTPConnection("127.0.0.1", 8888), []

    def request() -> None:
        connection.request("POST", "/invocations/default/bench/one/", b"{}")
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200, body

    while (now := time.time()) < begin + SECONDS:
        seconds = timed(request)
        if now >= begin:
            times.append(seconds)
        time.sleep(0.002)
    return statistics.quantiles(times, n=100)[-1] * 1000


def measure_shares(programs: ProcessPoolExecutor) -> None:
    alone = programs.submit(batch, time.time() + WARM_UP).result()
    both = list(programs.map(batch, [time.time() + WARM_UP] * 2))
    print(f"two programs: the smaller share is {min(both) / sum(both):.0%}; together {sum(both) / alone:.2f} of one")
    floor = service_p99(time.time() + WARM_UP)
    begin = time.time() + WARM_UP
    load = programs.submit(batch, begin)
    beside = service_p99(begin)
    load.result()
    print(f"service p99: {floor:.2f} ms alone, {beside:.2f} ms beside a batch ({beside / floor:.1f} x)")


def cpu_seconds(pid: int) -> float:
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def cores_used(pid: int) -> float:
    before = cpu_seconds(pid)
    time.sleep(SECONDS)
    return (cpu_seconds(pid) - before) / SECONDS


@yr.instance
class Holder:
    def ping(self) -> None:
        pass


def submit_waiting(shapes: range, submitted: Barrier) -> None:
    """Submits calls that cannot run, and stays until it is terminated."""
    yr.init()
    function, waiting = yr.invoke(lambda: None), []
    for shape in shapes:
        shaped = function.options(memory=128 + shape)
        waiting += [shaped.invoke() for _ in range(WAITING // SHAPES)]
    submitted.wait()
    yr.get(waiting)


def measure_waiting(daemon: int) -> None:
    yr.init()
    holder = Holder.options(yr.InvokeOptions(cpu=2000)).invoke()
    yr.get(holder.ping.invoke())
    floor, submitted = cores_used(daemon), SPAWN.Barrier(PROGRAMS + 1)
    for first in range(PROGRAMS):
        SPAWN.Process(target=submit_waiting, args=(range(first, SHAPES, PROGRAMS), submitted), daemon=True).start()
    submitted.wait(60)
    time.sleep(SECONDS)
    print(f"daemon: {floor:.1%} of a core idle, {cores_used(daemon):.1%} with {WAITING} calls of {SHAPES} shapes")
    for program in multiprocessing.active_children():
        program.terminate()
    yr.finalize()


def submit_blocked(kind: str, submitted: Barrier) -> None:
    """Submits 200 requests of different sizes that cannot run although cores are free, and stays until terminated."""
    yr.init()
    licensed = {"license": 1.0}
    holder = Holder.options(yr.InvokeOptions(custom_resources=licensed)).invoke()
    yr.get(holder.ping.invoke())
    absent = yr.LabelOperator(yr.OperatorType.LABEL_EXISTS, "absent")
    rule = yr.Affinity(yr.AffinityKind.INSTANCE, yr.AffinityType.REQUIRED, [absent])
    function = yr.invoke(lambda: None)
    submit = {
        "calls for a custom resource": lambda size: function.options(memory=size, custom_resources=licensed).invoke(),
        "calls with an affinity": lambda size: function.options(memory=size, schedule_affinities=[rule]).invoke(),
        "groups": lambda size: yr.create_resource_group([{"Memory": size, **licensed}], f"waiting-{size}"),
    }[kind]
    _waiting = [submit(size) for size in range(500, 700)]
    submitted.wait()
    time.sleep(3600)


def measure_calls_beside_waiting(daemon: int) -> None:
    def microseconds() -> float:
        yr.get(echo.invoke())
        before, until, calls = cpu_seconds(daemon), time.monotonic() + SECONDS, 0
        while time.monotonic() < until:
            calls += yr.get(echo.invoke())
        return (cpu_seconds(daemon) - before) / calls * 1e6

    yr.init()
    echo = yr.invoke(lambda: 1)
    for kind in ("calls for a custom resource", "calls with an affinity", "groups"):
        floor, submitted = microseconds(), SPAWN.Barrier(2)
        program = SPAWN.Process(target=submit_blocked, args=(kind, submitted), daemon=True)
        program.start()
        submitted.wait(60)
        time.sleep(SECONDS)
        print(f"daemon's CPU for a call: {floor:.0f} us alone, {microseconds():.0f} us beside 200 waiting {kind}")
        program.terminate()
        time.sleep(SECONDS)
    yr.finalize()


def napping_batch(prefix: str, begin: float) -> collections.Counter[str]:
    """Fills the cluster with calls that sleep, because its nodes share this machine's cores.

    Returns how many ended on each node in the CLUSTER_SECONDS after ``begin``.
    """

    @yr.invoke
    def nap() -> tuple[str, float]:
        time.sleep(NAP_SECONDS)
        return os.environ["NODE_ID"], time.time()

    connect_to(prefix)
    yr.init()
    ends: list[tuple[str, float]] = []
    pending = [nap.invoke() for _ in range(200)]
    while time.time() < begin + CLUSTER_SECONDS + 1:
        ends += yr.get(pending[:10])
        pending = pending[10:] + [nap.invoke() for _ in range(10)]
    yr.finalize()
    return collections.Counter(where for where, end in ends if begin <= end < begin + CLUSTER_SECONDS)


def measure_cluster(prefixes: list[str]) -> None:
    for drivers, second in ("one node", prefixes[0]), ("two nodes", prefixes[1]):
        begin = time.time() + WARM_UP + CLUSTER_WARM_UP
        with ProcessPoolExecutor(2, SPAWN) as programs:
            early = programs.submit(napping_batch, prefixes[0], begin)
            time.sleep(WARM_UP)
            counts = [programs.submit(napping_batch, second, begin).result(), early.result()]
        calls = [sum(count.values()) for count in counts]
        print(
            f"two programs on {len(prefixes)} nodes, drivers on {drivers}: the smaller share is "
            f"{min(calls) / sum(calls):.0%}; each runs on {min(map(len, counts))} nodes"
        )


def command(prefix: str, *words: str) -> bytes:
    done = subprocess.run([BINARY, "--log-dir-prefix", prefix, *words], capture_output=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"yr {words[0]} failed: {done.stderr.decode()}")
    return done.stdout


def connect_to(prefix: str) -> None:
    os.environ["YR_MASTER_INFO_PATH"] = f"{prefix}/yr_current_master_info"


@contextlib.contextmanager
def node(*options: str) -> Iterator[tuple[str, int]]:
    """Runs a node of two cores. Yields its directory and its daemon's process ID."""
    values = ['host_ip="127.0.0.1"', "cpu_num=2000", "memory_num=16000", "shared_memory_num=500"]
    with tempfile.TemporaryDirectory() as prefix:
        started = json.loads(command(prefix, "start", "-ojson", *options, *(f"-svalues.{value}" for value in values)))
        try:
            yield prefix, int(subprocess.check_output(["pgrep", "-fP", str(started["pid"]), "daemon"]))
        finally:
            command(prefix, "stop")


def main() -> None:
    os.environ["YR_PYTHON"] = sys.executable
    subprocess.run([sys.executable, Path(__file__).with_name("tenants.py")], check=True)
    if sys.argv[1:] == ["tenants"]:
        return
    one_license = """-sfunction_agent.args.custom_resources='{"license": 1}'"""
    with contextlib.ExitStack() as stack:
        master, daemon = stack.enter_context(node("--master", "--port-policy=FIX", one_license))
        connect_to(master)
        code = stack.enter_context(tempfile.TemporaryDirectory())
        Path(code, "app.py").write_text("def handler(event, context):\n    return 1\n")
        command(master, "deploy", f"{code}/app.py:handler", "--name", "bench/one")
        with ProcessPoolExecutor(2, SPAWN) as programs:
            for _ in range(int(sys.argv[1]) if sys.argv[1:] else 3):
                measure_shares(programs)
        measure_calls_beside_waiting(daemon)
        measure_waiting(daemon)
        prefixes, token = [master], Path(master, "data/token").read_text().strip()
        for size in 3, 8:
            while len(prefixes) < size:
                prefix, _ = stack.enter_context(node("--join", "127.0.0.1:22770", "--token", token))
                prefixes.append(prefix)
            measure_cluster(prefixes)


if __name__ == "__main__":
    main()
