"""A shared worker's exchanges, whichever thread reads them and replies. YR_SEED draws other programs."""

import asyncio
import collections
import os
import random
import time

import pytest
import yr
from node import TIMEOUT, until
from yr import tasks
from yr._workloads.tasks.data import client

pytestmark = pytest.mark.usefixtures("node")
SEED = int(os.environ.get("YR_SEED") or 1)


def note(ledger, name):
    with open(ledger, "a") as file:
        file.write(f"{name}\n")
    return name


def stored_steps(id):
    return [step["result"] for step in client.get(f"/{id}/steps") if step["outcome"] == "succeeded"]


@yr.step
def plain(ledger, name):
    return note(ledger, name)


@yr.step
async def at_once(ledger, name):
    return note(ledger, name)


@yr.step
async def slow(ledger, name):
    await asyncio.sleep(0.03)  # longer than an exchange stays open
    return note(ledger, name)


@yr.step
async def blocks_loop(ledger, name):
    time.sleep(0.03)
    return note(ledger, name)


@yr.step
async def large(ledger, name):
    return note(ledger, name).ljust(300_000)  # the reply does not fit into a frame


@yr.step
async def reads_on_loop(ledger, name):
    return note(ledger, yr.get(yr.put(name.ljust(200_000))).strip())


@yr.step
async def reads_in_thread(ledger, name):
    echo = yr.invoke(lambda text: text)
    return note(ledger, await asyncio.to_thread(lambda: yr.get(echo.invoke(name))))


async def plain_on_loop(ledger, name):
    return plain(ledger, name)


async def plain_in_thread(ledger, name):
    return await asyncio.to_thread(plain, ledger, name)


KINDS = [*[at_once] * 8, slow, blocks_loop, large, reads_on_loop, reads_in_thread, plain_on_loop, plain_in_thread]


@yr.task(worker_concurrency=100)
async def program(ledger, name, kinds):
    for number, kind in enumerate(kinds[:-1]):
        result = (await KINDS[kind](ledger, f"{name}.{number}")).strip()
        assert result == f"{name}.{number}"
        if number == 0:  # code that follows a step sees it on disk
            assert stored_steps(tasks.current().id)
    return await KINDS[kinds[-1]](ledger, f"{name}.{len(kinds) - 1}")


@pytest.mark.parametrize("at_a_time", [1, 40])
@pytest.mark.parametrize("crash", [False, True])
def test_each_step_of_generated_programs_runs_once(node, tmp_path, at_a_time, crash):
    draw, ledger, attempts = random.Random(SEED), tmp_path / "ledger", []
    programs = [draw.choices(range(len(KINDS)), k=draw.randint(1, 5)) for _ in range(max(15, 2 * at_a_time))]
    if crash:  # a call or an object of a step may fail with its daemon
        programs = [[0 if KINDS[k] in (reads_on_loop, reads_in_thread) else k for k in kinds] for kinds in programs]
    for first in range(0, len(programs), at_a_time):
        names = range(first, first + at_a_time)
        runs = [program.start(ledger, name, programs[name]) for name in names]
        if crash and first == at_a_time:
            node.crash()
        results = [result.strip() for result in tasks.results(runs, TIMEOUT)]
        assert results == [f"{name}.{len(programs[name]) - 1}" for name in names]
        assert [len(stored_steps(run.id)) for run in runs] == [len(programs[name]) for name in names]
        attempts += [run.status().attempts for run in runs]
    assert crash or set(attempts) == {1}
    counts = collections.Counter(ledger.read_text().split())
    for name, kinds in enumerate(programs):  # a lost attempt repeats at most the step that it was in
        repeats = [counts.pop(f"{name}.{number}") - 1 for number in range(len(kinds))]
        assert sum(repeats) < attempts[name]
    assert not counts


def test_a_crash_just_after_a_step_does_not_repeat_it(tmp_path):
    @yr.task(worker_concurrency=2)
    async def crashes(ledger):
        result = await at_once(ledger, "charge")
        if tasks.current().number == 1:
            os._exit(1)
        return result

    assert crashes.start(tmp_path / "ledger").result(TIMEOUT) == "charge"
    assert (tmp_path / "ledger").read_text() == "charge\n"


def test_only_a_last_step_does_not_wait_for_a_commit_of_its_own(tmp_path):
    @yr.task(worker_concurrency=2)
    async def watched(ledger):
        from yr._workloads.tasks.steps import attempt

        save = attempt.host.save_updates
        attempt.host.save_updates = lambda updates: (note(ledger, "saved"), save(updates))
        await at_once(ledger, "first")
        return await at_once(ledger, "last")

    run = watched.start(tmp_path / "ledger")
    assert run.result(TIMEOUT) == "last"
    assert (tmp_path / "ledger").read_text().split() == ["first", "saved", "last"]
    assert stored_steps(run.id) == ["'first'", "'last'"]


def test_progress_and_a_cancellation_pass_while_an_attempt_blocks_the_loop(tmp_path):
    @yr.step
    async def hold(gate):
        tasks.progress("held")
        until(gate.exists)

    @yr.task(worker_concurrency=2, concurrency=2)
    async def blocker(ledger, gate):
        await at_once(ledger, "before")  # the loop now reads the socket
        await hold(gate)
        await asyncio.sleep(3600)

    run = blocker.start(tmp_path / "ledger", tmp_path / "gate")
    assert next(run.progress()) == "held"  # only the main thread can have read and answered this exchange
    run.cancel()
    (tmp_path / "gate").touch()
    with pytest.raises(tasks.Cancelled):
        run.result(TIMEOUT)
