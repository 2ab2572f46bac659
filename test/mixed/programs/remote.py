"""The code that runs in workers. It checks every value that it receives."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Callable

import yr
from labels import check, identify, make, record_node
from yr import actors

TIMEOUT = 120  # seconds after which a wait counts as a hang
RETRIES = 10
UNAVAILABLE = 421002
SOLD_OUT = "the order is sold out"
ABSENT = "absent"  # in place of the label of a key that has no value
LOST = "lost:0"  # in place of the label of a key that is reported lost


def derive(label: str, inputs: list[str], *values: Any) -> bytes:
    """Check the values against the labels in ``inputs``, and return the value of ``label``."""
    for index, expected in enumerate(inputs):
        check(expected, values[index])
    return make(label)


def derive_slowly(label: str, inputs: list[str], *values: Any) -> bytes:
    """Like derive, but slow enough for faults to interrupt it."""
    assert "TEST_WRONG_RESULTS" in os.environ
    record_node(label)
    time.sleep(0.2)
    return derive(label, inputs, *values)


def derive_contained(label: str, inputs: list[str], *values: Any) -> bytes:
    """Like derive, and fails outside of the test's image."""
    assert os.environ["IMAGE"] == "mixed"
    return derive(label, inputs, *values)


def derive_nested(label: str, inputs: list[str], refs: list[Any]) -> list[Any]:
    """Like derive, but the worker gets the inputs and puts the result itself."""
    record_node(label)
    return [yr.put(derive(label, inputs, *[yr.get(ref, TIMEOUT) for ref in refs]))]


def delegate(options: yr.InvokeOptions, label: str, inputs: list[str], refs: list[Any]) -> Any:
    """Have another worker derive the value."""
    record_node(label)
    return yr.get(yr.invoke(derive).options(options).invoke(label, inputs, *refs), TIMEOUT)


def partition(labels: list[str]) -> tuple[bytes, ...]:
    """Return one result for each label."""
    return tuple(map(make, labels))


def generate(labels: list[str]) -> Iterator[bytes]:
    """Yield one item for each label."""
    for label in labels:
        time.sleep(0.05)
        yield make(label)


def read_key(step: str, key: str, candidates: list[str]) -> str:
    """Return the label of a key's value, or ABSENT."""
    record_node(step)
    try:
        return identify(yr.kv_read(key, 0), candidates)
    except yr.YRTimeoutError as error:
        if "Get timeout 0ms" not in str(error):
            raise
        return ABSENT


def read_promised_key(step: str, key: str, candidates: list[str]) -> str:
    """Like read_key, and return LOST for a key that is reported lost."""
    try:
        return read_key(step, key, candidates)
    except yr.exception.KeyLostError:
        return LOST


@dataclass
class Refusals:
    """The requests that failed because a stream's node did not respond. An outage must explain each of them."""

    reports: list[dict[str, Any]] = field(default_factory=list)

    @contextlib.contextmanager
    def recorded(self) -> Iterator[None]:
        """Record a refusal instead of raising it."""
        began = time.time()
        try:
            yield
        except yr.YRError as error:
            if int(error.code) != UNAVAILABLE:
                raise
            self.reports.append({"code": UNAVAILABLE, "text": str(error), "began": began, "ended": time.time()})

    def repeat(self, request: Callable[..., Any], *arguments: Any) -> Any:
        """Repeat a request until it is not refused."""
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            with self.recorded():
                return request(*arguments)
            time.sleep(1)
        raise AssertionError(f"the request is still refused: {self.reports[-1]}")

    def close(self, handle: Any) -> None:
        """Close a producer or a consumer. A refused close takes effect when the node returns."""
        with self.recorded():
            handle.close()


def produce(stream: str, config: yr.ProducerConfig, labels: list[str]) -> Refusals:
    """Send one element for each label."""
    record_node(labels[0])
    refusals = Refusals()
    producer = refusals.repeat(yr.create_stream_producer, stream, config)
    try:
        for label in labels:
            producer.send(make(label), TIMEOUT * 1000)
            time.sleep(0.03)
        refusals.repeat(producer.flush)
    finally:
        refusals.close(producer)
    return refusals


def handler(event: dict[str, str], context: Any) -> str:
    """Answer a request of the service, by way of the object store."""
    value = derive_slowly(event["label"], [event["input"]], event["value"].encode())
    return os.environ["DEPLOYED_BY"] + " " + bytes(yr.get(yr.put(value), TIMEOUT)).decode()


def workflow(label: str, source: str, value: bytes, sleeps: bool) -> bytes:
    """Run as a task that is replayed after a sleep, and so reads a step's result from its journal."""
    result: bytes = yr.step(derive)(label, [source], value)
    if sleeps:
        yr.tasks.sleep(0.5)
    return result


def refund(receipt: Any, effects: str, label: str) -> None:
    """Undo a charge. The task fails only after its charges have finished, so the receipt is known."""
    with open(f"{effects}/refunded", "a") as file:
        file.write(check(label, receipt) + "\n")


@yr.step(undo=refund, undo_interrupted=True)
def charge(effects: str, label: str) -> bytes:
    """Record an effect with its key, which must be the same if a fault repeats the step."""
    with open(f"{effects}/charged", "a") as file:
        file.write(f"{label} {yr.tasks.step_key()}\n")
    return derive_slowly(label, [])


@yr.step
def charge_all(effects: str, labels: list[str]) -> None:
    """Run a nested step for each label."""
    for label in labels:
        check(label, charge(effects, label))


def failing_order(effects: str, labels: list[str]) -> None:
    """Run as a task whose charges must be undone."""
    charge_all(effects, labels)
    raise yr.tasks.Fatal(SOLD_OUT)


class Holder:
    """An instance that holds the last value that it was given."""

    def __init__(self, step: str, saves: bool) -> None:
        record_node(step)
        self.saves = saves
        self.history: list[str] = []
        self.value = b""

    def add(self, label: str, value: Any) -> list[str]:
        """Replace the value, and return the labels of all calls so far."""
        if self.history:
            check(self.history[-1], self.value)
        self.history.append(check(label, value))
        self.value = bytes(value)
        if self.saves:
            yr.save_state()
        return self.history

    def derive(self, label: str, inputs: list[str], *values: Any) -> bytes:
        """Like the function of this name."""
        return derive(label, inputs, *values)


@dataclass
class Entries:
    """The state of a Ledger."""

    history: list[str] = field(default_factory=list)
    value: bytes = b""


class Ledger(actors.Actor[Entries]):
    """The same as Holder, as a virtual actor."""

    deactivate_after = 1

    def add(self, label: str, value: bytes) -> list[str]:
        """Replace the value, and return the labels of all calls so far."""
        if self.state.history:
            check(self.state.history[-1], self.state.value)
        self.state.history.append(check(label, value))
        self.state.value = value
        return self.state.history
