"""What sharing a node costs: two equal programs, a service beside a batch, and calls that can only wait.

    make bench-sharing [ARGS=ROUNDS]

The floor of each figure is the same work alone, in the same round.
"""

from __future__ import annotations

import http.client
import json
import multiprocessing
import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing.synchronize import Barrier
from pathlib import Path

import yr
from write_through import BINARY, timed

WARM_UP, SECONDS = 3, 3  # the warm-up covers the start of a program, and the reclaiming of an idle service
CALL_SECONDS = 0.002
WAITING, SHAPES = 100_000, 10_000
PROGRAMS = 4  # submit the waiting calls, which are more than one session may have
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


def cores_used(pid: int) -> float:
    def ticks() -> int:
        return sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]))

    before = ticks()
    time.sleep(SECONDS)
    return (ticks() - before) / os.sysconf("SC_CLK_TCK") / SECONDS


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


def main() -> None:
    with tempfile.TemporaryDirectory() as prefix, tempfile.TemporaryDirectory() as code:

        def command(*words: str) -> bytes:
            return subprocess.check_output([BINARY, "--log-dir-prefix", prefix, *words])

        os.environ.update(YR_MASTER_INFO_PATH=f"{prefix}/yr_current_master_info", YR_PYTHON=sys.executable)
        settings = ['-svalues.host_ip="127.0.0.1"', "-svalues.cpu_num=2000", "-svalues.memory_num=16000"]
        node = json.loads(command("start", "--master", "--port-policy=FIX", "-ojson", *settings))
        try:
            Path(code, "app.py").write_text("def handler(event, context):\n    return 1\n")
            command("deploy", f"{code}/app.py:handler", "--name", "bench/one")
            with ProcessPoolExecutor(2, SPAWN) as programs:
                for _ in range(int(sys.argv[1]) if sys.argv[1:] else 3):
                    measure_shares(programs)
            measure_waiting(int(subprocess.check_output(["pgrep", "-fP", str(node["pid"]), "daemon"])))
        finally:
            command("stop")


if __name__ == "__main__":
    main()
