"""The application that journals.py releases. Its variable RELEASE says which release this is.

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import asyncio
import os
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yr
from yr import actors

RELEASE = int(os.environ.get("RELEASE", "1"))
WHEN = os.environ.get("SHOP_WHEN", "then")
HERE = Path(__file__).parent
checks: list[str] = []


@dataclass
class Guest:
    name: str
    if RELEASE == 1:
        pets: int = 0


@dataclass
class Bill:
    if RELEASE == 1:
        guilders: int = 0
    else:
        cents: int = 0


def desk(event: dict[str, str], context: Any) -> list[Any]:
    if "check" in event:
        checks.append(event["check"])
    assert (HERE / "book").samefile(Path(os.environ["YR_APP_DATA"], "book"))
    return [checks[0], (HERE / "built").read_text().strip(), (HERE / "book/releases").read_text().splitlines()]


def refund(receipt: Any, item: str) -> None:
    print("refunded", item, receipt if isinstance(receipt, str) else "without a receipt", WHEN)


@yr.step(undo=refund)
def charge(item: str) -> str:
    return f"charged {WHEN}"


@yr.step(retries=1)
def book() -> list[str]:
    room = charge("room")
    if not (tried := HERE / "book" / yr.tasks.step_key()).exists():
        tried.touch()
        raise ConnectionError("the first try fails")
    yr.tasks.wait_for("dinner")
    return [room, charge("dinner")]


@yr.task(nested_steps=True)
def stay() -> list[str]:
    return book()


@yr.step(undo=refund, undo_interrupted=True)
async def hold(item: str) -> None:
    await asyncio.sleep(3600)


@yr.step(undo=refund, undo_interrupted=False)
async def promise(item: str) -> None:
    await asyncio.sleep(3600)


@yr.task
async def reserve() -> None:
    await asyncio.gather(*(asyncio.wait_for(step, 2) for step in (hold("bed"), promise("cot"))), return_exceptions=True)
    await yr.tasks.wait_for("go")


@yr.step
def pay(second: int) -> str:
    if WHEN == "then":
        raise ConnectionError(f"the bank has not answered {yr.tasks.step_key()}")
    return yr.tasks.step_key()


@yr.task(retries=0)
def settle() -> str:
    return pay(yr.step(lambda: int(time.time()))())  # that second was the present in the first attempt only


@yr.step
def register(guest: Guest) -> tuple[Guest, str]:
    return Guest(guest.name, pets=2), WHEN


@yr.task
def visit(name: str) -> list[Any]:
    guest, registered = register(Guest(name))
    yr.tasks.wait_for("go")
    return [RELEASE, registered, hasattr(guest, "pets"), guest]


@yr.task
def owe() -> None:
    yr.step(lambda: Bill(3))()
    yr.tasks.wait_for("go")


@yr.task(upgrade_on_restart=True)
def watch(before: Any = None) -> list[Any]:
    if not before:
        yr.tasks.wait_for("go")
        yr.tasks.restart([RELEASE, os.environ["DOOR"]])
    return [*before, RELEASE]


@yr.task
def serve(table: int) -> None:
    order = yr.tasks.receive("order")
    order.reply(f"{order.value} for table {table} {WHEN}")
    yr.tasks.wait_for("go")


class Lobby(actors.Actor[dict]):
    def greet(self, guest: Guest) -> None:
        self.state.setdefault("greeted", []).append(f"{guest.name} {WHEN}")

    def greeted(self) -> list[str]:
        return self.state["greeted"]


class Tab(actors.Actor[Bill]):
    message_attempts = 1

    if RELEASE == 2:

        @classmethod
        def migrate(cls, stored: dict[str, int]) -> Bill:
            return Bill(100 * stored["guilders"])

    def open(self, amount: int) -> None:
        self.state = Bill(amount)

    def read(self) -> dict[str, int]:
        return vars(self.state)

    def expect(self, name: str) -> None:
        actors.tell_stored(Tab.named("late").arrive, Guest(name))

    def arrive(self, guest: Guest) -> None:
        if WHEN == "then":  # what keeps the request's key the same must outlive its usual 7 days
            from yr.actors import _request_keys

            _request_keys._TTL = 0
        Lobby.named("front").greet(Guest(guest.name))
        assert WHEN == "now"
        self.open(1)
