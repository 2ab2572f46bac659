"""How soon a node pool requests machines, and how soon a new node returns a result.

    make bench NAME=pools [ARGS=ROUNDS]

The machines are local processes. The join is the moment at which the leader registers the node.
"""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path

import yr
from write_through import BINARY

PROVIDER = Path(__file__).resolve().parents[1] / "examples" / "pools" / "local.sh"
BURST = 8


def command(prefix: Path, *args: str) -> str:
    env = {**os.environ, "PATH": f"{Path(BINARY).parent}:{os.environ['PATH']}", "YR_PYTHON": sys.executable}
    return subprocess.check_output([BINARY, "--log-dir-prefix", prefix, *args], text=True, env=env)


def last_join(prefix: Path) -> float:
    log = next(prefix.glob("latest/logs/*function_master*.log")).read_text()
    line = [line for line in log.splitlines() if "a node has joined" in line][-1]
    return datetime.strptime(re.findall(r"\d{4}-[\d-]+T[\d:.+Z-]+", line)[0], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()


def slow_echo(number: int) -> int:
    time.sleep(2)  # calls that are known to be short would share one node
    return number


def measure(prefix: Path, calls: int) -> tuple[list[float], float]:
    """Returns the seconds from the first call to each request, and from the last join to the results."""
    requests = prefix / "requests"
    requests.write_text("")
    echo = yr.invoke(slow_echo if calls > 1 else lambda number: number).with_options(cpu=1000)
    began = time.time()
    assert yr.get([echo.invoke(number) for number in range(calls)], 120) == list(range(calls))
    after_join = time.time() - last_join(prefix)
    while json.loads(command(prefix, "pools", "-o", "json"))["pools"][0]["machines"]:
        time.sleep(0.5)
    return [float(at) - began for at in requests.read_text().split()], after_join


def main(rounds: int) -> None:
    with tempfile.TemporaryDirectory() as directory:
        prefix = Path(directory)
        script = f'[ $1 != start ] || date +%s.%N >>{prefix}/requests; exec {PROVIDER} {prefix}/m "$@"'
        pool = f'provider="command", command={json.dumps(["sh", "-c", script, "sh"])}, cpus=1, memory="1G"'
        setting = f"--set=pools.p={{{pool}, max=20, idle_seconds=3}}"
        command(prefix, "start", "--master", "--host=127.0.0.1", "--cpus=0", setting)
        try:
            os.environ["YR_MASTER_INFO_PATH"] = str(prefix / "yr_current_master_info")
            yr.init()
            singles = [measure(prefix, 1) for _ in range(rounds)]
            figures = {"call to request": [s[0][0] for s in singles], "join to result": [s[1] for s in singles]}
            for name, seconds in figures.items():
                print(f"{name}: {statistics.median(seconds):.2f} s ({min(seconds):.2f} to {max(seconds):.2f})")
            requests, _ = measure(prefix, BURST)
            print(f"{BURST} calls: {len(requests)} requests, after {min(requests):.2f} to {max(requests):.2f} s")
            yr.finalize()
        finally:
            command(prefix, "stop")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 5)
