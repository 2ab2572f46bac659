"""State of instances: ``yr.save_state`` and ``yr.load_state``."""

from __future__ import annotations

import threading
from unittest import mock

import pytest
import yr

pytestmark = pytest.mark.usefixtures("driver")


@yr.instance
class Ledger:
    """Counts, and holds whatever it is given."""

    def __init__(self, count=0):
        self.count, self.held = count, None

    def add(self, n=1):
        """Add to the count, and return it."""
        self.count += n
        return self.count

    def hold(self, value):
        """Keep a value as an attribute."""
        self.held = value

    def size(self):
        """Return the size of what is held."""
        return len(self.held)

    def save(self, *timeout):
        """Save the instance."""
        yr.save_state(*timeout)

    def load(self, *timeout):
        """Go back to what was saved."""
        yr.load_state(*timeout)

    def lock(self):
        """Hold something that cannot be pickled."""
        self.held = threading.Lock()


def test_load_puts_the_saved_object_in_the_place_of_the_instance():
    ledger = Ledger.invoke(5)
    ledger.save.invoke()
    ledger.add.invoke()
    ledger.load.invoke()
    assert yr.get(ledger.add.invoke()) == 6


def test_only_the_last_state_is_kept():
    ledger = Ledger.invoke()
    for _ in range(3):
        ledger.add.invoke()
        ledger.save.invoke()
    ledger.add.invoke()
    yr.get(ledger.load.invoke())
    assert yr.get(ledger.add.invoke(0)) == 3


@pytest.mark.parametrize("size", [300_000, 5_000_000])
def test_large_state_comes_back_whole(size):
    ledger = Ledger.invoke()
    for n in (size, size + 1, size + 2):
        ledger.hold.invoke(b"x" * n)
        ledger.save.invoke()
    ledger.hold.invoke(b"")
    yr.get(ledger.load.invoke())
    assert yr.get(ledger.size.invoke()) == size + 2


def test_without_saved_state_load_fails():
    with pytest.raises(yr.YRRuntimeError, match="Failed to load state") as raised:
        yr.get(Ledger.invoke().load.invoke())
    assert "yr.save_state" in str(raised.value)


def test_state_beyond_the_limit_is_refused_and_what_was_saved_stays():
    @yr.instance
    class Limited:
        data = b""

        def save(self, size):
            self.data = bytes(size)
            with mock.patch("yr._core.durable.MAX_SIZE", 1000):  # no test has 64 GiB
                yr.save_state()

        def load(self):
            yr.load_state()

        def size(self):
            return len(self.data)

    limited = Limited.invoke()
    limited.save.invoke(1)
    with pytest.raises(RuntimeError, match=r"Failed to save state.*1001.*the most is 1000"):
        yr.get(limited.save.invoke(1000))
    limited.load.invoke()
    assert yr.get(limited.size.invoke()) == 1


def test_what_cannot_be_pickled_is_named():
    ledger = Ledger.invoke()
    ledger.lock.invoke()
    with pytest.raises(TypeError, match="lock"):
        yr.get(ledger.save.invoke())


@pytest.mark.parametrize("call", ["save", "load"])
def test_a_timeout_is_an_integer_above_0_or_minus_1(call):
    ledger = Ledger.invoke()
    ledger.save.invoke(-1)
    method = getattr(ledger, call)
    yr.get(method.invoke(10))
    with pytest.raises(TypeError, match="an integer is required"):
        yr.get(method.invoke("soon"))
    for timeout in (0, -2):
        with pytest.raises(RuntimeError, match=f"Failed to {call} state.*1001"):
            yr.get(method.invoke(timeout))


@pytest.mark.parametrize("call", [yr.save_state, yr.load_state])
def test_a_driver_has_no_state(call):
    with pytest.raises(RuntimeError, match=f"{call.__name__} is only supported on cloud with posix api"):
        call()


def test_a_function_has_no_state():
    @yr.invoke
    def save():
        yr.save_state()

    with pytest.raises(RuntimeError, match=r"Failed to save state.*in a function"):
        yr.get(save.invoke())
