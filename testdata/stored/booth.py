"""The code of the application that market.py releases.

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import contextlib
import enum
import os
import sqlite3
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yr
from yr import actors, edition


def when() -> str:
    return os.environ.get("SHOP_WHEN", "then")


def ledger(event: Any, context: Any) -> list[Any]:
    """Show the lasting folder. An event fills it first."""
    with contextlib.closing(sqlite3.connect("book/sales.db")) as database, database:
        if event:
            database.execute("create table sales as select 'pears' as fruit, 700 as grams")
            Path("book/signs").mkdir(exist_ok=True)
            Path("book/signs/open.txt").write_text("open since " + when())
            Path("book/latest").symlink_to("signs/open.txt")
        rows = database.execute("select * from sales").fetchall()
    return [rows, os.readlink("book/latest"), Path("book/latest").read_text(), edition.current()]


class Ripeness(enum.Enum):
    GREEN = 1
    RIPE = 2


@dataclass
class Crate:
    ripeness: Ripeness


@yr.task
def weigh(load: bytes) -> Crate:
    return Crate(Ripeness(len(set(load))))


@yr.task
def deliver(load: bytes) -> list[Any]:
    """Hold a large argument and a child while sleeping."""
    child = weigh.start(b"ab")
    yr.tasks.join([child])
    yr.tasks.wait_for("go")
    return [len(load), child.result().ripeness.name, edition.current(), when()]


@yr.task
def inspect(task_id: str) -> int:
    """Hold a task that is no child."""
    (result,) = yr.tasks.join([yr.tasks.Run[Any](task_id)])
    yr.tasks.wait_for("go")
    return result[0]


@yr.step
def bill(order: Any) -> str:
    order.note = "billed"
    return f"order {order.pk} billed {when()}"


@yr.task
def sell() -> str:
    """Give a step a row that has changed when the task wakes."""
    import django.conf
    from django.db import models

    if not django.conf.settings.configured:
        django.conf.settings.configure()
        django.setup()

    class Order(models.Model):
        note = models.TextField()

        class Meta:
            app_label = "booth"

    receipt = bill(Order.from_db("default", ["id", "note"], [7, when()]))
    yr.tasks.wait_for("go")
    return receipt


class Purse(actors.Actor[dict]):
    message_attempts = 1

    def add(self) -> None:
        self.state[when()] = self.state.get(when(), 0) + 1

    def read(self) -> list[Any]:
        return [self.state, edition.current()]

    def pay_twice(self) -> None:
        for _ in range(2):
            Purse.named("seller").add()
        if when() == "then":
            raise ConnectionError
        self.add()
