"""A worker's event loop, with one attempt at a time and with many."""

import asyncio
import contextvars
import logging
import os
import subprocess
import sys
import threading
import time
import types

import anyio
import pytest
import yr
from node import TIMEOUT, until
from yr import tasks
from yr._workloads.tasks.steps import attempt, sequencer

pytestmark = pytest.mark.usefixtures("node")


@yr.task(concurrency=1)
async def alone(body, *args):
    return await body(*args)


@yr.task(worker_concurrency=20, crashes=1)
async def shared(body, *args):
    return await body(*args)


both = pytest.mark.parametrize("task", [alone, shared], ids=["alone", "shared"])


def of_worker(name, create):
    """Return a value that lives as long as the worker, like the global of a module."""
    values = vars(sys.modules.setdefault("worker_globals", types.ModuleType("worker_globals")))
    if name not in values:
        values[name] = create()
    return values[name]


@yr.step
async def echo(value):
    return value


@yr.step
async def held(gate):
    tasks.progress(os.getpid())
    while not gate.exists():
        await asyncio.sleep(0.02)


def workers_of(runs):
    return {next(run.progress()) for run in runs}


def asleep(run):
    until(lambda: "sleeps" in run.status().reason)


@both
def test_a_client_with_background_work_serves_later_attempts(task):
    def connect():
        async def serve():
            for number in range(100):
                reply = await requests.get()
                await asyncio.sleep(0.001)
                reply.set_result(number)

        requests = asyncio.Queue()
        return requests, asyncio.create_task(serve())

    @yr.step
    async def request():
        reply = asyncio.get_running_loop().create_future()
        of_worker("client", connect)[0].put_nowait(reply)
        return await reply

    assert sorted(tasks.results(task.map([request] * 4), TIMEOUT)) == [0, 1, 2, 3]


class Client:
    """Answers requests from an asyncio task that another one has started, as the sessions of MCP do."""

    def __init__(self):
        self.requests, self.session = asyncio.Queue(), asyncio.create_task(self.connect())

    async def connect(self):
        await asyncio.gather(self.serve())

    async def serve(self):
        while True:
            await asyncio.sleep(0.01)
            while not self.requests.empty():
                self.requests.get_nowait().set_result(os.getpid())

    async def request(self):
        self.requests.put_nowait(reply := asyncio.get_running_loop().create_future())
        return await reply


@both
@pytest.mark.parametrize("in_step", [False, True])
def test_a_cancelled_task_leaves_the_client_that_it_opened(task, in_step, tmp_path):
    async def forgotten():
        try:
            await asyncio.sleep(3600)
        finally:
            print("cancelled")

    async def open_client():
        of_worker(tmp_path.name, Client)
        of_worker("kept", list).append(asyncio.create_task(forgotten()))
        await held(tmp_path / "never")

    @yr.step
    async def request():
        return await of_worker(tmp_path.name, Client).request()

    opener = task.start(yr.step(open_client) if in_step else open_client)
    (worker,) = workers_of([opener])
    opener.cancel()
    with pytest.raises(tasks.Cancelled):
        opener.result(TIMEOUT)
    assert (task.start(request).result(TIMEOUT), opener.logs()) == (worker, "cancelled\n")


@both
def test_asyncio_tasks_end_with_their_attempt(task):
    async def forgotten():
        try:
            await asyncio.sleep(3600)
        finally:
            print("cancelled")

    async def body():
        of_worker("kept", list).append(asyncio.create_task(forgotten()))
        await asyncio.sleep(0)

    run = task.start(body)
    run.result(TIMEOUT)
    assert run.logs() == "cancelled\n"


def test_a_plain_task_does_not_see_the_last_ones_context():
    @yr.task(concurrency=1)
    def swap(value):
        variable = of_worker("variable", lambda: contextvars.ContextVar("variable", default=None))
        before = variable.get()
        variable.set(value)
        return before

    assert tasks.results(swap.map("abc"), TIMEOUT) == [None] * 3


