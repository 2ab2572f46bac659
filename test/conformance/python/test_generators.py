"""Generators: functions and methods that ``yield`` give references to their items while they run."""

from __future__ import annotations

import asyncio
import os

import pytest
import yr
from node import until
from yr.exception import GeneratorFinished
from yr.fnruntime import GeneratorEndError
from yr.generator import ObjectRefGenerator
from yr.object_ref import ObjectRef

pytestmark = pytest.mark.usefixtures("driver")

AHEAD = 64  # how many items a producer may be ahead of its caller


@yr.invoke
def count(n):
    yield from range(n)


@yr.invoke
async def count_async(n):
    for k in range(n):
        await asyncio.sleep(0)
        yield k


@yr.invoke
def fail_after(n):
    yield from range(n)
    raise LookupError("no more fish")


@yr.invoke
def double(n):
    return 2 * n


@yr.instance
class Tap:
    """Gives numbers and knows how many, and whether it was told to stop."""

    def __init__(self):
        self.given, self.closed, self.go = 0, False, asyncio.Event()

    async def run(self, n, size=0):
        try:
            for k in range(n):
                self.given += 1
                yield bytes(size) if size else k
        finally:
            self.closed = True

    async def wait(self):
        yield "first"
        await self.go.wait()
        yield "second"

    async def let(self):
        self.go.set()

    async def state(self):
        return self.given, self.closed


@pytest.mark.parametrize("function", [count, count_async], ids=["sync", "async"])
def test_items_come_in_order_and_once(function):
    items = function.invoke(300)
    assert isinstance(items, ObjectRefGenerator)
    assert [yr.get(ref) for ref in items] == list(range(300))
    with pytest.raises(StopIteration):
        next(items)


def test_an_item_is_there_while_the_function_still_runs():
    tap = Tap.invoke()
    items = tap.wait.invoke()
    assert yr.get(next(items)) == "first"
    tap.let.invoke()
    assert yr.get(next(items)) == "second"


def test_several_coroutines_read_their_generators_at_once():
    tap = Tap.invoke()

    async def read():
        return [await ref async for ref in tap.run.invoke(100)]

    async def main():
        return await asyncio.gather(*(read() for _ in range(3)))

    assert asyncio.run(main()) == [list(range(100))] * 3


def test_an_item_is_an_object_like_any_other():
    refs = list(count.invoke(5))
    assert yr.get([double.invoke(ref) for ref in refs]) == [0, 2, 4, 6, 8]
    assert yr.wait(refs)[1] == []


def test_what_the_function_raises_is_raised_by_the_next_item():
    items = fail_after.invoke(2)
    first, second, third = next(items), next(items), next(items)
    assert yr.get([first, second]) == [0, 1]
    with pytest.raises(LookupError, match="no more fish"):
        yr.get(third)
    with pytest.raises(LookupError, match="no more fish"):
        yr.get(double.invoke(third))
    for _ in range(2):
        with pytest.raises(StopIteration):
            next(items)


def test_the_death_of_the_worker_is_the_next_item():
    @yr.invoke(invoke_options=yr.InvokeOptions(retry_times=3))
    def die():
        yield 1
        os._exit(3)

    first, second = die.invoke()
    assert yr.get(first) == 1
    with pytest.raises(yr.YRRuntimeError, match="exit code 3"):  # not begun anew: that would repeat an item
        yr.get(second)


def test_the_call_itself_has_no_value():
    items = count.invoke(3)
    assert len(list(items)) == 3
    marker = ObjectRef(items.get_generator_id().encode())
    with pytest.raises(GeneratorEndError, match="generator stop : "):
        yr.get(marker)

    async def read():
        await marker

    with pytest.raises(GeneratorFinished):
        asyncio.run(read())


def test_a_producer_waits_for_a_slow_reader():
    tap = Tap.invoke()
    items = tap.run.invoke(10 * AHEAD)
    until(lambda: yr.get(tap.state.invoke())[0] == AHEAD)
    assert yr.get(next(items)) == 0
    assert yr.get(tap.state.invoke()) == (AHEAD, False)
    assert [yr.get(ref) for ref in items] == list(range(1, 10 * AHEAD))


def test_large_items_wait_earlier():
    tap = Tap.invoke()
    items = tap.run.invoke(20, 6 << 20)
    until(lambda: yr.get(tap.state.invoke())[0] == 3)  # the one that passes 16 MiB is the last
    assert sum(len(yr.get(ref)) for ref in items) == 20 * (6 << 20)


def test_dropping_a_generator_ends_the_function():
    tap = Tap.invoke()
    items = tap.run.invoke(1000)
    next(items)
    del items
    until(lambda: yr.get(tap.state.invoke())[1])
    assert yr.get(tap.state.invoke())[0] < 200


def test_calls_behind_a_generator_are_not_held_up_by_its_reader():
    @yr.instance
    class Ordered:
        def run(self, n):
            yield from range(n)

        def add(self, a, b):
            return a + b

    one = Ordered.invoke()
    items = one.run.invoke(3 * AHEAD)
    assert yr.get(one.add.invoke(1, 2)) == 3  # it runs after the generator, which nobody reads
    assert len(list(items)) == 3 * AHEAD


def test_a_cancelled_generator_says_so():
    items = Tap.invoke().run.invoke(1000)
    next(items)
    yr.cancel(items)
    with pytest.raises(yr.YRRuntimeError, match="the obj has been cancelled"):
        yr.get(list(items))


def test_references_inside_items_are_kept():
    @yr.invoke
    def boxes(n):
        for k in range(n):
            yield [yr.put(bytes([k]) * 100_000)]

    opened = [yr.get(yr.get(ref)[0]) for ref in boxes.invoke(5)]
    assert [bytes(b[:1]) for b in opened] == [bytes([k]) for k in range(5)]
