"""Enemies: random programs, checked against a model of what may happen, and workers that are killed all the time.

``YR_LONG=1`` runs them for minutes. ``YR_SEED`` repeats a run; a test that fails names its seed.
"""

from __future__ import annotations

import os
import random
import signal
import threading
import time

import pytest
import yr

LONG = bool(os.environ.get("YR_LONG"))
SEED = int(os.environ.get("YR_SEED") or random.randrange(1 << 32))
SMALL = yr.InvokeOptions(cpu=300, memory=128)


@yr.instance(invoke_options=SMALL)
class Cell:
    """An integer, and other cells that it passes calls to."""

    def __init__(self, value):
        self.value = value

    def add(self, n):
        """Add to the value, and return it."""
        self.value += n
        return self.value

    def through(self, other, n):
        """Have another cell add."""
        return yr.get(other.add.invoke(n))


@yr.invoke(invoke_options=SMALL)
def total(numbers, extra=0):
    """Sum what references in a list stand for."""
    return sum(yr.get(numbers)) + extra


class Program:
    """Random steps, and for each reference the value that it must have; ``None`` where its cell was killed."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.cells = {}  # handle -> value after all calls that were sent
        self.killed = []
        self.expected = []  # (reference, value)
        self.cancelled = []

    def step(self):
        """Do one thing."""
        choices = [self.create, self.put, self.sum, self.drop, self.cancel]
        if self.cells:
            choices += [self.add] * 6 + [self.through, self.kill]
        if self.killed:
            choices.append(self.call_dead)
        self.random.choice(choices)()

    def create(self):
        """A new cell, if there are not many."""
        if len(self.cells) < 5:
            value = self.random.randrange(100)
            self.cells[Cell.invoke(value)] = value

    def put(self):
        """A value in shared memory, sometimes a large one."""
        value = self.random.randrange(100)
        self.expected.append((yr.put(value), value))

    def add(self):
        """A call to a cell; its argument may be a reference."""
        cell = self.random.choice(list(self.cells))
        n = self.random.randrange(10)
        self.cells[cell] += n
        self.expected.append((cell.add.invoke(yr.put(n) if self.random.random() < 0.3 else n), self.cells[cell]))

    def through(self):
        """One cell calls another, whose handle it is given. Callers have no order between them, so each is awaited."""
        first, second = self.random.choice(list(self.cells)), self.random.choice(list(self.cells))
        if first is not second:
            assert yr.get(second.add.invoke(0), timeout=60) == self.cells[second]
            self.cells[second] += 1
            assert yr.get(first.through.invoke(second, 1), timeout=60) == self.cells[second]

    def sum(self):
        """A function that gets references in a list."""
        some = self.random.sample(self.expected, min(len(self.expected), 3))
        self.expected.append((total.invoke([ref for ref, _ in some], extra=1), sum(value for _, value in some) + 1))

    def drop(self):
        """Forget references whose calls may not have ended."""
        self.random.shuffle(self.expected)
        del self.expected[len(self.expected) * 3 // 4 :]

    def cancel(self):
        """Cancel a call that may have ended, or not."""
        ref = total.invoke([], extra=7)
        yr.cancel(ref)
        self.cancelled.append(ref)

    def kill(self):
        """End a cell, after what it owes."""
        cell = self.random.choice(list(self.cells))
        self.check()
        del self.cells[cell]
        yr.kill_instance(cell.real_id)
        self.killed.append(cell)

    def call_dead(self):
        """A call to a cell that has ended fails, and says so."""
        with pytest.raises(yr.YRRuntimeError) as raised:
            yr.get(self.random.choice(self.killed).add.invoke(1), timeout=60)
        assert raised.value.code in (1003, 1007)

    def check(self):
        """Every reference has the value that the model says, and every cancelled call has ended one way."""
        refs, values = [ref for ref, _ in self.expected], [value for _, value in self.expected]
        assert yr.get(refs, timeout=60) == values
        self.expected = []
        for ref in self.cancelled:
            try:
                assert yr.get(ref, timeout=60) == 7
            except yr.YRError as e:
                assert "cancelled" in str(e)
        self.cancelled = []


@pytest.mark.usefixtures("driver")
def test_random_programs_do_what_the_model_says():
    print(f"YR_SEED={SEED}")
    program, end = Program(SEED), time.monotonic() + (120 if LONG else 1.5)
    while time.monotonic() < end:
        program.step()
    program.check()


@yr.invoke(invoke_options=yr.InvokeOptions(cpu=300, memory=128, retry_times=1000))
def echo(n):
    """Return the argument, and who did."""
    return n, os.getpid()


@pytest.mark.usefixtures("driver")
@pytest.mark.long
def test_every_call_ends_once_while_workers_are_killed():
    print(f"YR_SEED={SEED}")
    count, chance, over = 100_000 if LONG else 10_000, random.Random(SEED), threading.Event()
    seen, kills = [os.getpid()], [0]

    def kill():
        while not over.wait(0.02):
            pid = chance.choice(seen)
            if pid != os.getpid():
                seen.remove(pid)
                kills[0] += 1
                try:
                    os.kill(pid, signal.SIGKILL)
                except ProcessLookupError:
                    kills[0] -= 1

    killer = threading.Thread(target=kill)
    killer.start()
    try:
        refs = [echo.invoke(n) for n in range(count)]
        for start in range(0, count, 100):
            results = yr.get(refs[start : start + 100], timeout=120)
            assert [n for n, _ in results] == list(range(start, min(start + 100, count)))
            seen += {pid for _, pid in results} - set(seen)
    finally:
        over.set()
        killer.join()
    assert kills[0] > 0
