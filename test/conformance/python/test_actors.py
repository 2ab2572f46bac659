"""yr.actors, on one node and on three."""

from __future__ import annotations

import asyncio
import enum
import math
import os
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any, Callable, Optional, Union
from zoneinfo import ZoneInfo

import pydantic
import pytest
import yr
from node import until
from yr import actors


class Unit(enum.Enum):
    BOX = "box"


@dataclass
class Item:
    name: str
    price: Decimal = Decimal(0)
    unit: Optional[Unit] = None  # noqa: UP045  it is evaluated
    marks: dict[int, tuple[bytes, datetime]] = field(default_factory=dict)


@dataclass
class Contents:
    items: list[Item] = field(default_factory=list)


class Cart(actors.Actor[Contents]):
    def add(self, item: Item, times: int = 1) -> Contents:
        self.state.items += [item] * times
        return self.state

    async def names(self) -> list[str]:
        return [item.name for item in self.state.items]

    @actors.topic("gifts")
    def _gift(self, item: Item) -> None:
        self.add(item)

    def share(self, other: str, then: str = "") -> list[str]:
        self.add(Item("shared"))
        actors.tell(Cart.named(other).add, Item("told"))
        actors.after(0.01, self.add, Item("later"))
        if then == "raise":
            raise KeyError("no")
        if then == "die":
            os._exit(1)
        if then == "spoil":
            self.state.items = 3
        return Cart.named(self.name if then == "circle" else other).names()


@dataclass
class Entry:
    cents: int


@dataclass
class Withdrawal(Entry):
    pass


class Customer(pydantic.BaseModel):
    since: Optional[datetime] = None  # noqa: UP045  it is evaluated
    limit: Union[Decimal, str] = "none"  # noqa: UP007  the same


@yr.task(cpu=300)
def ship(till: str, order: Any) -> None:
    actors.ref("Till", till).put("shipped", len(order), True)


class Till(actors.Actor):
    message_attempts = 2

    def put(self, key: Any, value: Any, add: bool = False) -> Any:
        self.state[key] = self.state.get(key, 0) + value if add else value
        return self.state[key]

    def book(self, entry: Entry, customer: Customer) -> tuple[Entry, Customer]:
        self.state["booked"] = entry, customer
        return entry, customer

    def read(self) -> dict[Any, Any]:
        return self.state

    def spoil(self) -> None:
        self.state.update({1: "number", "1": "text"})

    def credit(self, cents: int) -> None:
        self.state["cents"] += cents

    def sell(self, order: str, fail: bool = False) -> None:
        actors.tell(ship.options(priority=1), self.name, order)
        assert not fail

    async def ask(self, other: str) -> Any:
        return await Till.named(other).put.aio("asked", 1)

    def wait_for(self, path: str) -> None:
        until(lambda: os.path.exists(path))


def new_cart() -> Cart:
    return Cart.named(f"ä/{uuid.uuid4()} ?")


@pytest.fixture
def cluster(own_cluster: Any) -> Any:
    return own_cluster


@pytest.fixture
def cart(driver: Any) -> Cart:
    actors.register(Cart, processes=2)
    return new_cart()


@pytest.fixture
def till(driver: Any) -> Any:
    actors.register(Till)
    return Till.named(str(uuid.uuid4()))


def fails(code: int, text: str, call: Callable[..., Any], *args: Any) -> None:
    with pytest.raises(actors.ActorError, match=text) as caught:
        call(*args)
    assert caught.value.code == yr.err_type.named(code)


def test_values_keep_their_types(cart: Cart) -> None:
    item = Item("pen", Decimal("1.10"), Unit.BOX, {1: (b"\xff", datetime.now(timezone.utc))})
    assert cart.add(item, times=2) == Contents([item, item])
    fails(1001, "item.name is 5, which is no str", cart.add, {"name": 5})
    fails(1001, "missing a required argument", cart.add)
    fails(1001, "too large", cart.add, Item("x" * (9 << 20)))
    fails(1015, "no action", actors.ref("Cart", "c").checkpoint)
    fails(1001, "name", Cart.named("..").names)
    with pytest.raises(TypeError, match="no form in JSON"):
        cart.add(object())


def test_functions_share_an_actor_and_keep_their_order(cart: Cart) -> None:
    @yr.invoke
    def fill(cart: Cart, who: str) -> None:
        for n in range(10):
            actors.tell(cart.add, Item(f"{who}{n}"))

    yr.get([fill.invoke(cart, who) for who in "abc"])
    assert sorted(cart.names(), key=lambda name: name[0]) == [f"{who}{n}" for who in "abc" for n in range(10)]


def test_a_durable_task_calls_an_actor(cart: Cart) -> None:
    @yr.task
    def order(cart: Cart) -> None:
        cart.add(Item("tea"))

    order.start(cart).result(60)
    assert cart.names() == ["tea"]


def test_a_method_changes_and_sends_all_or_nothing(cart: Cart) -> None:
    other = str(uuid.uuid4())
    fails(2002, "(?s)KeyError.*in share", cart.share, other, "raise")
    fails(2002, "state.items is 3", cart.share, other, "spoil")
    fails(2002, "wait for itself", cart.share, other, "circle")
    fails(3001, "process ended", cart.share, other, "die")
    assert cart.share(other) == []
    until(lambda: cart.names() == ["shared", "later"] and Cart.named(other).names() == ["told"])


def test_a_topic_reaches_actors_and_a_stream(cart: Cart) -> None:
    cart.names()
    consumer = yr.create_stream_consumer("actors:gifts", yr.SubscriptionConfig("test"))
    for name in "ab":
        actors.publish("gifts", {"name": name})
    until(lambda: cart.names() == ["a", "b"])
    assert [e.data for e in consumer.receive(30_000, 2)] == [b'{"name":"a"}', b'{"name":"b"}']


