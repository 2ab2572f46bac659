"""Stores services, jobs, tasks and actors with a released version, and reads them back with today's.

python workloads.py write|encrypt|write_file|read|read_prices|read_file|resume...

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Callable

import yr
from yr import actors

TEN_YEARS = "87600h"
LATER = 120  # seconds: what is due then is still stored when the writing ends

HANDLER = """import os
def handler(event, context):
    return "{} " + os.environ["CURRENCY"]
"""
NOTEBOOK = """import os, pathlib
def handler(event, context):
    notes = pathlib.Path(os.environ["YR_APP_DATA"], "notes")
    if event:
        notes.write_text(event["text"])
    return notes.read_text()
"""
PROJECT = """import os
from multinode import Multinode
mn = Multinode()
@mn.function()
def price(cents):
    return f"{cents} {os.environ['CURRENCY']}"
"""


def when() -> str:
    """Say which node runs this: the one that reads has SHOP_WHEN=now."""
    return os.environ.get("SHOP_WHEN", "then")


@yr.step
def charge(order: int) -> str:
    return f"{order} charged {when()}"


@yr.task(project="shop", concurrency=1)
def ship(order: int) -> str:
    receipt = charge(order)
    print(receipt)
    yr.tasks.progress(receipt)
    while order and when() == "then":
        time.sleep(1)
    return f"{receipt}, shipped {when()}"


@yr.task(project="shop", cron=f"@every {LATER}s")
def report() -> str:
    return when()


@dataclass
class Book:
    entries: list[str] = field(default_factory=list)


class Account(actors.Actor[Book]):
    def add(self, entry: str) -> None:
        self.state.entries.append(entry)

    @actors.timer(every=LATER)
    def interest(self) -> None:
        self.add("interest")

    @actors.topic("bonus")
    def bonus(self, entry: str) -> None:
        self.add(entry)


def cli(*words: str) -> str:
    """Run a command of yr against the node."""
    prefix = os.path.dirname(os.environ["YR_MASTER_INFO_PATH"])
    return subprocess.check_output(["yr", "--log-dir-prefix", prefix, *words], text=True).strip()


def folder(files: dict[str, str]) -> str:
    path = tempfile.mkdtemp()
    for name, text in files.items():
        Path(path, name).write_text(text)
    return path


def price(call: str) -> str:
    """Ask the multinode project's function, with the real client."""
    cli("multinode", "login")
    program = f"import multinode; f = multinode.get_deployed_function('prices', 'price'); print({call})"
    return subprocess.check_output([sys.executable, "-c", program], text=True).strip()


def open_account(name: str) -> None:
    account = Account.named(name)
    account.add("first")
    account.add("second")
    actors.after(LATER, account.add, "delayed")


def write() -> None:
    for version in ("v1", "v2", "draft"):
        code = folder({"app.py": HANDLER.format(version)})
        cli("deploy", f"{code}/app.py:handler", "--name", "shop/till", "-e", "CURRENCY=guilders")
        if version != "draft":
            cli("publish", "shop/till", version)
    cli("alias", "shop/till", "live", "v1", "--rule", "user:in:ada", "--then", "v2")

    stock = folder({"stock": "12 apples "})
    cli("job", "submit", "--id", "count", "--working-dir", stock, "-e", "TOWN=Leiden", "cat stock; echo $TOWN")

    cli("multinode", "login")
    project = folder({"main.py": PROJECT, ".env": "CURRENCY=ducats\n"})
    client = Path(sys.executable).with_name("multinode")
    subprocess.check_call(["yr", "multinode", "--", client, "deploy", project, "--project-name=prices"])
    price("f.call_remote(3)")

    ship.options(key="done").start(0).result()
    next(ship.options(key="half").start(1).progress())
    ship.options(key="waiting").start(2)
    ship.options(key="delayed", delay=LATER).start(3)
    report.deploy()
    for name in ("shop", "prices"):
        cli("tasks", "retain", name, "--for", TEN_YEARS)

    actors.register(Account)
    open_account("plain")


def write_file() -> None:
    """Let a service write to its own folder, which is in no backup."""
    cli("deploy", folder({"app.py": NOTEBOOK}) + "/app.py:handler", "--name", "shop/notebook")
    cli("invoke", "shop/notebook", '{"text": "order more pears"}')


def read_file() -> None:
    assert cli("invoke", "shop/notebook") == '"order more pears"'


def run(key: str) -> yr.tasks.Run[str]:
    (found,) = (task for task in yr.tasks.search(name="ship", project="shop") if task.key == key)
    return yr.tasks.Run(found.id)


def entries(name: str) -> list[list[str]]:
    """Return an account's history, the oldest first."""
    return [revision.state["entries"] for revision in reversed(actors.history(actors.ref("Account", name)))]


def until(holds: Callable[[], object]) -> None:
    while not holds():
        time.sleep(0.02)


def read() -> None:
    """Read what every version of Python can."""
    for name, version in {"": "draft", ":v1": "v1", ":v2": "v2", ":live": "v1"}.items():
        assert cli("invoke", f"shop/till{name}") == f'"{version} guilders"', name
    assert cli("invoke", "shop/till:live", "-H", "X-Invoke-Alias:user=ada") == '"v2 guilders"'

    assert "SUCCEEDED" in cli("job", "status", "count")
    assert cli("job", "logs", "count") == "12 apples Leiden"

    assert run("done").result() == "0 charged then, shipped then"
    assert run("done").logs() == "0 charged then\n"
    for name in ("plain", "encrypted"):
        assert [book for book in entries(name) if book][:2] == [["first"], ["first", "second"]], name


def read_prices() -> None:
    """Read the multinode project, which needs its client."""
    assert price("[f.await_result(id) for id in f.list().invocation_ids], f.call_remote(4)") == "['3 ducats'] 4 ducats"


def resume() -> None:
    """See unfinished work go on. Its code is pickled, and needs the version of Python that wrote it."""
    assert run("half").result() == "1 charged then, shipped now"
    assert run("waiting").result() == "2 charged now, shipped now"
    assert run("delayed").result() == "3 charged now, shipped now"
    assert yr.tasks.find("ship", project="shop").options(key="done").start(0).id == run("done").id
    until(lambda: list(yr.tasks.search(project="shop", name="report", state="succeeded")))

    actors.publish("bonus", "bonus")
    expected = ["bonus", "delayed", "first", "interest", "second"]

    def has_all(name: str) -> bool:
        found = entries(name)[-1]  # the timer may have come round again by now
        return sorted([e for e in found if e != "interest"] + ["interest"] * ("interest" in found)) == expected

    until(lambda: has_all("plain") and has_all("encrypted"))


def encrypt() -> None:
    open_account("encrypted")


if __name__ == "__main__":
    yr.init()
    for what in sys.argv[1:]:
        globals()[what]()
    yr.finalize()
