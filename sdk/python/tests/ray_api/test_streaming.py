"""Retries and windows of generators."""

import os
import sys

import cloudpickle
import pytest

from . import ray

pytestmark = pytest.mark.usefixtures("node")

cloudpickle.register_pickle_by_value(sys.modules[__name__])


def flaky(attempt, fault):
    for number in range(5):
        if number == 3 and attempt() == 1:
            if fault == "crash":
                os._exit(1)
            raise KeyError(fault)
        yield number


@ray.remote(max_restarts=1, max_task_retries=1)
class Source:
    def plain(self, *args):
        yield from flaky(*args)

    @ray.method(retry_exceptions=[KeyError])
    def declared(self, *args):
        yield from flaky(*args)

    @ray.method(_generator_backpressure_num_objects=2)
    def counted(self, attempt):
        for _ in range(30):
            yield attempt()

    def timed(self):
        stats = yield 0
        yield stats.object_creation_dur_s


@ray.remote(max_restarts=1, max_task_retries=1)
class AsyncSource:
    async def plain(self, *args):
        for number in flaky(*args):
            yield number


@pytest.mark.parametrize("fault", ["crash", "exception"])
@pytest.mark.parametrize("kind", [None, Source, AsyncSource], ids=["task", "actor", "async"])
def test_a_retry_delivers_each_item_once(attempt, kind, fault):
    actor = kind and kind.remote()
    items = (actor.plain if actor else ray.remote(flaky)).options(retry_exceptions=fault != "crash")
    assert [ray.get(ref) for ref in items.remote(attempt, fault)] == [0, 1, 2, 3, 4]
    assert attempt() == 3


def test_a_decorator_allows_retries(attempt):
    source = Source.remote()
    assert ray.get(list(source.declared.remote(attempt, "exception"))) == [0, 1, 2, 3, 4]


def test_a_window_holds_while_other_calls_wait(attempt, tmp_path):
    source = Source.remote()
    items, behind = source.counted.remote(attempt), source.__ray_ready__.remote()
    next(items)
    assert ray.wait([behind], timeout=0.3)[1] == [behind]
    for taken, _ in enumerate(items, 2):
        assert (tmp_path / "attempts").stat().st_size <= taken + 2
    assert taken == 30


@pytest.mark.parametrize("retries", [False, True])
def test_a_yield_gives_the_time_to_store_its_item(retries):
    source = Source.remote()
    _, seconds = ray.get(list(source.timed.options(retry_exceptions=retries).remote()))
    assert seconds > 0
