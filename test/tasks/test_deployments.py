"""Tasks and actors that a script deploys: the check of their code, their options, and the commands for them."""

import dataclasses
import datetime
import importlib
import inspect
import json
import os
import sys
from datetime import timedelta

import pytest
import yr
from node import TIMEOUT
from yr import actors, tasks
from yr._workloads.tasks.data import client

pytestmark = pytest.mark.usefixtures("node")


class Unloadable:
    def __reduce__(self):
        return importlib.import_module, ("not_installed",)


def test_only_a_deployment_that_loads_replaces_a_task():
    broken = Unloadable()
    yr.task(name="report")(lambda: "deployed").deploy()
    with pytest.raises(RuntimeError, match="No module named 'not_installed'"):
        yr.task(name="report")(lambda: broken).deploy()
    assert yr.task(name="report")(lambda: "edited").start().result(TIMEOUT) == "edited"
    assert tasks.find("report").start().result(timedelta(seconds=TIMEOUT)) == "deployed"


def test_tasks_and_actors_get_variables_and_a_lasting_directory(node):
    @actors.options(env={"MODE": "live"}, memory="1GiB")
    class Clerk(actors.Actor):
        deactivate_after = timedelta(minutes=1)

        def look(self):
            return [os.environ["MODE"], os.getcwd()]

    actors.register(Clerk)
    Clerk.broken = Unloadable()
    with pytest.raises(actors.ActorError, match="not_installed"):
        actors.register(Clerk)
    look = yr.task(name="look", env={"MODE": "live"}, timeout=timedelta(hours=1))(Clerk.look)
    expected = ["live", str(node.prefix / "data/apps/default/_work")]
    assert Clerk.named("a").look() == look.start(None).result(TIMEOUT) == expected


def test_a_task_is_deployed_before_a_node_has_room_for_it():
    yr.task(name="train", gpu=1, memory="1TiB")(lambda: 1).deploy()
    run = tasks.find("train").start()
    assert run.status().state == "waiting"
    run.cancel()


def test_commands_start_tasks_and_manage_schedules(node):
    @dataclasses.dataclass
    class Bill:
        given: list
        day: datetime.date

    def bill(order, currency="USD"):
        return Bill([order, currency], datetime.date(2030, 1, 2))

    with pytest.raises(TypeError, match=r"missing a required argument: 'order'.*cron_args"):
        yr.task(cron="@every 999h")(bill).deploy()
    with pytest.raises(yr.YRError, match="less than a second"):
        yr.task(cron="@every 0s", name="restless")(lambda: 1).deploy()
    yr.task(cron="@every 999h", cron_args=[(1, 2)], cron_kwargs={"currency": "CHF"})(bill).deploy()
    printed = node.yr("tasks", "start", "bill", "7", "currency=EUR", "--wait")
    assert json.loads(printed) == {"given": [7, "EUR"], "day": "2030-01-02"}
    assert "TypeError" in node.yr("tasks", "start", "default/bill", "--wait", status=1)
    assert "not valid JSON" in node.yr("tasks", "start", "bill", "{a: 1}", status=1)
    assert "no such function" in node.yr("tasks", "start", "bil", status=1)

    node.yr("schedules", "pause", "bill")
    listed = node.yr("schedules", "list")
    assert "paused" in listed and "bill((1, 2), currency='CHF')" in listed
    assert tasks.Run(node.yr("schedules", "run", "bill").split()[-1]).result(TIMEOUT).given == [(1, 2), "CHF"]
    assert "runs next at" in node.yr("schedules", "resume", "default/bill")
    node.yr("schedules", "delete", "bill")
    assert "no such schedule" in node.yr("schedules", "run", "bill", status=1)


def test_a_service_passes_its_variables_to_its_tasks(node, tmp_path):
    (tmp_path / "front.py").write_text(
        "import os, yr\n"
        "@yr.task\n"
        "def mode(): return os.environ.get('MODE')\n"
        "def handler(event, context): return [mode.start().result()]\n"
    )
    assert "is a task" in node.yr("deploy", f"{tmp_path}/front.py:mode", status=1)
    node.yr("deploy", f"{tmp_path}/front.py:handler", "-e", "MODE=live")
    assert json.loads(node.yr("invoke", "front", "{}")) == ["live"]
    node.yr("undeploy", "front")


def test_settings_that_miss_a_variable_stop_a_strict_task(monkeypatch):
    monkeypatch.setenv("SHOP_DATABASE", "production")

    @yr.task(strict=True)
    def connect():
        from pydantic_settings import BaseSettings

        class Settings(BaseSettings, env_prefix="shop_"):
            database: str = "development"

        return Settings().database

    with pytest.raises(tasks.Failed, match=r"MissingVariable.*SHOP_DATABASE"):
        connect.start().result(TIMEOUT)


def test_a_task_in_a_notebook_follows_a_redefined_step(monkeypatch):
    monkeypatch.setattr(sys, "ps1", ">>> ", raising=False)
    cells = {"yr": yr, "__name__": "__main__"}
    exec("@yr.task\ndef total(): return price()", cells)
    for price in (1, 2):
        exec(f"@yr.step\ndef price(): return {price}", cells)
        assert cells["total"].start().result(TIMEOUT) == price


def test_a_task_keeps_its_description_and_rejects_bad_options():
    @yr.task
    def ship(order: int):
        """Ship an order."""

    assert (ship.__name__, ship.__doc__, str(inspect.signature(ship))) == ("ship", "Ship an order.", "(order: int)")
    with pytest.raises(TypeError, match="give a text"):
        ship.options(key=7)
    for name, value in {"env": {"A": 1}, "memory": "much", "cpu": "2", "gpu": -1, "cron_args": [1]}.items():
        with pytest.raises((TypeError, ValueError), match=name):
            yr.task(**{name: value})


def test_a_node_without_the_check_still_takes_a_deployment(monkeypatch):
    exchange = client._exchange

    def without_route(where, method, path, *rest):
        return exchange(where, method, path.replace("/check", "/unknown"), *rest)

    monkeypatch.setattr(client, "_exchange", without_route)
    yr.task(name="unchecked")(lambda: 1).deploy()
    assert tasks.find("unchecked").start().result(TIMEOUT) == 1
