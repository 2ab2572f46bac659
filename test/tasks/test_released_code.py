"""What the tasks, schedules and actors of an application see, across its releases."""

import json
import sys

import pytest
from node import TIMEOUT, until
from yr import actors, tasks

PROJECT = """
[project]
name = "store"
version = "1"
[tool.yr]
modules = ["store.orders"]
env = { MODE = "live" }
secrets = ["WORD"]
cpu = 300
[tool.yr.services.web]
entry = "store.orders:handler"
"""

ORDERS = """
import enum, os, pathlib, subprocess, sys, threading
import yr
from yr import actors

RELEASE = pathlib.Path(__file__).with_name("release.txt").read_text()
SEEN = [RELEASE, os.environ.get("MODE"), os.environ.get("WORD")]
lock = threading.Lock()  # cannot be pickled

class Size(enum.Enum):
    BIG = 1

class Till(actors.Actor):
    def look(self):
        with lock:
            return SEEN

    @actors.topic("sales")
    def add(self, n):
        self.state["sum"] = self.state.get("sum", 0) + n
        return self.state["sum"]

    def sell(self):
        actors.tell(announce)

@yr.instance
class Model:
    def look(self):
        with lock:
            return SEEN

@yr.invoke
def function():
    with lock:
        model = Model.invoke()
        try:
            return yr.get(model.look.invoke())
        finally:
            model.terminate()

@yr.step
def step():
    subprocess.run([sys.executable, "-c", "import store"], check=True)
    with open("ledger", "a") as ledger:
        ledger.write(pathlib.Path("stamp.txt").read_text())
    return yr.get(function.invoke())

@yr.task(cron="@every 999h", cron_args=[Size.BIG], project="ignored")
def look(size):
    with lock:
        return size is Size.BIG and SEEN

@yr.task(strict=True)
def order(child):
    return [step(), actors.ref("Till", "a").look(), *yr.tasks.join([child.start(Size.BIG)])]

@yr.task
def slow():
    yr.tasks.wait_for("go")
    return yr.tasks.join([look.start(Size.BIG)])[0][0]

@yr.task
def announce():
    actors.publish("sales", 5)

def handler(event, context):
    return [SEEN, Till.named("a").look(), *order.start(look).result(), pathlib.Path("ledger").read_text()]
"""


@pytest.fixture
def deploy(node, tmp_path):
    package = tmp_path / "src/store"
    package.mkdir(parents=True)
    (package / "__init__.py").touch()

    def deploy(name, release, code=ORDERS, more="", status=0):
        (tmp_path / "pyproject.toml").write_text(PROJECT + more)
        (package / "orders.py").write_text(code)
        for file in package / "release.txt", tmp_path / "stamp.txt":
            file.write_text(release)
        return node.yr("deploy", tmp_path, "--name", name, "-e", "WORD=sesame", status=status)

    return deploy


def scheduled(node, name):
    return tasks.Run(node.yr("schedules", "run", name).split()[-1]).result(TIMEOUT)


def test_all_parts_switch_together_and_a_started_task_keeps_its_release(node, deploy, tmp_path):
    def served():
        return json.loads(node.yr("invoke", "store/web", "{}"))

    deploy("store", "1")
    assert served() == [*5 * [["1", "live", "sesame"]], "1"]
    slow = tasks.find("slow", "store").start()
    deploy("store", "2", ORDERS.replace("def slow", "def renamed"))
    slow.send("go")
    assert slow.result(TIMEOUT) == "1"
    with pytest.raises(tasks.NotFound):
        tasks.find("slow", "store")
    assert "ZeroDivisionError" in deploy("store", "3", "open('ledger', 'w')\n1 / 0", status=1)
    assert served() == [*5 * [["2", "live", "sesame"]], "12"]
    assert scheduled(node, "store/look")[0] == "2"

    node.yr("apps", "rollback", "store")
    (tmp_path / "src/store/orders.py").write_text(ORDERS)
    script = (
        f"import sys; sys.path.append('{tmp_path}/src'); from store.orders import *; yr.init(); actors.register(Till);"
        "print(look.start(Size.BIG).result()[0], Till.named('a').look()[0])"
    )
    settings = "YR_APPLICATION=store", f"YR_MASTER_INFO_PATH={node.prefix}/yr_current_master_info"
    assert node.run("env", *settings, sys.executable, "-c", script) == "1 1\n"
    assert scheduled(node, "store/look")[0] == "1"
    assert "belongs to an application" in node.yr("tasks", "undeploy", "store", status=1)
    node.yr("apps", "remove", "store", "--yes")


def test_an_application_has_its_own_actors_until_it_is_removed(node, deploy):
    live, staging = actors.ref("live.Till", "a"), actors.ref("staging.Till", "a")
    deploy("live", "1")
    deploy("staging", "1", more='[tool.yr.schedules.sale]\ntask = "store.orders:announce"\ncron = "@every 999h"')
    assert (live.add(1), staging.add(2)) == (1, 2)
    staging.sell()
    scheduled(node, "sale")
    until(lambda: staging.add(0) == 12)
    assert "--project" in node.yr("schedules", "pause", "look", status=1)
    waiting = tasks.find("slow", "staging").start()

    deploy("staging", "2", "def handler(event, context): ...")
    assert "staging" not in node.yr("actors", "types") + node.yr("schedules", "list")
    node.yr("apps", "remove", "staging", "--yes")
    with pytest.raises(tasks.NotFound):
        waiting.status()
    deploy("staging", "3")
    assert (live.add(0), staging.add(0)) == (1, 0)
