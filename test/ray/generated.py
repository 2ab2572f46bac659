"""generated.py OUTPUT FIRST_SEED COUNT: runs seeded programs of Ray's core API, and writes what each step saw.

A step never depends on timing or on an earlier outcome, so one seed gives the same list on every correct system.
"""

import asyncio
import collections
import dataclasses
import json
import os
import random
import signal
import sys
import tempfile
import time
import zlib
from pathlib import Path

import numpy as np
import ray
from ray.util import ActorPool, placement_group, placement_group_table, remove_placement_group
from ray.util.queue import Queue
from ray.util.scheduling_strategies import PlacementGroupSchedulingStrategy

STEPS = 25
TIMEOUT = 60


class DeclinedError(Exception):
    pass


@dataclasses.dataclass
class Point:
    x: int
    tags: tuple


ERRORS = [ValueError, KeyError, ZeroDivisionError, DeclinedError, OSError, RuntimeError, TimeoutError, AssertionError]
VALUES = [
    *(None, True, 0, -(2**70), 1.5, float("nan"), 2j, "", "größe", "x" * 200_000),
    *(b"", b"bytes", b"y" * 300_000, (), [], (1, [2, (3,)]), {1: b"a", "b": None}, {3}),
    *(range(3), Point(1, ("a",)), collections.OrderedDict(a=1), ValueError("a value, not a failure")),
    *(np.float32(2), np.arange(6).reshape(2, 3).T, np.arange(100_000), np.array([]), [np.ones(50_000), "z"]),
]


def describe(value):
    """Returns the exact type and the content of a value, and follows references."""
    if isinstance(value, ray.ObjectRef):
        return ["reference", outcome(lambda: get(value))]
    if isinstance(value, np.ndarray):
        return ["array", str(value.dtype), value.shape, zlib.crc32(value.tobytes())]
    if isinstance(value, (list, tuple)):
        return [type(value).__name__, *map(describe, value)]
    text = repr(value)
    return f"{type(value).__name__} {text if len(text) < 100 else zlib.crc32(text.encode())}"


def outcome(action):
    """Returns the description of a result, or the public classes that an except clause could name."""
    try:
        return describe(action())
    except Exception as error:
        return ["raises", *sorted({kind.__name__ for kind in type(error).__mro__[:-3] if kind.__name__[0] != "_"})]


def get(refs):
    return ray.get(refs, timeout=TIMEOUT)


@ray.remote
def collect(*arguments, keyword=None):
    return [type(argument).__name__ for argument in arguments], *arguments[:1], keyword


@ray.remote
def identity(value):
    return value


@ray.remote
def fail(kind):
    raise kind("planned")


@ray.remote
def nested(refs):
    return ray.get(identity.remote(refs[0]))


@ray.remote
def fail_at_first(path, failures, kind):
    with open(path, "a") as attempts:
        attempts.write("x")
    if os.path.getsize(path) > failures:
        return "done"
    if kind is None:
        os._exit(1)
    raise kind("planned")


@ray.remote
def stream(values, kind):
    for value in values:  # noqa: UP028 (Ray sends a value into the generator, which a list cannot take)
        yield value
    if kind:
        raise kind("planned")


@ray.remote
def run_until_cancelled(path):
    Path(path).touch()
    for _ in range(100 * TIMEOUT):
        time.sleep(0.01)


@ray.remote
def add_through(handles, amount):
    return ray.get(handles[0].add.remote(amount))


class Account:
    def __init__(self, balance=0):
        self.balance = balance + 0

    def add(self, amount):
        self.balance += amount
        return self.balance

    def echo(self, value):
        return value

    @ray.method(num_returns=2)
    def pair(self):
        return self.balance, None

    def count(self, end):
        yield self.balance
        yield end

    def leave(self):
        ray.actor.exit_actor()

    def crash(self):
        os._exit(1)


class AsyncAccount(Account):
    async def echo(self, value):
        await asyncio.sleep(0)
        return value


