"""examples/shop under orders, kills and new prices. With YR_LONG=1 there are 10 000 orders."""

import collections
import contextlib
import http.client
import json
import os
import random
import re
import shutil
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from node import ROOT, TIMEOUT, until
from yr import actors, tasks

ORDERS = 10_000 if os.environ.get("YR_LONG") else 160
CUSTOMERS, ITEMS = [f"c{n}" for n in range(20)], ["tea", "rice", "salt"]
CENTS, PIECES = 18 * ORDERS, ORDERS * 11 // 20  # of each: some orders find none


def deploy(node, folder, price):
    shutil.copytree(ROOT / "examples" / "shop", folder)
    code = folder / "shop.py"
    code.write_text(code.read_text().replace("PRICE = 250", f"PRICE = {price}"))
    node.yr("deploy", folder)


def ask(node, method, path):
    """Ask until there is an answer, as a visitor's browser would."""

    def once():
        with contextlib.suppress(OSError, http.client.HTTPException):
            status, text = node.ask(method, "/apps/shop/front" + path)
            return status == 200 and [json.loads(text)]
        return None

    return until(once)[0]


def kill(node, chance):
    if chance.random() < 0.3:
        pids = [one["pid"] for one in node.session()["components"].values()]
    else:
        pids = [one.get("pid") for one in json.loads(node.yr("list", "instances", "-o", "json"))]
    with contextlib.suppress(ProcessLookupError, IndexError):
        os.kill(chance.choice(list(filter(None, pids))), signal.SIGKILL)
    until(lambda: tasks.find("order", project="shop"))


@pytest.mark.timeout(3600)
@pytest.mark.long
def test_money_and_stock_add_up(node, tmp_path):
    deploy(node, tmp_path / "0", 250)
    for name in CUSTOMERS:
        actors.ref("shop.Account", name).add(CENTS)
    for name in ITEMS:
        actors.ref("shop.Stock", name).add(PIECES)

    def visit(number):
        chance = random.Random(number)
        customer, item, pieces = chance.choice(CUSTOMERS), chance.choice(ITEMS), chance.randint(1, 3)
        run = ask(node, "PUT", f"/orders/{number}?customer={customer}&item={item}&pieces={pieces}")
        approved = chance.random() < 0.9
        until(lambda: (status := tasks.Run(run).status()).state == "succeeded" or "sleeps" in status.reason)
        with contextlib.suppress(tasks.TaskError):  # it has ended without
            tasks.Run(run).send("approval", approved)
        return run, item, pieces, approved

    chance, faults = random.Random(1), 0
    with ThreadPoolExecutor(8) as visitors, contextlib.ExitStack() as after_a_failure:
        after_a_failure.callback(visitors.shutdown, cancel_futures=True)
        visits = [visitors.submit(visit, number) for number in range(ORDERS)]
        for faults, passed in enumerate(visits[:: 100 if ORDERS > 1000 else 30], 1):
            passed.result()
            kill(node, chance)
            if faults % 4 == 2:
                deploy(node, tmp_path / str(faults), 250 + faults)
        orders = [one.result() for one in visits]

    workers = len(list((node.prefix / "latest" / "logs").glob("runtime-*.out")))
    assert workers < 40 + ORDERS // 3, "the node is full, and its workloads must not keep taking each other's room"
    ends = tasks.results([tasks.Run(run) for run, *_ in orders], TIMEOUT)
    shipped = collections.Counter()
    for (_, item, pieces, approved), end in zip(orders, ends):
        assert end != ("refunded" if approved else "shipped")
        shipped[item] += pieces * (end == "shipped")
    assert {"shipped", "refunded", "not paid"} <= set(ends)
    assert len(list(tasks.search(name="order", project="shop"))) == ORDERS
    assert actors.ref("shop.Courier", "post").shipped() == shipped
    assert {name: PIECES - actors.ref("shop.Stock", name).left() for name in ITEMS} == shipped
    taken = actors.ref("shop.Account", "shop").left()
    assert taken + sum(actors.ref("shop.Account", name).left() for name in CUSTOMERS) == CENTS * len(CUSTOMERS)
    assert 250 * sum(shipped.values()) < taken <= (250 + faults) * sum(shipped.values()), "new prices took effect"


def test_one_command_releases_it(node):
    example = ROOT / "examples" / "shop"
    url = re.search(r"http://\S+", node.yr("deploy", example, "--name", "tour"))[0]
    said = node.run("env", "YR_APPLICATION=tour", sys.executable, example / "main.py", url)
    assert said.startswith("3 of tea: shipped\n1 of tea: refunded\n2 of tea: not paid\n20 of tea: sold out\n")

    account, stock = actors.ref("tour.Account", "grace"), actors.ref("tour.Stock", "rice")
    account.add(600)
    stock.add(5)
    run = tasks.find("order", project="tour").start("grace", "rice", 2)
    until(lambda: "sleeps" in run.status().reason)
    assert (account.left(), stock.left()) == (100, 3)
    run.cancel()
    with pytest.raises(tasks.Cancelled):
        run.result(TIMEOUT)
    assert (account.left(), stock.left(), run.status().warnings) == (600, 5, ())