def test_attempts_have_their_own_context_output_and_cancellation(tmp_path):
    async def body(number):
        variable = of_worker("variable", lambda: contextvars.ContextVar("variable", default=None))
        assert variable.get() is None
        variable.set(number)
        print("before", number)
        await held(tmp_path / "gate")
        assert asyncio.all_tasks() == {asyncio.current_task()}
        await asyncio.to_thread(logging.error, "after %d", number)
        if number == 1:
            sys.exit(3)
        return variable.get(), tasks.current().id, tasks.current().number

    runs = shared.map([body] * 20, range(20))
    assert len(workers_of(runs)) == 1
    beyond_the_limit = shared.start(held, tmp_path / "gate")
    assert len(workers_of([runs[0], beyond_the_limit])) == 2
    runs[0].cancel()
    with pytest.raises(tasks.Cancelled):
        runs[0].result(TIMEOUT)
    (tmp_path / "gate").touch()
    with pytest.raises(tasks.Failed, match="SystemExit"):
        runs[1].result(TIMEOUT)
    for number, run in enumerate(runs[2:], 2):
        assert run.result(TIMEOUT) == (number, run.id, 1)
        first, second = run.logs().splitlines()
        assert first == f"before {number}"
        assert second.endswith(f"after {number}")


def test_a_crash_is_charged_only_to_its_cause(tmp_path):
    @yr.task(worker_concurrency=4, crashes=1)
    async def fragile(crashes):
        await held(tmp_path / str(crashes))
        if crashes:
            os._exit(1)
        return "done"

    culprit, *others = runs = fragile.map([True, False, False])
    assert len(workers_of(runs)) == 1
    (tmp_path / "True").touch()
    with pytest.raises(tasks.Failed):
        culprit.result(TIMEOUT)
    (tmp_path / "False").touch()
    assert tasks.results(others, TIMEOUT) == ["done", "done"]


@both
def test_an_async_undo_runs_on_the_workers_loop(task, tmp_path):
    async def refund(_):
        (tmp_path / "refund").write_text(str(of_worker("loop", asyncio.get_running_loop) is asyncio.get_running_loop()))

    @yr.step(undo=refund, undo_interrupted=True)
    async def charge():
        of_worker("loop", asyncio.get_running_loop)

    async def body():
        await charge()
        raise ValueError("out of stock")

    with pytest.raises(tasks.Failed, match="out of stock"):
        task.start(body).result(TIMEOUT)
    assert (tmp_path / "refund").read_text() == "True"


async def on_an_event(kind=asyncio.Event):
    async def listen():
        await tasks.wait_for("go")
        event.set()

    event = kind()
    await asyncio.gather(listen(), event.wait())


async def on_an_anyio_event():
    await on_an_event(anyio.Event)


async def on_a_lock(kind=asyncio.Lock):
    async def locked(function):
        async with lock:
            await function("go")

    lock = kind()
    await asyncio.gather(locked(tasks.wait_for), locked(echo))


async def on_a_semaphore():
    await on_a_lock(asyncio.Semaphore)


async def after_thread_pools():
    await anyio.to_thread.run_sync(yr.step(os.getpid))
    await asyncio.to_thread(yr.step(os.getppid))
    await tasks.wait_for("go")


async def on_wrapped_tasks():
    await asyncio.wait([asyncio.gather(asyncio.shield(tasks.wait_for("go")), echo(1))])


@both
@pytest.mark.parametrize(
    "body", [on_an_event, on_an_anyio_event, on_a_lock, on_a_semaphore, after_thread_pools, on_wrapped_tasks]
)
def test_a_waiting_task_gives_its_worker_up(task, body):
    run = task.start(body)
    asleep(run)
    run.send("go")
    run.result(TIMEOUT)
    assert run.status().attempts == 1


@both
def test_a_task_stays_awake_for_an_event_that_a_thread_sets(task):
    async def body():
        event, approval = asyncio.Event(), asyncio.ensure_future(tasks.wait_for("never"))
        timer = threading.Timer(0.1, asyncio.get_running_loop().call_soon_threadsafe, [event.set])
        timer.daemon = True
        timer.start()
        await event.wait()
        return approval.cancel()

    assert task.start(body).result(TIMEOUT)


@both
def test_a_task_stays_awake_for_a_thread_that_ends_while_the_worker_polls(task):
    async def body():
        from yr._workloads.tasks.steps.sequencer import Sequencer

        event, polls, loop = asyncio.Event(), threading.Event(), asyncio.get_running_loop()
        thread = threading.Thread(target=lambda: polls.wait() and loop.call_soon_threadsafe(event.set), daemon=True)
        decide = Sequencer._decide_by_time

        def decide_after_the_thread(sequencer, steps):
            if sequencer._waits:
                Sequencer._decide_by_time = decide
                polls.set()
                thread.join()
            return decide(sequencer, steps)

        thread.start()
        Sequencer._decide_by_time = decide_after_the_thread
        approval = asyncio.ensure_future(tasks.wait_for("never"))
        await event.wait()
        return approval.cancel()

    assert task.start(body).result(TIMEOUT)