class Program:
    """Each method whose name starts with `step_` is one kind of step."""

    def __init__(self, seed, folder):
        self.random = random.Random(seed)
        self.choose = self.random.choice
        self.folder = folder
        self.refs = [ray.put(seed)]
        self.actor = self.new_actor()

    def steps(self):
        return self.random.choices([name for name in dir(self) if name.startswith("step_")], k=STEPS)

    def new_actor(self, *arguments, **options):
        kind, threads = self.choose([(Account, {}), (Account, {"max_concurrency": 3}), (AsyncAccount, {})])
        return ray.remote(kind).options(**threads, **options).remote(*arguments)

    def new_path(self):
        return Path(self.folder, str(self.random.getrandbits(60)))

    def argument(self):
        return self.choose([self.choose(VALUES), self.choose(self.refs), [self.choose(self.refs)]])

    def keep(self, ref):
        self.refs.append(ref)
        return ref

    def step_put(self):
        return self.keep(ray.put(self.choose([*VALUES, [self.choose(self.refs)]])))

    def step_call(self):
        return self.keep(collect.remote(self.argument(), self.choose(VALUES), keyword=self.choose(VALUES)))

    def step_keyword(self):
        return self.keep(identity.remote(value=self.argument()))

    def step_fail(self):
        return self.keep(fail.remote(self.choose(ERRORS)))

    def step_nested(self):
        return self.keep(nested.remote([self.choose(self.refs)]))

    def step_several_results(self):
        values = self.choose([list, tuple])(self.random.choices(VALUES, k=self.choose([2, 2, 3])))
        return identity.options(num_returns=self.choose([1, 2, 2, 3])).remote(values)

    def step_wait(self):
        refs = self.random.sample(self.refs, self.random.randint(1, len(self.refs)))
        ray.wait(refs, num_returns=len(refs), timeout=TIMEOUT)
        wanted = self.random.randint(0, len(refs) + 1)
        return [len(part) for part in ray.wait(refs, num_returns=wanted, timeout=self.choose([None, 20.5]))]

    def step_await(self):
        async def read(ref):
            return await ref

        ref = self.choose(self.refs)
        return outcome(lambda: asyncio.run(read(ref))), outcome(lambda: ref.future().result(TIMEOUT))

    def step_generator(self):
        values = self.random.choices(VALUES, k=self.random.randint(0, 3))
        return list(stream.remote(values, self.choose([None, self.choose(ERRORS)])))

    def step_retry(self):
        path, retries, failures = self.new_path(), self.random.randint(0, 2), self.random.randint(0, 2)
        call = fail_at_first.options(max_retries=retries, retry_exceptions=self.choose([False, True, [KeyError]]))
        ref = call.remote(path, failures, self.choose([None, KeyError, KeyError, ValueError]))
        return describe(ref), path.read_text()

    def step_cancel(self):
        path, force = self.new_path(), self.random.random() < 0.3
        running = run_until_cancelled.remote(path)
        waiting = identity.options(resources={"absent": 1}).remote(1)
        deadline = time.monotonic() + TIMEOUT
        while not path.exists() and time.monotonic() < deadline:
            time.sleep(0.01)
        early = outcome(lambda: ray.get(running, timeout=0.01)), ray.wait([running], timeout=0)[0]
        ray.cancel(waiting)
        ray.cancel(running, force=force)
        return early, waiting, running

    def step_method(self):
        return self.keep(self.actor.echo.remote(self.argument()))

    def step_state(self):
        added = describe(self.actor.add.remote(self.choose([1, 2.5, "no number"])))
        return added, self.actor.pair.remote(), list(self.actor.count.remote(2))

    def step_pass_handle(self):
        return add_through.remote(self.choose([list, ray.put])([self.actor]), self.random.randint(1, 9))

    def step_constructor(self):
        return self.new_actor(self.choose([3, "no number", self.choose(self.refs)])).echo.remote(1)

    def step_end_actor(self):
        actor, self.actor = self.actor, self.new_actor()
        ended = describe(getattr(actor, self.choose(["leave", "crash"])).remote())
        return ended, actor.add.remote(1)

    def step_restart(self):
        actor = self.new_actor(10, max_restarts=1, max_task_retries=-1)
        before = get(actor.add.remote(1))
        ray.wait([actor.crash.options(max_task_retries=0).remote()], timeout=TIMEOUT)
        return before, actor.add.remote(2)

    def step_names(self):
        name = self.choose(["a", "with space/and slash", "n" * 200, "größe"]) + self.new_path().name
        space = self.choose([None, "other"])
        actor = self.new_actor(5, name=name, namespace=space)
        seen = [
            outcome(lambda: self.new_actor(name=name, namespace=space) is None),
            outcome(lambda: self.new_actor(name=name, namespace=space, get_if_exists=True).add.remote(1)),
            outcome(lambda: ray.get_actor(name).add.remote(1)),
        ]
        ray.kill(actor)
        deadline = time.monotonic() + TIMEOUT  # Ray frees the name some time after kill has returned
        while name in [row["name"] for row in ray.util.list_named_actors(True)] and time.monotonic() < deadline:
            time.sleep(0.01)
        return seen, outcome(lambda: ray.get_actor(name, space) is None)

    def step_group(self):
        bundles = [{"CPU": self.choose([0.5, 1])} for _ in range(self.random.randint(1, 2))]
        group = placement_group(bundles, self.choose(["PACK", "SPREAD", "STRICT_PACK"]))
        get(group.ready())
        inside = PlacementGroupSchedulingStrategy(group, self.choose([-1, 0, 0, 5]))
        cores = self.choose([0, 0.5, 0.5, 2])
        result = outcome(lambda: identity.options(num_cpus=cores, scheduling_strategy=inside).remote(1))
        state = placement_group_table(group)["state"]
        remove_placement_group(group)
        return result, group.bundle_count, state, placement_group_table(group)["state"]

    def step_pool(self):
        return list(ActorPool([self.actor]).map(lambda a, v: a.echo.remote(v), self.random.choices(VALUES, k=3)))

    def step_queue(self):
        queue = Queue(self.choose([0, 1, 2]))
        actions = [lambda: queue.put_nowait(self.choose(VALUES)), queue.get_nowait, queue.full, queue.qsize]
        actions += [lambda: queue.put(1, timeout=0.2), lambda: queue.get_nowait_batch(2)]
        return [outcome(self.choose(actions)) for _ in range(8)]

    def step_misuse(self):
        ref = self.refs[0]
        mistakes = {
            "direct call": lambda: identity(1),
            "direct method": lambda: self.actor.add(1),
            "missing argument": identity.remote,
            "wrong keyword": lambda: self.actor.add.remote(sum=1),
            "missing method": lambda: self.actor.missing,
            "get a value": lambda: ray.get(1),
            "get a list of values": lambda: ray.get([1]),
            "get nothing": lambda: ray.get([]),
            "put a reference": lambda: ray.put(ref),
            "put a generator": lambda: ray.put(n for n in ()),
            "wait for one": lambda: ray.wait(ref),
            "wait twice": lambda: ray.wait([ref, ref]),
            "wait for nothing": lambda: ray.wait([]),
            "negative timeout": lambda: ray.wait([ref], timeout=-1),
            "unknown option": lambda: identity.options(cores=1),
            "option of actors": lambda: identity.options(max_restarts=1),
            "negative cores": lambda: identity.options(num_cpus=-1),
            "kill a reference": lambda: ray.kill(ref),
            "cancel a value": lambda: ray.cancel(1),
            "second init": ray.init,
            "empty group": lambda: placement_group([]),
        }
        return [(name, outcome(mistakes[name])) for name in self.random.sample(list(mistakes), 5)]


def main(*arguments):
    signal.signal(signal.SIGINT, signal.default_int_handler)  # Ray cannot cancel tasks if its workers inherit SIG_IGN
    ray.init(num_cpus=4, include_dashboard=False, object_store_memory=500 << 20)
    run_programs(Program, *arguments)


def run_programs(program_class, output, first_seed, count):
    seen = {}
    for seed in range(int(first_seed), int(first_seed) + int(count)):
        with tempfile.TemporaryDirectory() as folder:
            program = program_class(seed, folder)
            for number, kind in enumerate(program.steps()):
                program.random.seed(f"{seed} {number}")
                name = f"seed {seed}, step {number}, {kind}"
                seen[name] = outcome(getattr(program, kind))
                print(name, seen[name], flush=True)
    Path(output).write_text(json.dumps(seen))


if __name__ == "__main__":
    main(*sys.argv[1:])
