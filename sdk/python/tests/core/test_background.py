"""How often the background thread of an idle worker wakes."""

import select
from types import SimpleNamespace

import pytest
from yr._core.transport import background
from yr._core.transport.background import PARK_AFTER, TICK_MS

FIRST_SLEEP_MS = PARK_AFTER * TICK_MS


@pytest.fixture
def worker():
    """The session of a worker whose main thread waits for a task."""
    flags = dict.fromkeys(["closed", "dead", "leave", "out", "dropped", "_line", "_down", "_armed", "_parked"])
    numbers = dict.fromkeys(["_reads", "_sends", "_callbacks", "_wake_r"], 0)
    hooks = dict.fromkeys(["gather", "housekeeping", "busy"], lambda: None)
    return SimpleNamespace(is_worker=True, reading=lambda: True, **flags, **numbers, **hooks)


def sleeps_of(session, monkeypatch, woken_from=()):
    """Return the timeout of each sleep up to the first endless one, and whether a task would have ended it."""
    sleeps = []

    def poll(timeout):
        sleeps.append((timeout, bool(session._parked)))
        session.closed = timeout is None
        return timeout in woken_from

    monkeypatch.setattr(select, "poll", lambda: SimpleNamespace(register=lambda *_: None, poll=poll))
    monkeypatch.setattr(background, "_drain", lambda *_: None)
    background.run(session)
    return sleeps


def test_a_new_worker_wakes_twice_before_it_parks(worker, monkeypatch):
    assert sleeps_of(worker, monkeypatch) == [(TICK_MS, False), (FIRST_SLEEP_MS, True), (None, True)]


def test_a_worker_that_gets_more_tasks_ticks_so_that_they_need_not_wake_it(worker, monkeypatch):
    sleeps = sleeps_of(worker, monkeypatch, woken_from=[FIRST_SLEEP_MS])
    assert sleeps[2:] == [(TICK_MS, False)] * PARK_AFTER + [(None, True)]


def test_a_new_worker_with_work_for_the_thread_ticks(worker, monkeypatch):
    worker._armed = True
    assert (FIRST_SLEEP_MS, True) not in sleeps_of(worker, monkeypatch)


def test_it_does_not_park_while_a_task_starts(worker, monkeypatch):
    has_read = iter([False])
    worker.reading = lambda: not worker._parked or next(has_read, True)
    assert (FIRST_SLEEP_MS, True) not in sleeps_of(worker, monkeypatch)
