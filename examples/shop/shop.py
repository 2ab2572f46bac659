"""A shop: stock and accounts are actors, and an order is a task that pays, waits for an approval and ships."""

from dataclasses import dataclass, field

import yr
from yr import actors

PRICE = 250  # cents
APPROVAL_WITHIN = 3 * 86400  # seconds


@dataclass
class Count:
    left: int = 0


class Counter(actors.Actor[Count]):
    def add(self, amount: int) -> int:
        self.state.left += amount
        return self.state.left

    def take(self, amount: int) -> bool:
        if amount > self.state.left:
            return False
        self.state.left -= amount
        return True

    def left(self) -> int:
        return self.state.left


class Stock(Counter):
    """Pieces of one item."""


class Account(Counter):
    """Cents of one customer, or of the shop."""


@dataclass
class Parcels:
    pieces: dict[str, int] = field(default_factory=dict)  # by item


class Courier(actors.Actor[Parcels]):
    def ship(self, item: str, pieces: int) -> None:
        self.state.pieces[item] = self.state.pieces.get(item, 0) + pieces

    def shipped(self) -> dict[str, int]:
        return self.state.pieces


def put_back(taken, counter, name: str, amount: int) -> None:
    if taken is yr.tasks.UNKNOWN:  # the step was interrupted; with its key, the call takes effect at most once
        taken = counter.named(name).take.options(key=yr.tasks.undone_step_key())(amount)
    if taken:
        counter.named(name).add(amount)


@yr.step(undo=put_back, undo_interrupted=True)
def take(counter, name: str, amount: int) -> bool:
    return counter.named(name).take.options(key=yr.tasks.step_key())(amount)


def take_back(result, counter, name: str, amount: int) -> None:
    if result is yr.tasks.UNKNOWN:
        counter.named(name).add.options(key=yr.tasks.undone_step_key())(amount)
    counter.named(name).add(-amount)


@yr.step(undo=take_back, undo_interrupted=True)
def give(counter, name: str, amount: int) -> None:
    counter.named(name).add.options(key=yr.tasks.step_key())(amount)


def recall(result, item: str, pieces: int) -> None:
    if result is yr.tasks.UNKNOWN:
        Courier.named("post").ship.options(key=yr.tasks.undone_step_key())(item, pieces)
    Courier.named("post").ship(item, -pieces)


@yr.step(undo=recall, undo_interrupted=True)
def ship(item: str, pieces: int) -> None:
    Courier.named("post").ship.options(key=yr.tasks.step_key())(item, pieces)


@yr.task(retries=5)
def order(customer: str, item: str, pieces: int) -> str:
    """Each step changes its actor once, whatever crashes. If the order is cancelled or fails, its steps are undone."""
    cents = pieces * PRICE
    if not take(Stock, item, pieces):
        return "sold out"
    if not take(Account, customer, cents):
        give(Stock, item, pieces)
        return "not paid"
    try:
        approved = yr.tasks.wait_for("approval", timeout=APPROVAL_WITHIN)  # no process waits meanwhile
    except yr.tasks.NoEvent:
        approved = False
    if not approved:
        give(Account, customer, cents)
        give(Stock, item, pieces)
        return "refunded"
    give(Account, "shop", cents)
    ship(item, pieces)
    return "shipped"
