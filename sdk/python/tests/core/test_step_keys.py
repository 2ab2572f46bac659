"""A step has one idempotency key in all its tries, however far the clock moves between them."""

import asyncio
import dataclasses
import datetime
import time

import pytest
import sqlalchemy
import yr
import yr.testing
from yr import tasks
from yr._workloads.tasks.data import fingerprint
from yr._workloads.tasks.steps import calls

DAY = 86400
FORMS = {
    "seconds": int,
    "milliseconds": lambda at: int(at * 1000),
    "datetime": lambda at: datetime.datetime.fromtimestamp(int(at), datetime.timezone.utc),
    "datetime as text": lambda at: datetime.datetime.fromtimestamp(int(at)).isoformat(),
    "date": datetime.date.fromtimestamp,
    "date as text": lambda at: datetime.date.fromtimestamp(at).isoformat(),
}
every_form = pytest.mark.parametrize("form", FORMS.values(), ids=FORMS)


@dataclasses.dataclass
class Ticket:
    opened: int

    def close(self):
        pass


class Clock:
    now = 1_900_000_000.0


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(time, "time", lambda: clock.now)
    return clock


@pytest.fixture
def sim(clock):
    with yr.testing.Simulator(strict=False) as simulator:
        yield simulator


@pytest.fixture(params=["crash", "exception"])
def keys_of(request, sim, clock):
    """Return a function that runs a step twice, three days apart, and returns the keys that it had."""

    def keys_of(arguments, inside=lambda: None):
        keys = []

        @yr.step
        def send(*_):
            keys.append(tasks.step_key())
            inside()
            clock.now += 3 * DAY
            if len(keys) == 1 and request.param == "exception":
                raise ConnectionError("no answer")

        @yr.task(retries=1)
        def body():
            yr.step(abs)(1)
            send(*arguments())

        if request.param == "crash":
            sim.crash_after(send, recorded=False)
        body.start().result()
        assert len(keys) == 2
        return set(keys)

    return keys_of


@every_form
@pytest.mark.parametrize("days", [-5, 0, 3], ids=["past", "present", "time of the retry"])
def test_a_fixed_time(keys_of, clock, form, days):
    at = form(clock.now + days * DAY)
    assert len(keys_of(lambda: [at])) == 1


@every_form
def test_a_new_reading_of_the_clock_among_fixed_times(keys_of, clock, form):
    created, due = form(clock.now), form(clock.now + 3 * DAY)
    assert len(keys_of(lambda: [due, form(clock.now), {"created": created}, clock.now + 0.25])) == 1


def test_a_time_in_data_that_can_be_closed(keys_of, clock):
    ticket = Ticket(int(clock.now))
    assert len(keys_of(lambda: [ticket])) == 1


def test_many_times_in_a_history(keys_of, clock):
    history = [{"at": int(clock.now) + 3 * DAY + n} for n in range(-600, 1)]
    assert len(keys_of(lambda: [history])) == 1


def test_starts_and_transactions_inside_of_a_step_happen_once(keys_of, clock, tmp_path):
    at, runs, bookings = int(clock.now), set(), []
    child = yr.task(lambda at: at, name="child")

    @tasks.transaction(sqlalchemy.create_engine(f"sqlite:///{tmp_path}/db", poolclass=sqlalchemy.NullPool))
    def book(db, at):
        bookings.append(at)

    def inside():
        for one in at, at + 3 * DAY:
            runs.add(child.start(one).id)
            book(one)

    keys_of(tuple, inside)
    assert (len(runs), bookings) == (2, [at, at + 3 * DAY])


def test_concurrent_calls_keep_their_own_keys(sim, clock):
    at, seen = int(clock.now), set()

    @yr.step
    async def send(at):
        seen.add((at, tasks.step_key()))
        await asyncio.sleep(1)
        clock.now += DAY

    @yr.task
    async def body():
        await asyncio.gather(send(at), send(at - 1), send(at + DAY))

    sim.crash_after(send, recorded=False)
    body.start().result()
    assert len(seen) == len({key for _, key in seen}) == 3


@every_form
@pytest.mark.parametrize("days", [-5, 0])
def test_a_step_that_an_earlier_release_began_keeps_its_key(keys_of, clock, monkeypatch, form, days):
    at = form(clock.now + days * DAY)
    with monkeypatch.context() as earlier:  # releases up to 0.3.0 ask the clock, and store no decision
        earlier.setattr(calls.StepKeys, "digests", lambda _, scope, given, begun: (fingerprint.of(given, begun), False))
        assert len(keys_of(lambda: [at], inside=lambda: earlier.undo())) == 1
