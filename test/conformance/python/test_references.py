"""What becomes of calls that are cancelled and of objects that nobody refers to, however they were passed on."""

from __future__ import annotations

import asyncio
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import until

pytestmark = pytest.mark.usefixtures("driver")

LARGE = 200_000  # bytes: the value lies in shared memory


@pytest.fixture
def listed(cluster):
    """What `yr list` says of all nodes."""
    return lambda kind: json.loads(cluster.nodes[0].yr("list", kind, "-o", "json"))


@yr.instance
class Witness:
    """Is told of each call that has begun, and waits for the last."""

    def __init__(self, calls):
        self.missing, self.all = calls, asyncio.Event()

    async def begin(self):
        self.missing -= 1
        if not self.missing:
            self.all.set()

    async def wait(self):
        await self.all.wait()


@yr.invoke
def sleeper(witness, depth):
    """Call yourself, and wait: the innermost sleeps."""
    yr.get(witness.begin.invoke())
    if depth:
        return yr.get(sleeper.invoke(witness, depth - 1))
    time.sleep(600)
    return None


def test_a_cancelled_call_takes_with_it_what_it_called(listed):
    witness = Witness.invoke(3)
    ref = sleeper.invoke(witness, 2)
    yr.get(witness.wait.invoke())
    yr.cancel(ref, allow_recursive=True)
    with pytest.raises(RuntimeError, match="the obj has been cancelled"):
        yr.get(ref)
    until(lambda: not [c for c in listed("calls") if "sleeper" in json.dumps(c)])


def test_the_outermost_error_tells_that_an_inner_call_was_cancelled():
    @yr.invoke
    def inner():
        time.sleep(600)

    @yr.invoke
    def middle():
        ref = inner.invoke()
        yr.cancel(ref)
        return yr.get(ref)

    @yr.invoke
    def outer():
        return yr.get(middle.invoke())

    with pytest.raises(RuntimeError, match="the obj has been cancelled"):
        yr.get(outer.invoke())


def test_objects_end_with_their_last_reference(listed):
    @yr.invoke
    def wrap(depth):
        value = bytes(LARGE)
        for _ in range(depth):
            value = [yr.put(value)]
        return value

    @yr.instance
    class Keeper:
        def keep(self, box):
            self.box = box

        def open(self):
            value = self.box
            while isinstance(value, list):
                value = yr.get(value[0])
            return len(value)

        def drop(self):
            self.box = None

    keepers = [Keeper.invoke() for _ in range(3)]
    boxes = [wrap.invoke(3) for _ in range(3)]
    yr.get([keeper.keep.invoke([box]) for keeper, box in zip(keepers, boxes)])
    del boxes
    assert yr.get([keeper.open.invoke() for keeper in keepers]) == [LARGE] * 3
    assert len(listed("objects")) >= 3 * 4  # only the keepers refer to them now, and each to the next
    yr.get([keeper.drop.invoke() for keeper in keepers])
    until(lambda: listed("objects") == [])


def test_references_inside_items_end_with_them(listed):
    @yr.invoke
    def boxes(n):
        for _ in range(n):
            yield [yr.put(bytes(LARGE))]

    def read_and_forget(_):
        for _ in range(4):
            yr.get(list(boxes.invoke(20)))

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(read_and_forget, range(4)))
    until(lambda: listed("objects") == [])
