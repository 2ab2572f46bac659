"""The spinner: it returns whatever comes, takes nothing, and stops looking where that does not pay."""

import socket

import pytest
from yr._core.transport import spinner


@pytest.fixture
def yields(monkeypatch):
    """One entry for each look, on a clock that they move, in a process without threads."""
    looks = []
    monkeypatch.setattr(spinner, "sched_yield", lambda: looks.append(None))
    monkeypatch.setattr(spinner, "perf_counter", lambda: len(looks) * spinner.MOMENT / 9.5)
    monkeypatch.setattr(spinner._thread, "_count", lambda: 1)
    return looks


def test_what_has_come_is_found_at_once_and_left(yields):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.send(b"x")
        one = spinner.Spinner()
        for _ in range(100):
            one.spin(ours)
        assert (len(yields), ours.recv(1)) == (100, b"x")


def test_a_silent_peer_is_seldom_looked_for(yields):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        one = spinner.Spinner()
        for _ in range(10_000):
            one.spin(ours)
        assert 10 <= len(yields) <= 100


def test_other_threads_are_not_kept_waiting(yields, monkeypatch):
    monkeypatch.setattr(spinner._thread, "_count", lambda: 2)
    spinner.Spinner().spin(None)
    assert not yields


@pytest.mark.parametrize(
    ("overshoot", "recovers"), [(spinner.LATE / 2, True), (spinner.LATE * 20, False)], ids=["slow", "lost core"]
)
def test_after_many_misses_one_in_ten_is_forgiven_unless_the_core_was_lost(yields, monkeypatch, overshoot, recovers):
    hit, miss = [0, 0], [0, spinner.MOMENT + overshoot]  # the clock's readings in a spin
    readings = iter(miss * 6 + (hit * 9 + miss) * 1000)
    monkeypatch.setattr(spinner, "perf_counter", lambda: next(readings))
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.send(b"x")
        one = spinner.Spinner()
        for _ in range(10_000):
            one.spin(ours)
    assert len(yields) > 5000 if recovers else len(yields) < 200
