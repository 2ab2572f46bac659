"""Orders keep the ledger of test_rules.py while their application is released, rolled back and moved."""

import inspect
import json
import os
import random
import sys

import pytest
import yr
import yr.testing
from node import TIMEOUT, until
from test_rules import Ledger, asleep, ended
from yr import actors, tasks

PROJECT = '[tool.yr]\nname = "{}"\nmodules = ["shop"]\nsecrets = ["KEY"]\nedition = "0.6"\ncpu = 300\n'
SHOP = """
import asyncio, dataclasses, enum, os, pydantic, yr
from pathlib import Path
from yr import actors, tasks

{ledger}
{head}
    name: str = ""
    count: int = 0
    {fields}

class Clerk(actors.Actor):
    def sell(self, cart: Cart) -> Cart:
        return Till.named(cart.name.partition("-")[0]).add(cart)

class Till(actors.Actor[Cart]):
    def add(self, cart: Cart) -> Cart:
        self.state.count += cart.count
        return self.state

def log_in(ledger):
    assert os.environ["KEY"] == ledger.names("key")[-1], "the key is revoked"

def refund(result, ledger, cart, *_):
    log_in(ledger)
    ledger.write("refund", cart.name, tasks.undone_step_key(), tasks.step_key())

@yr.step(undo=refund, undo_interrupted=True)
def charge(ledger, cart, earlier, fault):
    log_in(ledger)
    ledger.write("charge", cart.name, tasks.step_key())
    total = Clerk.named("a").sell(cart)
    if fault and ledger.is_first("fault", cart.name):
        tasks.Run(tasks.current().id).pause()  # so that the next release comes before the next try
        if fault == "crashes":
            os._exit(1)
        raise ConnectionError("the answer is lost")
    return total

@yr.task(retries=20, crashes=20, backoff=0.001, max_backoff=0.002)
def order(folder, name, faults):
    ledger, earlier = Ledger(Path(folder)), []
    for at, fault in enumerate(faults):
        cart = Cart(name=f"{{name}}-{{at}}", count=1)
        earlier.append(charge(ledger, cart, earlier, fault))
        earlier.append(Till.named(name).add(cart))
        tasks.wait_for(f"go {{at}}")
    if not tasks.wait_for("approval"):
        raise tasks.Fatal("rejected")
    return earlier[-1].count

@yr.task(upgrade_on_restart=True)
def inbox(seen):
    seen = [*seen, os.environ["YR_RELEASE"]]
    return tasks.restart(seen) if tasks.wait_for("more") else seen

@yr.task(retries=0, concurrency=1, worker_concurrency=4)
async def spin(folder):
    Path(folder, "busy").mkdir()
    await asyncio.sleep(0.01)
    Path(folder, "busy").rmdir()
    if os.environ["YR_RELEASE"] == "1":
        tasks.restart(folder)

@yr.task
def hold(cart=None):
    tasks.wait_for("go")

@yr.task
def read_key():
    tasks.wait_for("go")
    return os.environ["KEY"]

@yr.task
def start_holders():
    delayed, with_event = hold.options(delay=86400).start(Cart()), hold.start()
    with_event.send("unread", Cart())
    return [delayed.id, with_event.id, hold.start().id]
"""
HEADS = [
    "from pydantic import Field as field\nclass Cart(pydantic.BaseModel):",
    "from dataclasses import field\n@dataclasses.dataclass\nclass Cart:",
]
FIELDS = ["coupon: str = 'none'", "tags: list[str] = field(default_factory=list)", "tier: Tier = Tier.BASIC"]
ROUNDS = 3


class Shop:
    def __init__(self, node, folder, name, head):
        self.node, self.name, self.head, self.ledger, self.code = node, name, head, Ledger(folder), folder / "code"
        (folder / "ledger").touch()
        self.code.mkdir()
        (self.code / "pyproject.toml").write_text(PROJECT.format(name))
        self.rotate_key()

    def rotate_key(self):
        key = f"key{len(self.ledger.names('key'))}"
        self.node.yr("secrets", "set", f"KEY={key}", "--app", self.name)
        self.ledger.write("key", key)

    def deploy(self, fields, *options, source=SHOP, status=0):
        head = ("Tier = enum.Enum('Tier', 'BASIC GOLD')\n" if FIELDS[2] in fields else "") + self.head
        text = source.format(ledger=inspect.getsource(Ledger), head=head, fields="; ".join(sorted(fields)))
        (self.code / "shop.py").write_text(text)
        return self.node.yr("deploy", self.code, *options, env={"YR_EDITION": ""}, status=status)

    def apps(self, verb, *options, status=0):
        return self.node.yr("apps", verb, self.name, *options, status=status)

    def start(self, function, *args):
        return tasks.find(function, self.name).start(*args)


def rests(run, event):
    """Return whether a task waits for an event, or has paused itself in a step that then failed."""
    status = run.status()
    assert status.state != "failed", status
    return status.state == "waiting" and (status.paused or f'"{event}"' in status.reason)


