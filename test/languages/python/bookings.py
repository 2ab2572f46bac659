"""The tasks and the actor that test_task_clients.py uses from Java and Go."""

from __future__ import annotations

import time
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path

import yr
from yr import actors


@dataclass
class Stay:
    guest: str
    price: Decimal
    until: datetime


@yr.task(project="hotel")
def extend(stay: Stay) -> Stay:
    nights = yr.tasks.wait_for("nights") + yr.tasks.wait_for("nights")
    return Stay(stay.guest, stay.price * nights, stay.until + timedelta(days=nights))


@yr.task(project="hotel", retries=0)
def divide(a: int, b: int) -> int:
    return a // b


@yr.task(project="hotel")
def count(label: str) -> str:
    return label


def release(_: object, folder: str) -> None:
    Path(folder, "releasing").touch()
    while not Path(folder, "canceled twice").exists():
        time.sleep(0.01)


@yr.step(undo=release, undo_interrupted=True)
def reserve(folder: str) -> str:
    return folder


@yr.task(project="hotel")
def hold(folder: str) -> None:
    Path(reserve(folder), "reserved").touch()
    yr.tasks.wait_for("never")


@dataclass
class Total:
    cents: int = 0


class Till(actors.Actor[Total]):
    def add(self, cents: int) -> Total:
        if cents < 0:
            raise ValueError("no refunds")
        self.state.cents += cents
        return self.state