def test_history_from_a_machine_without_a_node(far: yr.Config) -> None:
    yr.init(far)
    actors.register(Cart, processes=2)
    cart = new_cart()
    for name in "abc":
        cart.add(Item(name))
    assert actors.restore(cart, at=actors.history(cart)[1].time) == 4
    assert cart.names() == ["a", "b"]
    actors.restore(cart, revision=3)
    assert [(r.revision, r.restored_from) for r in actors.history(cart, limit=3)] == [(5, 3), (4, 2), (3, None)]
    actors.delete(cart)
    assert cart.names() == []


def test_a_state_that_a_new_class_cannot_read_is_kept(driver: Any) -> None:
    def upgrade(state: type, **more: Any) -> None:
        class Base(actors.Actor[state]):
            def change(self, **values: Any) -> Any:
                if values:
                    self.state.update(values)
                return self.state

        actors.register(type("Shelf", (Base,), more))

    upgrade(dict)
    shelf = actors.ref("Shelf", "top")
    shelf.change(things=["pen"])
    upgrade(Contents)
    fails(4003, "'things', which is no field of Contents", shelf.change)
    assert shelf.get_state() == {"things": ["pen"]}
    upgrade(Contents, migrate=lambda old: Contents([Item(name) for name in old["things"]]))
    assert shelf.change()["items"][0]["name"] == "pen"
    with pytest.raises(TypeError, match="default for every field"):
        upgrade(Item)


def test_a_state_comes_back_as_it_was_or_the_call_changes_nothing(till: Any) -> None:
    customer = Customer(since=datetime(2030, 10, 27, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")), limit="5")
    assert repr(till.book(Withdrawal(5), customer)) == repr((Withdrawal(5), customer))
    assert math.isnan(till.put((7, None), math.nan))
    fails(2002, "state.*two keys", till.spoil)
    assert repr(till.read()) == repr({"booked": (Withdrawal(5), customer), (7, None): math.nan})
    assert actors.history(till)[0].state["booked"][0] == {"cents": 5}, "others read plain JSON"


def test_a_message_that_keeps_failing_is_a_dead_letter(till: Any) -> None:
    for cents in (1, 20):
        actors.tell_stored(till.credit, cents)
    actors.tell_stored(till.put, "cents", 300)
    until(lambda: till.read() == {"cents": 300})
    first, second = actors.dead_letters(till)
    assert (first.action, first.payload, first.attempts, first.code) == ("credit", [1], 2, 2002)
    assert "KeyError" in first.error
    first.discard()
    fails(4299, "no dead letter", first.retry)
    second.retry()
    until(lambda: till.read() == {"cents": 320})
    assert actors.dead_letters(till) == []


def test_a_call_with_a_key_changes_its_actor_once(till: Any) -> None:
    once = till.put.options(key="order 7")
    assert [once("sum", Decimal(5), add=True), asyncio.run(once.aio("sum", Decimal(5), add=True))] == [Decimal(5)] * 2
    fails(1001, "belongs to a call of put", till.read.options(key="order 7"))
    actors.tell_stored(once, "sum", 5, add=True)
    actors.tell_stored(till.put, "end", 1)
    until(lambda: till.read() == {"sum": 5, "end": 1})


def test_a_method_starts_a_task_with_its_commit(till: Any) -> None:
    fails(2002, "AssertionError", till.sell, "never", True)
    till.sell("x" * 100_000)
    till.sell("tea")
    until(lambda: till.read() == {"shipped": 100_003})


def test_awaited_calls_leave_their_loop_free(till: Any, tmp_path: Any) -> None:
    async def both() -> None:
        waiting = [asyncio.ensure_future(till.wait_for.aio(str(tmp_path / "go"))) for _ in range(40)]
        assert await Till.named(f"{uuid.uuid4()}").ask.aio(f"{uuid.uuid4()}") == 1
        await asyncio.to_thread((tmp_path / "go").touch)
        await asyncio.gather(*waiting)

    asyncio.run(both())


def test_a_lone_method_runs_on_the_reading_thread_and_delays_no_other(driver: Any, tmp_path: Any) -> None:
    class Gate(actors.Actor[int]):
        def thread(self) -> str:
            return threading.current_thread().name

        def wait(self, folder: str) -> str:
            Path(folder, "waiting").touch()
            while not Path(folder, "open").exists():
                time.sleep(0.01)
            return self.thread()

    actors.register(Gate, processes=1)
    first, second = (Gate.named(str(uuid.uuid4())) for _ in range(2))
    until(lambda: first.thread() == "MainThread")
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(first.wait, str(tmp_path))
        try:
            until((tmp_path / "waiting").exists)
            assert second.thread()  # on another node, it has a process of its own
        finally:
            (tmp_path / "open").touch()
        assert waiting.result() == "MainThread"
    until(lambda: second.thread() == "MainThread")


@pytest.mark.parametrize("error", [asyncio.CancelledError, KeyboardInterrupt, GeneratorExit])
def test_any_exception_of_a_method_fails_only_its_call(driver: Any, error: type[BaseException]) -> None:
    class Impatient(actors.Actor):
        def give_up(self) -> None:
            raise error

        def pid(self) -> int:
            return os.getpid()

    actors.register(Impatient, processes=1)
    actor = Impatient.named("only")
    before = actor.pid()
    with pytest.raises(actors.ActorError, match=f"(?s)give_up raised {error.__name__}.*Traceback"):
        actor.give_up()
    assert actor.pid() == before
