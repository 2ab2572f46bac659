"""The work behind the web service. It continues after crashes and restarts."""

import os
from dataclasses import dataclass

import yr
from yr import actors

CURRENCY = os.environ.get("CURRENCY", "EUR")


@dataclass
class Total:
    """The stored state of Revenue."""

    amount: int = 0


class Revenue(actors.Actor[Total]):
    """An actor runs one call at a time, and its state is on disk."""

    def add(self, amount: int) -> None:
        """Counts a payment."""
        self.state.amount += amount

    def total(self) -> int:
        """Returns the sum of all payments."""
        return self.state.amount


@yr.step
def charge(amount: int) -> str:
    """Side effects belong in steps. A step that has finished does not run again."""
    return f"charged {amount} {CURRENCY}"


@yr.task(retries=3)
def order(amount: int) -> str:
    """Charges for an order, and counts it once."""
    receipt = charge(amount)
    Revenue.named("all").add(amount)
    return receipt


@yr.task(cron="0 6 * * *")
def report() -> str:
    """Runs every day at 06:00 UTC."""
    return f"revenue: {Revenue.named('all').total()} {CURRENCY}"
