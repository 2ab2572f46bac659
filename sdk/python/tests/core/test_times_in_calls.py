"""A whole time among the arguments is the present in one attempt and not in the next. The call is still the same."""

import datetime
import time
import types

import pytest
import yr
import yr.testing
from yr import actors, tasks

LATER = 3 * 86400
pytestmark = pytest.mark.parametrize("form", [int, datetime.date.fromtimestamp], ids=["seconds", "date"])


@pytest.fixture
def clock(monkeypatch):
    clock = types.SimpleNamespace(now=1_900_000_000.0)
    monkeypatch.setattr(time, "time", lambda: clock.now)
    return clock


@pytest.fixture
def sim(clock):
    with yr.testing.Simulator(strict=False) as simulator:
        yield simulator


class Book(actors.Actor[list]):
    def enter(self, *times):
        self.state.append(len(times))
        return len(self.state)


def replay_later(sim, clock, arguments):
    """Call a step, and replay it three days later. Return how often it ran."""
    calls = []

    @yr.step
    def send(*times):
        calls.append(times)

    run = yr.task(lambda: (send(*arguments()), tasks.wait_for("go")), name="order").start()
    sim.skip()
    clock.now += LATER
    run.send("go")
    run.result()
    return len(calls)


def test_a_step_with_fixed_times_and_readings_of_the_clock_replays(sim, clock, form):
    created, due = form(clock.now), form(clock.now + LATER)
    assert replay_later(sim, clock, lambda: [created, clock.now + 0.25, due, form(clock.now)]) == 1


def test_a_changed_time_beside_a_reading_of_the_clock_is_a_mismatch(sim, clock, form):
    first = clock.now
    with pytest.raises(tasks.Failed, match="StepMismatch"):
        replay_later(sim, clock, lambda: [form(2 * first - clock.now), clock.now + 0.25])


def test_a_task_calls_an_actor_once(sim, clock, form):
    at = form(clock.now)

    def order():
        try:
            return Book.named("a").enter(at)
        finally:
            clock.now += LATER

    sim.crash_after(recorded=False)
    run = yr.task(order).start()
    assert (run.result(), run.status().attempts) == (1, 2)


def test_a_method_that_is_tried_again_calls_an_actor_once(sim, clock, form):
    first = clock.now

    class Clerk(actors.Actor):
        def sell(self):
            count = Book.named("a").enter(form(first), form(clock.now), form(first + LATER))
            if clock.now == first:
                clock.now += LATER
                raise ConnectionError
            return count

    run = yr.task(lambda: Clerk.named("a").sell(), name="order", retries=1).start()
    assert (run.result(), run.status().attempts) == (1, 2)
