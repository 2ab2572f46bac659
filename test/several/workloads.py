"""A load of every kind of work on one node, until a file says stop; then it checks all that was acknowledged.

Arguments: a folder, a name, the URL for services, a function there, "calm" if nothing may fail, and the node's data
directory.
"""

import collections
import faulthandler
import itertools
import json
import os
import ssl
import sys
import threading
import time
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yr
from yr import actors
from yr._tasks import client

folder, name, frontend, function, mood, data_dir = sys.argv[1:]
TOKEN = Path(data_dir, "token").read_text()
TRUST = ssl.create_default_context(cafile=f"{data_dir}/tls/ca.crt") if frontend.startswith("https") else None
TIMEOUT = 120


@dataclass
class Entries:
    numbers: list[int] = field(default_factory=list)


class Ledger(actors.Actor[Entries]):
    def add(self, number: int) -> None:
        self.state.numbers.append(number)

    def read(self) -> list[int]:
        return self.state.numbers


def double(number):
    with open(f"{folder}/{name}.attempts", "a") as file:
        file.write(f"{number} {yr.tasks.current().number} {yr.tasks.current().id}\n")
    time.sleep(0.05)
    return 2 * number, yr.tasks.current().number


def of_each_home() -> dict[str, yr.tasks.Task[..., Any]]:
    """Deploy double in more shares than one master has. d82a33a has one home, and does not name it."""
    projects = [f"load-{n}" for n in range(13)]
    deployed = {one: yr.task(project=one, cpu=300, memory=128, concurrency=2)(double) for one in projects}
    for task in deployed.values():
        task.deploy()
    return {one.get("home"): deployed[one["name"]] for one in client.get("/projects") if one["name"] in deployed}


@yr.invoke
def same(number):
    return number


def http(path, body=None, **headers):
    request = urllib.request.Request(frontend + path, body and json.dumps(body).encode(), {"X-Auth": TOKEN, **headers})
    with urllib.request.urlopen(request, timeout=TIMEOUT, context=TRUST) as answer:
        return json.load(answer)


def request(number):
    assert http(f"/invocations/default/demo/{function}/", {"run": str(number)}) == number


def request_later(number):
    event = {"run": f"open({folder!r} + '/{name}.handled', 'a').write('{number} ')"}
    return http(f"/invocations/default/demo/{function}/", event, **{"X-Invoke-Type": "async"})["requestId"]


def value(number):
    return number.to_bytes(8, "big") * (1 << 17)


def key(number):
    yr.kv_write(f"{name}-{number % 8}", value(number))
    assert yr.kv_read(f"{name}-{number % 8}") == value(number)


def call(number):
    options = yr.InvokeOptions(cpu=300, memory=128)
    assert yr.get(same.options(options).invoke(number), TIMEOUT) == number


def ledger(number):
    return Ledger.named(f"{name}-{number % 6}")


KINDS = {
    "request": request,
    "later": request_later,
    "task": lambda number: doubles[number % len(doubles)].start(number),
    "actor": lambda number: ledger(number).add(number),
    "key": key,
    "call": call,
}
acknowledged = {kind: {} for kind in KINDS}
failed, wrong, slowest = [], [], dict.fromkeys(KINDS, 0.0)


def work(kind):
    for number in itertools.count(1):
        if os.path.exists(f"{folder}/{name}.stop"):
            return
        began = time.monotonic()
        try:
            acknowledged[kind][number] = KINDS[kind](number)
        except AssertionError:
            wrong.append(f"{kind} {number}")
        except Exception as e:
            failed.append(f"{kind} {number}: {e} {getattr(e, 'read', bytes)()}")
        slowest[kind] = max(slowest[kind], time.monotonic() - began)
        time.sleep(0.1)


def words(ending):
    with open(f"{folder}/{name}.{ending}") as file:
        return [int(word) for word in file.read().split()]


def result(request_id):
    end = time.monotonic() + TIMEOUT
    while (found := http(f"/serverless/v1/functions/async-results/{request_id}"))["status"] == "running":
        assert time.monotonic() < end, found
        time.sleep(0.1)
    return found


def audit():
    results = dict(zip(acknowledged["task"], yr.tasks.results(acknowledged["task"].values(), timeout=TIMEOUT)))
    with open(f"{folder}/{name}.attempts") as file:
        attempts = [line.split() for line in file]
    counts = collections.Counter((number, attempt) for number, attempt, _ in attempts)
    twice = [(number, attempt, task) for number, attempt, task in attempts if counts[number, attempt] > 1]
    assert not twice, f"no task is started twice, and no attempt runs twice: {twice}"
    assert all(doubled == 2 * number for number, (doubled, _) in results.items())
    assert mood != "calm" or all(attempt == "1" for _, attempt, _ in attempts), "no attempt is cut off"

    entries = [number for one in range(6) for number in ledger(one).read()]
    assert len(set(entries)) == len(entries) and set(acknowledged["actor"]) <= set(entries)

    ended = {number: result(request_id) for number, request_id in acknowledged["later"].items()}
    handled = words("handled")
    assert len(set(handled)) == len(handled), "no request is handled twice"
    for number, found in ended.items():
        told = mood != "calm" and found["status"] == "failed"
        assert told or (found["status"] == "completed" and number in handled), found

    if mood == "calm":
        for number in sorted(acknowledged["key"])[-8:]:
            assert yr.kv_read(f"{name}-{number % 8}") == value(number)


faulthandler.dump_traceback_later(TIMEOUT)  # where it stands, should it never begin
steps = [("", time.monotonic())]
yr.init()
doubles = list(of_each_home().values())
assert mood != "calm" or len(doubles) > 1, "the queues have different owners"
steps.append(("deployments", time.monotonic()))
actors.register(Ledger)
for number in range(6):  # the first call on each node starts a process, whatever happens to the cluster
    ledger(number).read()
steps.append(("actors", time.monotonic()))
for kind, do in KINDS.items():
    acknowledged[kind][0] = do(0)
    steps.append((kind, time.monotonic()))
faulthandler.cancel_dump_traceback_later()
threads = [threading.Thread(target=work, args=(kind,)) for kind in KINDS]
for thread in threads:
    thread.start()
took = (f"{step} {end - begin:.1f} s" for (_, begin), (step, end) in zip(steps, steps[1:]))
print("working, after", ", ".join(took), flush=True)
for thread in threads:
    thread.join()
print(
    ", ".join(f"{kind}: {len(acknowledged[kind])}, the slowest {slowest[kind]:.2f} s" for kind in KINDS),
    f"{len(failed)} failed; queues of {len(doubles)} owners",
    *failed[:5],
    sep="\n",
)
assert not wrong, wrong
assert mood != "calm" or not failed
audit()
