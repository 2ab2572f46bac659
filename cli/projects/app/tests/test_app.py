"""yr.testing runs tasks and actors in this process, without a cluster."""

import yr.testing
from app.orders import charge, order, report
from app.web import app
from fastapi.testclient import TestClient


def test_a_repeated_request_is_one_order() -> None:
    """The order's number is the key of its task."""
    with yr.testing.Simulator(), TestClient(app) as client:
        first, second = (client.put("/orders/7?amount=30").json() for _ in range(2))
        assert first == second
        assert client.get(f"/receipts/{first}").json() == "charged 30 EUR"
        assert report.start().result() == "revenue: 30 EUR"


def test_an_order_is_counted_once_after_a_crash() -> None:
    """The task is replayed, and its finished steps return their recorded results."""
    with yr.testing.Simulator() as sim:
        sim.crash_after(charge)
        assert order.start(30).result() == "charged 30 EUR"
        assert report.start().result() == "revenue: 30 EUR"
