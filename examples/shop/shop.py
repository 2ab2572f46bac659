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


@yr.task(retries=5, strict=True)
def order(customer: str, item: str, pieces: int) -> str:
    """Each call of an actor is a step: whatever dies in between, it changes the actor once."""
    stock, account, cents = Stock.named(item), Account.named(customer), pieces * PRICE
    if not stock.take(pieces):
        return "sold out"
    if not account.take(cents):
        stock.add(pieces)
        return "not paid"
    try:
        approved = yr.tasks.wait_for("approval", timeout=APPROVAL_WITHIN)  # no process waits meanwhile
    except yr.tasks.NoEvent:
        approved = False
    if not approved:
        account.add(cents)
        stock.add(pieces)
        return "refunded"
    Account.named("shop").add(cents)
    Courier.named("post").ship(item, pieces)
    return "shipped"


def deploy() -> None:
    """Give the cluster this code. Orders that wait keep theirs."""
    actors.register(Stock, Account, Courier)
    order.deploy()
