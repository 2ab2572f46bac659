"""yr.testing runs tasks in this process, without a cluster, and skips the time that they wait."""

import yr.testing
from orders import charge, ship


def test_a_crash_does_not_charge_twice() -> None:
    """The task is replayed after the crash, and the step returns its recorded result."""
    charged = []

    def fake_charge(order: int) -> str:
        charged.append(order)
        return "a test receipt"

    with yr.testing.Simulator() as sim:
        sim.replace(charge, fake_charge)
        sim.crash_after(charge)
        run = ship.start(7)
        run.send("approval", "Ada")
        assert run.result() == "order 7 shipped with a test receipt, approved by Ada"
    assert charged == [7]


def test_an_order_without_approval_is_not_shipped() -> None:
    """The three days pass at once."""
    with yr.testing.Simulator():
        assert ship.start(7).result() == "order 7 was not approved"
