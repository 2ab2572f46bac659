"""Actors under yr.testing, alone and together with tasks."""

import asyncio
import concurrent.futures
from datetime import timedelta

import pytest
import yr
from yr import actors, tasks
from yr._pytest_plugin import yr_sim  # noqa: F401 - an installed package registers it by itself

DAY = 86400
done = []


@pytest.fixture(autouse=True)
def sim(yr_sim):  # noqa: F811
    done.clear()
    return yr_sim


@yr.task
def receipt():
    done.append("receipt")


class Wallet(actors.Actor):
    message_attempts = 3

    def add(self, cents: int) -> int:
        self.state["cents"] = self.state.get("cents", 0) + cents
        return self.state["cents"]

    def pay(self, to: str) -> None:
        Wallet.named(to).add(5)
        receipt.start()
        if "outage" in done:
            done.remove("outage")
            raise ConnectionError

    async def ask(self, others: list) -> None:
        await Wallet.named(others[0]).ask.aio(others[1:])

    def save(self) -> None:
        actors.after(DAY, self.add, 100)

    @actors.timer(every=DAY)
    def fee(self) -> None:
        self.add(-1)

    @actors.topic("gifts")
    def gift(self, cents: int) -> None:
        self.add(cents)


def test_actors_have_timers_delays_and_topics_and_serve_tasks(sim):
    actors.register(Wallet)
    ada = Wallet.named("ada")
    ada.save()
    actors.publish("gifts", 10)
    sim.skip(3 * DAY)
    assert yr.task(lambda: (ada.add(1000), tasks.sleep(1))[0]).start().result() == 1107
    actors.delete(ada)
    assert ada.add(0) == 0


def test_a_new_timer_reaches_an_actor_that_exists(sim):
    actors.register(type("Wallet", (actors.Actor,), {"add": Wallet.add}))
    actors.ref("Wallet", "ada").add(10)
    actors.register(Wallet)
    sim.skip(2.5 * DAY)
    assert Wallet.named("ada").add(0) == 8


def test_the_calls_of_a_retried_message_take_effect_once(sim):
    actors.register(Wallet)
    done.extend(["outage"] * 3)
    actors.tell_stored(Wallet.named("ada").pay, "grace")
    sim.skip(60)
    (dead,) = actors.dead_letters(Wallet)
    dead.retry()
    sim.skip()
    assert (Wallet.named("grace").add(0), done, actors.dead_letters()) == (5, ["receipt"], [])


def test_a_circle_of_calls_is_named():
    actors.register(Wallet)
    with pytest.raises(actors.ActorError, match="circle: Wallet/b -> Wallet/c -> Wallet/b"):
        Wallet.named("a").ask(["b", "c", "b"])


def test_a_web_application_starts_a_task_that_uses_functions_and_actors():
    import flask

    class Tally(actors.Actor):
        def add(self, n):
            return n + 1

    @yr.invoke
    def count(text):
        return len(text)

    @yr.step(timeout=timedelta(hours=1))
    def measure(text):
        return yr.get(count.invoke(text))

    @yr.task
    async def ingest(text):
        size = measure(text)
        await asyncio.sleep(DAY)
        return Tally.named("all").add(size)

    app = flask.Flask(__name__)
    app.post("/<text>")(lambda text: ingest.start(text).id)
    with concurrent.futures.ThreadPoolExecutor() as threads:  # the test clients of ASGI use another thread
        responses = list(threads.map(lambda path: app.test_client().post(path), ["/a", "/abc"]))
    assert [tasks.Run(response.text).result() for response in responses] == [2, 4]
