"""Starts of tasks and waits for them that travel as frames of the session, from threads and from coroutines."""

import asyncio
import datetime
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import TIMEOUT, until
from yr import tasks
from yr._base import idempotency
from yr._core.process.current import current
from yr._core.transport import actor_frames, http

pytestmark = pytest.mark.usefixtures("node")


@yr.task(worker_concurrency=100)
async def echo(value, gate=""):
    import os

    while gate and not os.path.exists(gate):
        await asyncio.sleep(0.01)
    if value == "fail":
        raise ValueError("as asked")
    return value


async def through(value, gate=""):
    return await (await echo.start_async(value, gate))


async def each(values, gate=""):
    return await asyncio.wait_for(asyncio.gather(*(through(value, gate) for value in values)), TIMEOUT)


def pending():
    return len(current().actor_frames._pending)


@pytest.fixture
def over_http(monkeypatch):
    """The targets of the requests that have used HTTP since the function was declared."""
    monkeypatch.setattr(idempotency, "thread_check", None)  # an earlier test may have run actors in this process
    assert echo.start(0).result(TIMEOUT) == 0
    targets, exchange = [], http.KeptConnection.exchange

    def recorded(self, method, target, *rest):
        targets.append(target)
        return exchange(self, method, target, *rest)

    monkeypatch.setattr(http.KeptConnection, "exchange", recorded)
    yield targets
    until(lambda: pending() == 0)


def test_threads_and_several_loops_get_their_own_results(over_http):
    def work(n):
        values = [[n, {"turn": turn}] for turn in range(10)]
        got = asyncio.run(each(values)) if n % 2 else [echo.start(value).result(TIMEOUT) for value in values]
        return got == values

    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(work, range(8)))
    assert over_http == []


def test_a_coroutine_needs_no_thread_unless_its_arguments_may_run_code(over_http, monkeypatch):
    jobs, to_thread = [], asyncio.to_thread
    monkeypatch.setattr(asyncio, "to_thread", lambda job, *args: jobs.append(job.__name__) or to_thread(job, *args))
    assert (asyncio.run(each([1, "a", (None, [2.5])])), jobs) == ([1, "a", (None, [2.5])], [])
    others = [datetime.date(2027, 1, 5), list(range(1000))]
    assert (asyncio.run(each(others)), jobs) == (others, ["start", "start"])


def test_a_failure_and_a_refusal_reach_the_coroutine(over_http):
    with pytest.raises(tasks.Failed, match="as asked"):
        asyncio.run(through("fail"))
    with pytest.raises(yr.exception.YRValueError, match="priority"):
        asyncio.run(echo.options(priority=1000).start_async(1))


def test_requests_beyond_the_limits_use_http(over_http, monkeypatch):
    assert asyncio.run(each(range(300))) == list(range(300))
    assert over_http == []  # threads use frames too
    monkeypatch.setattr(actor_frames, "MAX_PAYLOAD", 10)
    assert asyncio.run(through(1)) == 1
    assert set(over_http) == {"/yr/v1/tasks", "/yr/v1/tasks/wait"}


def test_large_results_arrive_together(over_http):
    @yr.task(worker_concurrency=100)
    async def large(n):
        return bytes([n]) * (7 << 20)

    async def results():
        return await asyncio.gather(*large.map(range(12)))

    assert [(len(result), set(result)) for result in asyncio.run(results())] == [(7 << 20, {n}) for n in range(12)]


def test_an_older_node_is_asked_over_http(over_http, monkeypatch):
    monkeypatch.setitem(current().session.welcome, "task_requests", False)
    assert (echo.start(1).result(TIMEOUT), asyncio.run(through(2)), pending()) == (1, 2, 0)
    assert set(over_http) == {"/yr/v1/tasks", "/yr/v1/tasks/wait"}


def test_a_cancelled_wait_is_withdrawn_and_its_task_goes_on(over_http, tmp_path):
    run = echo.start(1, str(tmp_path / "gate"))

    async def give_up():
        waiting = asyncio.ensure_future(run)
        while not pending():
            await asyncio.sleep(0)
        waiting.cancel()

    asyncio.run(give_up())
    until(lambda: pending() == 0, 5)  # the wait itself lasts 10 s
    (tmp_path / "gate").touch()
    assert run.result(TIMEOUT) == 1


def test_a_cancelled_start_still_starts_its_task(over_http):
    async def give_up():
        starting = asyncio.ensure_future(echo.options(key="abandoned").start_async(7))
        await asyncio.sleep(0)
        starting.cancel()

    asyncio.run(give_up())
    assert tasks.Run(until(lambda: list(tasks.search("abandoned")))[0].id).result(TIMEOUT) == 7


def test_coroutines_start_each_task_once_through_a_crash_of_the_daemon(node, over_http, tmp_path):
    gate, before = tmp_path / "gate", len(list(tasks.search(name="echo")))

    async def crash_meanwhile():
        waiting = asyncio.ensure_future(each(range(20), str(gate)))
        await through(0)
        starting = asyncio.ensure_future(each(range(20)))
        for _ in range(3):  # until the starts are sent
            await asyncio.sleep(0)
        node.crash()
        gate.touch()
        return await waiting, await starting

    assert asyncio.run(crash_meanwhile()) == (list(range(20)), list(range(20)))
    assert len(list(tasks.search(name="echo"))) == before + 41
    until(lambda: not current().session.resuming)
    over_http.clear()
    assert (asyncio.run(through(1)), over_http) == (1, [])


def test_a_coroutine_in_a_worker_gets_its_result():
    assert yr.get(yr.invoke(lambda: asyncio.run(each(range(3)))).invoke(), TIMEOUT) == [0, 1, 2]
