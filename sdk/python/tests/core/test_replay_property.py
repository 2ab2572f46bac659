"""Generated tasks do the same whether or not they are replayed. YR_PROGRAMS=5000 tries more of them."""

import asyncio
import datetime
import os
import random

import pytest
import yr
from yr import tasks
from yr._workloads.tasks.steps import sequencer
from yr.testing import Simulator

PROGRAMS = int(os.environ.get("YR_PROGRAMS", "24"))
DEPTH, LENGTH = 3, 3
EVENTS, START = "ab", datetime.datetime(2030, 1, 1)


def generate(chance, depth, concurrent):
    """A statement as nested tuples. Durations are random, so no two things happen at one time."""
    kinds = ["step", "step", "raise", "sleep", "event", "first", "child", "result", "clock"]
    kinds += ["slow step", "timer"] if concurrent else []
    if depth:
        kinds += ["sequence", "loop", "try", "if"] * 2 + (
            ["race", "gather", "timeout", "as completed"] * 3 if concurrent else []
        )
    parts = [generate(chance, depth - 1, concurrent) for _ in range(2)] if depth else []
    return chance.choice(kinds), chance.uniform(1, 20), chance.choice(EVENTS), *parts


class World:
    """What the steps of one run have done, and what each execution of the task has observed."""

    def __init__(self):
        self.effects, self.executions = [], []


world = World()


@yr.step
def act(place, seen, fails=False):
    world.effects.append((place, seen))
    if fails:
        raise KeyError(place)
    return len(place)


@yr.step
async def act_slowly(place, seen, seconds):
    await asyncio.sleep(seconds)
    world.effects.append((place, seen))
    return seconds


@yr.task
def child(place, seconds):
    tasks.sleep(seconds)
    return act(place, "child")


class Interpreter:
    """Every step gets a digest of all that the task has observed, so any difference in a replay changes an effect."""

    def __init__(self, concurrent):
        self.concurrent, self.seen = concurrent, []
        world.executions.append(self.seen)

    async def wait(self, outcome):
        return await outcome if self.concurrent else outcome

    async def run(self, statement, place):
        kind, seconds, event, *parts = statement
        try:
            value = await self.evaluate(kind, seconds, event, parts, place)
        except (tasks.NoEvent, yr.GetTimeoutError, asyncio.TimeoutError) as e:
            value = type(e).__name__
        self.seen.append((place, value))
        return value

    async def evaluate(self, kind, seconds, event, parts, place):
        seen = hash(repr(self.seen))
        if kind in ("step", "raise"):
            return act(place, seen, kind == "raise")
        if kind == "slow step":
            return await act_slowly(place, seen, seconds)
        if kind == "sleep":
            return await self.wait(tasks.sleep(seconds))
        if kind == "timer":
            return await asyncio.sleep(seconds)
        if kind == "event":
            return await self.wait(tasks.wait_for(event, timeout=seconds))
        if kind == "first":
            return (await self.wait(tasks.first(event, child.start(place, seconds), timeout=10.5)))[1]
        if kind == "child":
            return await self.wait(tasks.join([child.start(place, seconds)]))
        if kind == "result":
            run = child.start(place, seconds)
            return await asyncio.wait_for(run._result(), 10.5) if self.concurrent else run.result(10.5)
        if kind == "clock":
            return round(tasks.now().timestamp() % 1e4, 2)
        one, other = (lambda part=part, at=at: self.run(part, f"{place}.{at}") for at, part in enumerate(parts))
        if kind == "sequence":
            return await one(), await other()
        if kind == "loop":
            return [await one() for _ in range(2)]
        if kind == "if":
            return await (one if act(place, seen) % 4 == 1 else other)()
        if kind == "try":
            try:
                return await one()
            except KeyError as e:
                return e.args, await other()
        if kind == "timeout":
            return await asyncio.wait_for(one(), seconds)
        both = [asyncio.ensure_future(one()), asyncio.ensure_future(other())]
        if kind == "as completed":
            for finished in asyncio.as_completed(both):
                await asyncio.gather(finished, return_exceptions=True)
                self.seen.append([branch.done() for branch in both])
        elif kind == "race":
            for loser in sorted((await asyncio.wait(both, return_when=asyncio.FIRST_COMPLETED))[1], key=both.index):
                loser.cancel()
        return repr(await asyncio.gather(*both, return_exceptions=True))

    async def run_all(self, program):
        for at, statement in enumerate(program):
            try:
                await self.run(statement, str(at))
            except KeyError as e:
                self.seen.append(e.args)
        act("end", hash(repr(self.seen)))
        return self.seen


@yr.task(crashes=10_000)
def interpret(program, concurrent):
    coroutine = Interpreter(concurrent).run_all(program)
    if concurrent:
        return coroutine
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value


def simulate(seed, replay, crashes=None):
    global world
    world, chance, concurrent = World(), random.Random(seed), seed % 4 > 0
    program = [generate(chance, DEPTH, concurrent) for _ in range(LENGTH)]
    with Simulator(replay=replay, start=START) as sim:
        run = interpret.start(program, concurrent)
        if crashes:
            sim._worker.crashes = lambda running, _, stored: stored and running.task.id == run.id and crashes(running)
        for number in range(8):
            sim.skip(chance.uniform(0, 10))
            if run.status().state in ("waiting", "running"):
                run.send(chance.choice(EVENTS), number)
        result = run.result()
        sim.skip(100)
    return result, world


def has_timers(attempt):
    """A crash restarts asyncio's timers, also those in steps, which may rightly change who wins a later race."""
    return any(order._has_timers() or order._due for order in attempt.part(sequencer._by_loop).values())


@pytest.mark.parametrize("seed", range(PROGRAMS))
def test_a_task_does_the_same_however_often_it_is_replayed(seed):
    expected, plain = simulate(seed, replay=False)
    assert len(plain.executions) == 1
    for crashes in (None, lambda running: not has_timers(running.attempt)):
        result, replayed = simulate(seed, replay=True, crashes=crashes)
        assert result == expected
        assert sorted(replayed.effects, key=repr) == sorted(plain.effects, key=repr)


@pytest.mark.parametrize("seed", range(PROGRAMS))
def test_a_crash_after_every_record_changes_no_decision_that_a_step_has_built_on(seed):
    result, crashed = simulate(seed, replay=True, crashes=lambda _: True)
    prefixes = {hash(repr(result[:length])) for length in range(len(result) + 1)}
    assert {seen for _, seen in crashed.effects} - {"child"} <= prefixes
    assert len(crashed.executions) > 1
