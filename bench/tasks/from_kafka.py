"""From Kafka to a finished task of one step on yr, DBOS and Restate, in turns. bench/triggers.sh runs this.

Each system reads its own topic of eight partitions. A round puts a backlog into the topic, and ends when every task's
step has appended one byte to a file. All systems sync, and each stays up while another is measured.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from beside_restate import ADMIN, register_handlers, running, spread
from brokers import Kafka
from clients import KafkaClient
from node import ROOT, Node, until
from ours import CORES, sync_ms

HERE = Path(__file__).parent
# Enough for some seconds on each system, so that DBOS's polling interval does not count.
MESSAGES = {"yr": 30_000, "DBOS": 2_000, "Restate": 10_000}
GOALS = {"DBOS": 5, "Restate": 2}
KEYS = 1000

YR_CODE = """
import os, yr
marks = os.open(os.environ["MARKS"], os.O_WRONLY | os.O_APPEND)

@yr.step
async def mark(n):
    os.write(marks, b".")
    return n

@yr.task(worker_concurrency=100)
async def handle(n):
    return await mark(n)
"""


@contextlib.contextmanager
def on_yr(folder: Path, broker: str, marks: Path) -> Iterator[None]:
    (project := folder / "project").mkdir()
    (project / "handler.py").write_text(YR_CODE)
    (project / "pyproject.toml").write_text(
        f'[tool.yr]\nname = "bench"\nedition = "0.6"\nenv.MARKS = "{marks}"\n'
        f'triggers.all = {{kafka = "{broker}", topic = "yr", task = "handler:handle"}}\n'
    )
    with Node(folder, YR_PYTHON=sys.executable).start(cpu=1000 * CORES) as node:
        node.yr("deploy", project)
        yield


@contextlib.contextmanager
def on_dbos(folder: Path, broker: str, marks: Path) -> Iterator[None]:
    argv = [ROOT / "build/venv-tasks/bin/python", HERE / "dbos_consumer.py", folder, broker, marks]
    with subprocess.Popen(argv, stdin=subprocess.PIPE):  # it ends with its input
        yield


@contextlib.contextmanager
def on_restate(folder: Path, broker: str, marks: Path) -> Iterator[None]:
    (folder / "restate.toml").write_text(
        f'[[ingress.kafka-clusters]]\nname = "bench"\nbrokers = ["PLAINTEXT://{broker}"]\n'
    )
    server = (
        "restate-server --no-logo --bind-ip 127.0.0.1 --advertised-host 127.0.0.1 --listen-mode tcp -c restate.toml"
    )
    granian = "granian restate_app:app --interface asginl --http 2 --no-ws --loop uvloop --port 9080"
    with contextlib.ExitStack() as stack:
        stack.enter_context(running(folder, granian, MARKS=str(marks)))
        stack.enter_context(running(folder, server, RESTATE_DISABLE_TELEMETRY="true", RESTATE_LOG_FILTER="error"))
        until(register_handlers, 60)
        options = {"auto.offset.reset": "earliest"}
        body = json.dumps({"source": "kafka://bench/Restate", "sink": "service://Marks/run", "options": options})
        headers = {"Content-Type": "application/json"}
        urllib.request.urlopen(urllib.request.Request(f"http://{ADMIN}/subscriptions", body.encode(), headers)).close()
        yield


def rate(kafka: KafkaClient, topic: str, marks: Path, count: int) -> float:
    """Returns tasks per second, from the first message that is produced to the last step."""
    before = marks.stat().st_size

    def reach(size: int) -> float:
        deadline = time.perf_counter() + 600
        while marks.stat().st_size < size:
            assert time.perf_counter() < deadline, f"{topic} has stopped"
            time.sleep(0.005)
        return time.perf_counter()

    began = time.perf_counter()
    kafka.send(topic, ((b"%d" % (n % KEYS), b"%d" % n) for n in range(count)))
    return count / (reach(before + count) - began)


def main(options: argparse.Namespace, top: Path) -> None:
    systems = {"yr": on_yr} if options.only else {"yr": on_yr, "DBOS": on_dbos, "Restate": on_restate}
    print(
        f"an append with fdatasync takes {sync_ms(top):.3f} ms here; medians of {options.rounds} rounds (least to most)"
    )
    rates: dict[str, list[float]] = {name: [] for name in systems}
    with contextlib.ExitStack() as stack:
        kafka = KafkaClient(stack.enter_context(Kafka(top / "kafka", jvm=("-Xmx1G",))))
        for name, start in systems.items():
            (top / name).mkdir()
            (top / name / "marks").touch()
            kafka.create(name, partitions=8)
            stack.enter_context(start(top / name, kafka.broker.address, top / name / "marks"))
            rate(kafka, name, top / name / "marks", MESSAGES[name] // 4)  # a warm-up
        for _ in range(options.rounds):
            for name, values in rates.items():
                values.append(rate(kafka, name, top / name / "marks", MESSAGES[name]))
    for name, values in rates.items():
        line = f"  {name:10}{spread(values, 0):26} a second"
        if name in GOALS:
            line += f"; yr's ratio {spread([a / b for a, b in zip(rates['yr'], values)], 2)}, goal {GOALS[name]}"
        print(line)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="bench/triggers.sh", description=__doc__)
    parser.add_argument("--rounds", type=int, default=int(os.environ.get("YR_ROUNDS", 3)))
    parser.add_argument("--only", choices=["yr"], help="start no peer")
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:  # /tmp may be memory
        main(parser.parse_args(), Path(scratch))