async def in_an_anyio_thread():
    await anyio.to_thread.run_sync(time.sleep, 0.3)


async def in_a_subprocess():
    await (await asyncio.create_subprocess_exec("sleep", "0.3")).wait()


def future_of_a_pipe():
    loop, process = asyncio.get_running_loop(), subprocess.Popen(["sleep", "0.3"], stdout=subprocess.PIPE)
    future = loop.create_future()

    def resolve():
        loop.remove_reader(process.stdout)
        future.set_result(process.communicate())

    loop.add_reader(process.stdout, resolve)
    return future


async def in_wait():
    await asyncio.wait([future_of_a_pipe()])


async def in_wait_for():
    await asyncio.wait_for(future_of_a_pipe(), None)


async def in_as_completed():
    await next(iter(asyncio.as_completed([future_of_a_pipe()])))


@both
@pytest.mark.parametrize("wait", [in_an_anyio_thread, in_a_subprocess, in_wait, in_wait_for, in_as_completed])
def test_a_task_stays_awake_for_a_future_that_none_of_its_coroutines_resolves(task, wait):
    async def body():
        approval = asyncio.ensure_future(tasks.wait_for("never"))
        await wait()
        return approval.cancel()

    assert task.start(body).result(TIMEOUT)


@both
def test_collections_of_asyncio_replay_in_the_same_order(task):
    async def body():
        started = [asyncio.create_task(echo(n)) for n in range(12)]
        done, _ = await asyncio.wait(set(started))
        shielded, _ = await asyncio.wait([asyncio.shield(echo(n)) for n in range(12)])
        order = [await one for one in (*done, *shielded, *asyncio.as_completed(started))]
        recorded = await echo(order)
        await tasks.wait_for("go")
        return recorded == order

    run = task.start(body)
    asleep(run)
    run.send("go")
    assert run.result(TIMEOUT)


def test_races_replay_as_they_ran_among_other_attempts():
    @yr.step
    async def slow(seconds, seen):
        await asyncio.sleep(seconds)

    async def body(seed):
        async def branch(name):
            for turn in range(4):
                step, limit = slow(delays[(seed + name * turn) % 3], tuple(seen)), delays[(name + turn) % 3]
                try:
                    await asyncio.wait_for(step, limit or None)
                    seen.append(name)
                except asyncio.TimeoutError:
                    seen.append(-name)

        delays, seen = (0, 0.01, 0.03), []
        await asyncio.gather(*map(branch, (1, 2, 3)))
        recorded = await echo(tuple(seen))
        await tasks.wait_for("go")
        return recorded == tuple(seen)

    runs = shared.map([body] * 20, range(20))
    for run in runs:
        asleep(run)
    for run in runs:
        run.send("go")
    assert all(tasks.results(runs, TIMEOUT))


def test_a_parent_may_await_a_child_in_its_worker_but_not_block():
    async def body():
        child = tasks.find("shared").start(echo, 7)
        try:
            child.result()
        except ValueError as e:
            return await child, "await run" in str(e)

    assert shared.start(body).result(TIMEOUT) == (7, True)


def test_worker_concurrency_is_checked():
    for value in 0, 1001, "8":
        with pytest.raises(ValueError, match="1 to 1000"):
            yr.task(worker_concurrency=value)
    with pytest.raises(TypeError, match="async def"):
        yr.task(worker_concurrency=2)(os.getpid)
    with pytest.raises(ValueError, match="crashes of at least 1"):
        yr.task(worker_concurrency=2, crashes=0)(on_a_lock).start()


@both
def test_an_error_between_two_decisions_fails_the_attempt(task):
    async def body():
        def fail(_):
            raise MemoryError("no record")

        await echo(1)
        sequencer.of(attempt.current())._decide_by_time = fail
        await asyncio.sleep(0.01)

    with pytest.raises(tasks.Failed, match=r"could not continue the attempt: MemoryError\('no record'\)"):
        task.start(body).result(TIMEOUT)