@pytest.mark.parametrize("seed", range(4 if os.environ.get("YR_LONG") else 1))
def test_each_charge_has_happened_once_or_was_undone_once(node, tmp_path, seed):
    chance, shop = random.Random(seed), Shop(node, tmp_path, f"ledger{seed}", HEADS[seed % 2])
    history, runs = [set(chance.sample(FIELDS, 1))], {}
    shop.deploy(history[0])
    for name in "abcd":
        runs[name] = shop.start(
            "order", str(tmp_path), name, chance.choices(["", "raises", "crashes"], [3, 3, 1], k=ROUNDS)
        )
    rollback_at = chance.randrange(1, ROUNDS)
    for at in range(ROUNDS):
        event = f"go {at}"
        until(lambda event=event: all(rests(run, event) for run in runs.values()))
        shop.rotate_key()
        history.append(history[-2] if at == rollback_at else history[-1] ^ {chance.choice(FIELDS)})
        said = shop.apps("rollback") if at == rollback_at else shop.deploy(history[-1])
        assert sum(int(line.split()[0]) for line in said.splitlines() if " of order on release " in line) == len(runs)
        if chance.random() < 0.5:
            assert shop.apps("move").count("has moved") == len(runs)
        else:
            chance.choice(list(runs.values())).move()
        for run in runs.values():
            run.resume()
            run.send(event)
    approved = chance.sample(list(runs), 2)
    for name, run in runs.items():
        run.send("approval", name in approved)
    for name, run in runs.items():
        assert (ended(run), run.status().warnings) == ("succeeded" if name in approved else "failed", ()), run.status()
        assert actors.ref(f"{shop.name}.Till", name).get_state()["count"] == 2 * ROUNDS
    assert sorted(shop.ledger.names("charge")) == [f"{name}-{at}" for name in runs for at in range(ROUNDS)]
    assert shop.ledger.standing() == sorted(f"{name}-{at}" for name in approved for at in range(ROUNDS))


def test_other_changes_are_named_and_each_task_that_stays_has_its_reason(node, tmp_path):
    shop = Shop(node, tmp_path, "changes", HEADS[1])
    shop.deploy(["size: int = 0"])
    delayed, with_event, free = shop.start("start_holders").result(TIMEOUT)
    dropped, inbox = shop.start("order", str(tmp_path), "a", []), shop.start("inbox", [])
    for run in tasks.Run(with_event), tasks.Run(free), dropped, inbox:
        asleep(run)

    change, source = "field size was int, and is str", SHOP.replace("def order", "def purchase")
    assert f"class shop:Cart: {change}" in shop.deploy(["size: str = ''"], status=1)
    assert "3 of hold on release 1" in shop.deploy(["size: str = ''"], "--strict-classes=false", source=source)
    for more in True, False:
        inbox.send("more", more)
    assert inbox.result(TIMEOUT) == ["1", "2"]

    said = dict(line.split(" ", 1) for line in shop.apps("move", status=1).splitlines())
    assert "has moved" in said[free]
    assert "has no such task" in said[dropped.id]
    assert all("class Cart" in said[id] and change in said[id] for id in (delayed, with_event))
    assert all("2 of hold on release 1" in shop.apps(verb) for verb in ("show", "history"))
    assert "field size was str, and is int" in json.loads(shop.apps("rollback", "-o", "json"))["warnings"][0]
    moved = node.yr("tasks", "move", "--version", dropped.status().version, "--name", "order")
    assert [line.split()[:3] for line in moved.splitlines()] == [[dropped.id, "has", "moved"]]


def test_earlier_tasks_get_changed_secrets_only_with_the_option(node, tmp_path):
    shop = Shop(node, tmp_path, "keys", HEADS[1])
    settings = shop.code / "pyproject.toml"
    without_edition = PROJECT.format(shop.name).replace('edition = "0.6"', "")
    settings.write_text(without_edition)
    shop.deploy([])
    runs = [shop.start("read_key") for _ in range(3)]
    for run in runs:
        asleep(run)

    def key_of_next_run():
        runs[-1].send("go")
        return runs.pop().result(TIMEOUT)

    shop.rotate_key()
    (warning,) = json.loads(shop.deploy([], "-o", "json"))["warnings"]
    assert "own release's value of KEY" in warning and "rule current-secrets" in warning
    assert key_of_next_run() == "key0"

    settings.write_text(without_edition + "current_secrets = true")
    assert json.loads(shop.deploy([], "-o", "json"))["warnings"] == []
    assert key_of_next_run() == "key1"

    shop.rotate_key()
    shop.apps("rollback")
    assert key_of_next_run() == "key2"


@pytest.mark.long
def test_shared_workers_of_two_releases_take_turns(node, tmp_path):
    shop = Shop(node, tmp_path, "turns", HEADS[1])
    shop.deploy([])
    endless = shop.start("spin", str(tmp_path))
    shop.deploy([])
    assert [ended(shop.start("spin", str(tmp_path))) for _ in range(5)] == ["succeeded"] * 5
    endless.cancel()
    assert ended(endless) == "cancelled"


SCRIPT = """
import dataclasses, pydantic, sys, yr
{}
    cents: int = 0
    #tags: list = field(default_factory=list)

@yr.task
def pack(given):
    built = yr.step(lambda cart: cart)(Cart(cents=2))
    yr.tasks.wait_for("go")
    return given.tags, built.tags

yr.init()
print(pack.start(Cart(cents=1)).id)
"""


@pytest.mark.long
@pytest.mark.parametrize("head", HEADS, ids=["model", "dataclass"])
def test_the_class_of_a_script_gains_a_field(node, tmp_path, head):
    def start(source):
        (tmp_path / "packing.py").write_text(source.format(head))
        return asleep(tasks.Run(node.run(sys.executable, tmp_path / "packing.py").strip()))

    run = start(SCRIPT)
    start(SCRIPT.replace("#", ""))
    run.move()
    run.send("go")
    assert run.result(TIMEOUT) == ([], [])


def test_a_step_that_differs_only_in_its_key_says_so():
    prompt = ["Refund it."]
    with yr.testing.Simulator() as simulator:
        run = yr.task(lambda: (yr.step(key=lambda: prompt)(dict)(), tasks.wait_for("go")), name="talk").start()
        simulator.skip()
        prompt[0] = "Please refund it."
        run.send("go")
        with pytest.raises(tasks.Failed, match="with another key, as an agent does whose prompt has changed"):
            run.result()
