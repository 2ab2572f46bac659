import asyncio
import contextvars
import threading
from concurrent.futures import ThreadPoolExecutor

import cloudpickle
import pytest
import yr
from yr import batching

FOREVER = 3600  # a batch begins only when it is full


def together(call, items):
    """Call in threads; return each result or exception."""
    with ThreadPoolExecutor(len(items)) as threads:
        futures = [threads.submit(call, item) for item in items]
        return [future.exception() or future.result() for future in futures]


def gather(*calls):
    async def main():
        return await asyncio.gather(*(call() for call in calls), return_exceptions=True)

    return asyncio.run(main())


def test_each_caller_gets_its_own_result():
    sizes = []

    @yr.batch(max_size=4, max_wait=FOREVER)
    def double(numbers):
        sizes.append(len(numbers))
        return [2 * n for n in numbers]

    assert together(double, range(12)) == [2 * n for n in range(12)]
    assert sizes == [4, 4, 4]


def test_a_lone_call_runs_after_the_wait():
    @yr.batch
    def add(a, b=10):
        return [x + y for x, y in zip(a, b)]

    assert (add(1), add(1, 2), add(b=3, a=1)) == (11, 3, 4)
    with pytest.raises(TypeError):
        add(1, 2, 3)


def test_each_object_has_batches_of_its_own_and_its_class_can_be_pickled():
    class Model:
        def __init__(self, factor):
            self.factor = factor

        @yr.batch(max_size=2, max_wait=FOREVER)
        async def scale(self, numbers):
            return [(self.factor * n, len(numbers)) for n in numbers]

    two, ten = (cloudpickle.loads(cloudpickle.dumps(Model))(factor) for factor in (2, 10))
    calls = [lambda m=model, n=n: m.scale(n) for n in (1, 2) for model in (two, ten)]
    assert gather(*calls) == [(2, 2), (10, 2), (4, 2), (20, 2)]


def test_an_exception_among_the_results_fails_its_caller_alone():
    @yr.batch(max_size=3, max_wait=FOREVER)
    def check(numbers):
        return [n or ValueError("zero") for n in numbers]

    assert [repr(got) for got in together(check, [1, 0, 2])] == ["1", "ValueError('zero')", "2"]


@pytest.mark.parametrize("split", [False, True])
def test_a_batch_that_raises_fails_whole_unless_it_may_be_split(split):
    def invert(numbers):
        return [1 / n for n in numbers]

    async def invert_async(numbers):
        return invert(numbers)

    batched, items = yr.batch(max_size=5, max_wait=FOREVER, split=split), [1, 2, 0, 4, 5]
    call = batched(invert_async)
    for results in together(batched(invert), items), gather(*(lambda n=n: call(n) for n in items)):
        good = [got for got in results if not isinstance(got, ZeroDivisionError)]
        assert good == ([1, 0.5, 0.25, 0.2] if split else [])


@pytest.mark.parametrize("returned, said", [([1], "1 results for 2 inputs"), (None, "a NoneType"), ("ab", "a str")])
def test_a_wrong_number_of_results_fails_the_batch(returned, said):
    call = yr.batch(lambda _: returned, max_size=2, max_wait=FOREVER)
    assert [said in str(got) for got in together(call, [1, 2])] == [True, True]


def test_callers_that_have_left_are_dropped():
    seen = []

    @yr.batch(max_size=4, max_wait=FOREVER)
    async def note(names):
        seen.append(names)
        return names

    async def main():
        left = contextvars.copy_context()
        left.run(batching.caller_left.set, lambda: True)
        cancelled, gone = asyncio.create_task(note("cancelled")), left.run(asyncio.create_task, note("gone"))
        await asyncio.sleep(0)
        cancelled.cancel()
        assert await asyncio.gather(note("a"), note("b")) == ["a", "b"]
        with pytest.raises(BrokenPipeError):
            await gone

    asyncio.run(main())
    assert seen == [["a", "b"]]


def test_a_loop_that_closes_leaves_no_queue():
    @yr.batch(max_wait=FOREVER)
    async def never(items):
        return items

    async def main():
        waiting = asyncio.create_task(never(1))
        await asyncio.sleep(0)
        assert batching._queues and not waiting.done()

    for thread in threading.enumerate():
        if thread.name.startswith("batch of"):
            thread.join()
    asyncio.run(main())
    assert not batching._queues


@pytest.mark.parametrize(
    "make",
    [
        lambda: yr.batch(max_size=0),
        lambda: yr.batch(max_wait=-1),
        lambda: yr.batch(8),
        lambda: yr.batch(lambda self: []),
        lambda: yr.batch(lambda *items: []),
    ],
)
def test_bad_options_are_refused_where_they_are_written(make):
    with pytest.raises((TypeError, ValueError)):
        make()
