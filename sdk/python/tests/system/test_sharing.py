"""Stuck workers, programs that keep defining functions, and priorities."""

import ctypes
import os
import time

import pytest
import yr
from yr._core.process import current
from yr._core.services import function_table

TIMEOUT = 60  # seconds


def test_calls_behind_a_stuck_worker_run_elsewhere_and_once(connected, tmp_path):
    log, gate = tmp_path / "log", tmp_path / "gate"
    os.mkfifo(gate)

    @yr.invoke
    def record(number):
        if number == 100:
            os.close(ctypes.PyDLL(None).open(bytes(gate), os.O_RDONLY))  # blocks with the interpreter's lock
        if number is not None:
            with open(log, "a") as file:
                file.write(f"{number}\n")

    yr.get([record.invoke(None) for _ in range(1000)], TIMEOUT)  # known to be short, so it is sent ahead
    log.touch()
    calls = [record.invoke(number) for number in range(300)]
    deadline = time.monotonic() + TIMEOUT
    while (done := len(log.read_text().split())) < 299 and time.monotonic() < deadline:
        time.sleep(0.02)
    with open(gate, "r+b", buffering=0):
        yr.get(calls, TIMEOUT)
    assert done == 299
    assert sorted(map(int, log.read_text().split())) == list(range(300))


def test_numbers_of_unused_functions_are_recycled(connected):
    def constant(value):
        return yr.invoke(lambda: value)

    kept = constant("kept")
    assert yr.get(kept.invoke(), TIMEOUT) == "kept"
    for first in range(0, 1500, 50):
        values = list(range(first, first + 50))
        assert yr.get([constant(value).invoke() for value in values], TIMEOUT) == values
    assert yr.get(kept.invoke(), TIMEOUT) == "kept"
    assert len(current.require()._definitions.frames) <= 2 * function_table.SWEEP_AT


@pytest.mark.parametrize("priority", [11, -11, 1.5, True, "high"])
def test_an_invalid_priority_is_refused(priority):
    with pytest.raises(ValueError, match="an integer from -10 to 10"):
        yr.init(yr.Config(priority=priority))
