"""Prints as JSON what one operation costs the driver, the daemon and the workers together, in counts.

An operation is counted in several batches, and the lower quartile is reported. The node's periodic work, a new worker
and a busy machine only add to a batch, so they are not charged to the operation.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Callable, NamedTuple
from urllib.parse import urlsplit

import events
import yr
from yr._bench import actors, bodies
from yr._bench.target import WIDE, YrTarget
from yr._core.http import KeptConnection
from yr.runtime_holder import global_runtime

BATCHES = 12


class Operation(NamedTuple):
    name: str
    batch: int  # repetitions
    perform: Callable[[], Any]
    clean_up: Callable[[], None] = lambda: None  # after each batch, and not counted


def main() -> None:
    counters, target = events.Counters(), YrTarget()
    try:
        target.start(WIDE)
        found = {operation.name: _count(operation, counters) for operation in _operations(target)}
    finally:
        target.stop()
    print(json.dumps(found))


def _count(operation: Operation, counters: events.Counters) -> dict[str, float]:
    operation.perform()
    _await_imports(counters)
    batches = []
    for _ in range(BATCHES):
        earlier, allocated = _allocations(), _allocations()  # the difference is the cost of asking
        before = counters.read()
        for _ in range(operation.batch):
            operation.perform()
        batch = {name: total - before[name] for name, total in counters.read().items()}
        batch["the daemon's allocations"] = max(0, _allocations() - allocated - (allocated - earlier))
        batches.append(batch)
        operation.clean_up()
    return {name: sorted(batch[name] for batch in batches)[BATCHES // 4] / operation.batch for name in batches[0]}


def _await_imports(counters: events.Counters) -> None:
    """Wait until the page faults have calmed down, because a new template imports its libraries in the background."""
    for _ in range(50):
        before = counters.read().get("page faults", 0)
        time.sleep(0.1)
        if counters.read().get("page faults", 0) - before < 100:
            return


def _operations(target: YrTarget) -> Iterator[Operation]:
    function, method = target.function(bodies.small), target.method(target.instance(bodies.Echo), "ping")
    yield Operation("a function call", 300, lambda: yr.get(function()))
    yield Operation("a method call", 300, lambda: yr.get(method()))
    yield Operation("1000 method calls at once", 3, lambda: yr.get([method() for _ in range(1000)]))

    length, megabyte = target.function(bodies.length), b"x" * 1_000_000

    def pass_small_object() -> None:
        _let_last_frame_arrive()
        reference = yr.put(bytes(1000))
        _let_last_frame_arrive()
        yr.get(length(reference))

    yield Operation("an object of 1 KB for a call", 100, pass_small_object)
    yield Operation("an object of 1 MB for a call", 100, lambda: yr.get(length(yr.put(megabyte))))
    kept: list[Any] = []
    large = megabyte * 20
    yield Operation("a put of 20 MB into new pages", 1, lambda: kept.append(yr.put(large)))

    keys = target.keys()
    yield Operation("setting a key", 200, lambda: keys.set("key", bytes(64)))
    yield Operation("getting a key", 200, lambda: keys.get(["key"]))
    yield Operation("an element of a stream", 100, _stream())
    yield Operation("a request of a service", 100, _service())

    yield Operation("a saved call of an actor", 50, actors.counters()("first"))
    yield Operation("a task", 15, lambda: echo.start(1).result())
    yield Operation("a task of three steps", 10, lambda: three_steps.start(1).result())

    handles: list[Any] = []

    def start(count: int) -> None:
        handles.extend(target.instance(bodies.Echo) for _ in range(count))
        yr.get([target.method(handle, "ping")() for handle in handles[-count:]])

    def retire() -> None:
        while handles:
            target.retire(handles.pop())

    yield Operation("8 new instances at once", 1, lambda: start(8), retire)
    yield Operation("a new instance and its first call", 3, lambda: start(1), retire)


def _let_last_frame_arrive() -> None:
    """Wait without a system call, so that the machine's speed does not decide whether two frames share a write.

    The SDK holds a frame back if it has written within the last 0.2 ms, which is about the time of one call.
    """
    until = time.perf_counter() + 0.0005
    while time.perf_counter() < until:
        pass


def _stream() -> Callable[[], None]:
    """Return a function that sends, receives and acknowledges one element."""
    producer = yr.create_stream_producer("counts", yr.ProducerConfig())
    consumer = yr.create_stream_consumer("counts", yr.SubscriptionConfig("counts"))

    def pass_element() -> None:
        producer.send(bytes(64))
        producer.flush()
        [element] = consumer.receive(1, 60_000)
        consumer.ack(element.id)

    return pass_element


def _service() -> Callable[[], None]:
    """Deploy a handler, and return a function that sends it one request over a kept connection."""
    prefix = Path(os.environ["YR_MASTER_INFO_PATH"]).parent
    handler = prefix / "code" / "app.py"
    handler.parent.mkdir()
    handler.write_text("def handler(event, context):\n    return 1\n")
    deploy = ["deploy", f"{handler}:handler", "--name", "bench/one", "--log-dir-prefix", str(prefix)]
    subprocess.run([os.environ["YR_BINARY"], *deploy], check=True, stdout=subprocess.DEVNULL)
    frontend = json.loads((prefix / "latest" / "session.json").read_text())["frontend_url"]
    connection = http.client.HTTPConnection(urlsplit(frontend).netloc)

    def request() -> None:
        connection.request("POST", "/invocations/default/bench/one/", b"{}")
        if (body := connection.getresponse().read()).strip() != b"1":
            raise RuntimeError(f"the service responded with {body!r}")

    return request


@yr.task
def echo(number: int) -> int:
    return number


@yr.step
def add(number: int, more: int) -> int:
    return number + more


@yr.task
def three_steps(number: int) -> int:
    return add(add(add(number, 1), 2), 3)


def _allocations() -> int:
    with contextlib.closing(KeptConnection(global_runtime.get_runtime().session.path)) as connection:
        profile = connection.exchange("GET", "/debug/pprof/heap?debug=1", "", b"", 60)[1]
    return int(profile.rpartition(b"# Mallocs = ")[2].split()[0])


if __name__ == "__main__":
    main()
