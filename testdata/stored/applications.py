"""Stores an application with secrets and a machine of a pool, as 0.3.0 has added them, and reads them back.

python applications.py write|read|resume

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import yr
from yr import actors

from workloads import TEN_YEARS, cli, folder, until

PROJECT = """
[tool.yr]
name = "bakery"
modules = ["bakery"]
secrets = ["RECIPE"]
env = { TOWN = "Delft" }

[tool.yr.services.counter]
entry = "bakery:counter"

[tool.yr.schedules.nightly]
task = "bakery:bake"
cron = "0 3 * * *"
args = [40]
"""
CODE = """
import os
import yr
from yr import actors

def counter(event=None, context=None):
    return " ".join(["VERSION", os.environ["RECIPE"], os.environ["TOWN"]])

@yr.task
def bake(loaves):
    return loaves

@yr.task
def order():
    when = os.environ.get("SHOP_WHEN", "then")
    yr.tasks.emit("ordered")
    yr.tasks.receive("price").reply(7)
    yr.tasks.wait_for("go")
    yr.tasks.emit("delivered " + when)
    return counter()

class Shelf(actors.Actor[dict]):
    def add(self, loaves):
        self.state["loaves"] = self.state.get("loaves", 0) + loaves
        return [self.state["loaves"], counter()]
"""


def set_secret(value: str) -> None:
    cli("secrets", "set", "--app", "bakery", "--env-file", folder({"env": f"RECIPE={value}"}) + "/env")


def release(version: str) -> None:
    project = folder({"pyproject.toml": PROJECT, "bakery.py": CODE.replace("VERSION", version)})
    cli("deploy", project, "--description", f"the {version} release")


def machines() -> list[list[str]]:
    pools = json.loads(cli("pools", "-o", "json"))["pools"]
    return [[pool["name"], machine["name"], machine["state"]] for pool in pools for machine in pool["machines"]]


def only_run(function: str) -> yr.tasks.Run[Any]:
    (found,) = (task for task in yr.tasks.search(project="bakery") if task.name == function)
    return yr.tasks.Run(found.id)


def write() -> None:
    set_secret("rye")
    release("first")
    cli("tasks", "retain", "bakery", "--for", TEN_YEARS)
    order = yr.tasks.find("order", project="bakery").start()
    assert order.ask("price", key="once") == 7
    until(lambda: order.status().state == "waiting")
    actors.ref("bakery.Shelf", "top").add(5)
    set_secret("spelt")
    release("second")
    set_secret("barley")  # no release has this value yet
    cli("schedules", "pause", "bakery/nightly")
    until(machines)


def read() -> None:
    """Read what every version of Python can. The second argument is the provider's list of machines."""
    history = cli("apps", "history", "bakery")
    assert all(f"the {version} release" in history for version in ("first", "second")), history
    assert "RECIPE" in cli("secrets", "list", "--app", "bakery")
    assert "paused" in cli("schedules", "list")
    until(machines)
    assert machines() == [["ovens", Path(sys.argv[2]).read_text().strip(), "starting"]], machines()


def resume() -> None:
    """Run each part with the code and the secret of its release."""
    assert json.loads(cli("invoke", "bakery/counter")) == "second spelt Delft"
    assert actors.ref("bakery.Shelf", "top").add(1) == [6, "second spelt Delft"]
    order = only_run("order")
    assert order.ask("price", key="once") == 7
    order.send("go")
    assert order.result() == "first rye Delft"
    assert [item.value for item in order.stream()] == ["ordered", "delivered now"]
    cli("schedules", "run", "bakery/nightly")
    assert only_run("bake").result() == 40
    cli("apps", "rollback", "bakery")
    assert json.loads(cli("invoke", "bakery/counter")) == "first barley Delft"


yr.init()
{"write": write, "read": read, "resume": resume}[sys.argv[1]]()
yr.finalize()
