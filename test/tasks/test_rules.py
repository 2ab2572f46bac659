"""The rules of tasks, each checked on a real node and in yr.testing, and generated programs that keep a ledger."""

import asyncio
import dataclasses
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import test_agents
import yr
import yr.testing
from node import TIMEOUT, until
from yr import actors, tasks
from yr._workloads.tasks.data import client, errors
from yr._workloads.tasks.steps import attempt

FOREVER = 86400


@pytest.fixture(params=["simulator", "node"], autouse=True)
def controller(request):
    if request.param == "node":
        yield request.getfixturevalue("node")
    else:
        with yr.testing.Simulator() as simulator:
            yield simulator


@dataclasses.dataclass
class Ledger:
    """A payment service in files. It drops a request whose key it knows."""

    folder: Path

    def write(self, *words):
        with open(self.folder / "ledger", "a") as file:
            file.write(" ".join(words) + "\n")

    def lines(self, kind):
        lines = map(str.split, dict.fromkeys((self.folder / "ledger").read_text().splitlines()))
        return [words[1:] for words in lines if words[0] == kind]

    def names(self, kind):
        return [words[0] for words in self.lines(kind)]

    def is_first(self, kind, name):
        first = name not in self.names(kind)
        self.write(kind, name)
        return first

    def standing(self):
        """Return the names of the charges without a refund. No charge may have two refunds."""
        refunded = [charge for _, charge, _ in self.lines("refund")]
        assert len(refunded) == len(set(refunded)), self.lines("refund")
        return sorted(name for name, key in self.lines("charge") if key not in refunded)


@pytest.fixture
def ledger(tmp_path):
    (tmp_path / "ledger").touch()
    return Ledger(tmp_path)


def crash():
    if not client.local:
        os._exit(1)
    attempt.host.current().crash()
    raise errors.Halt("the worker has crashed")


def refund(result, ledger, name, fault=""):
    if fault == "undo is down" and not ledger.lines("repaired"):
        raise ConnectionError("the service is down")
    if fault == "undo always crashes" and not ledger.lines("refund"):
        crash()
    if result is tasks.UNKNOWN:
        ledger.write("unknown", name)
    else:
        assert result == name
    ledger.write("refund", name, tasks.undone_step_key(), tasks.step_key())
    if fault == "undo crashes" and ledger.is_first("fault", name):
        crash()
    if fault == "undo raises" and ledger.is_first("fault", name):
        raise ConnectionError("the answer is lost")


@yr.step(undo=refund, undo_interrupted=True)
def charge(ledger, name, fault=""):
    if fault == "declined" or (fault == "crashes, then declined" and ledger.lines("fault")):
        raise tasks.Fatal("declined")
    if fault == "raises" and ledger.is_first("fault", name):
        raise ConnectionError("refused")
    ledger.write("charge", name, tasks.step_key())
    if fault.startswith("crashes") and ledger.is_first("fault", name):
        crash()
    if fault == "hangs" and ledger.is_first("fault", name):
        tasks.sleep(FOREVER)
    return name


async def charge_slowly(ledger, name):
    """Charge. The first answer never comes."""
    ledger.write("charge", name, tasks.step_key())
    if ledger.is_first("fault", name):
        await asyncio.sleep(FOREVER)
    return name


@yr.step(undo=refund, undo_interrupted=True, timeout=0.2)
def time_out(ledger, name):
    while True:
        pass


@yr.step
async def fail_after(ledger, name):
    while name not in ledger.names("fault"):
        await asyncio.sleep(0.005)
    if ledger.is_first("sibling", name):
        raise ConnectionError("the sibling fails")


async def beside_a_failure(ledger, name):
    await asyncio.gather(
        yr.step(undo=refund, undo_interrupted=True)(charge_slowly)(ledger, name), fail_after(ledger, name)
    )


@yr.task(backoff=0.001, max_backoff=0.002)
def once(body, *args):
    return body(*args)


@yr.task(retries=20, crashes=40, backoff=0.001, max_backoff=0.002)
def retried(body, *args):
    return body(*args)


def ended(run):
    try:
        run.result(TIMEOUT)
    except (tasks.Failed, tasks.Cancelled):
        return run.status().state
    return "succeeded"


def asleep(run):
    until(lambda: "sleeps" in run.status().reason)
    return run


def charge_and_fail(ledger, *faults):
    for name, fault in zip("abc", faults):
        charge(ledger, name, fault)
    raise tasks.Fatal("no courier")


@pytest.mark.parametrize(
    ("fault", "refunds", "unknown"),
    [
        ("", "ba", ""),
        ("declined", "a", ""),
        ("crashes", "ba", ""),
        ("crashes, then declined", "ba", "b"),
        ("undo always crashes", "ab", ""),
    ],
)
def test_what_may_have_happened_is_undone(ledger, fault, refunds, unknown):
    assert ended(once.start(charge_and_fail, ledger, "", fault)) == "failed"
    assert (ledger.names("refund"), ledger.names("unknown"), ledger.standing()) == (list(refunds), list(unknown), [])


@pytest.mark.parametrize("body", [time_out, beside_a_failure])
def test_an_interrupted_step_is_undone_without_a_result(ledger, body):
    assert ended(once.start(body, ledger, "a")) == "failed"
    assert ledger.names("unknown") == ledger.names("refund") == ["a"]


def test_a_cancelled_step_is_undone_and_a_retry_has_a_new_key(ledger):
    run = once.start(charge, ledger, "a", "hangs")
    until(lambda: run.status() and ledger.lines("fault"))
    run.cancel()
    assert (ended(run), ledger.names("unknown"), ledger.standing()) == ("cancelled", ["a"], [])
    assert (ended(run.retry()), ledger.standing(), run.status().warnings) == ("succeeded", ["a"], ())


def test_a_task_that_succeeds_names_its_interrupted_step(ledger):
    def body():
        try:
            time_out(ledger, "a")
        except tasks.StepTimedOut:
            charge(ledger, "b")

    run = once.start(body)
    assert ended(run) == "succeeded"
    assert run.status().warnings[0].startswith("NotUndone: the task went on after time_out 1 was")
    with pytest.raises(tasks.TaskError, match="ended without success"):
        run.undo()


def test_a_failing_undo_blocks_no_other_and_one_command_runs_the_rest(ledger, controller):
    run = once.start(charge_and_fail, ledger, "", "undo is down", "")
    assert (ended(run), ledger.standing()) == ("failed", ["b"])
    assert "not undone: charge 2;" in run.status().warnings[0]
    ledger.write("repaired", "now")
    if client.local:
        run.undo()
    else:
        controller.yr("tasks", "undo", run.id)
    assert (ended(run), ledger.standing(), run.status().warnings) == ("failed", [], ())
    assert "no courier" in run.status().error
    with pytest.raises(tasks.TaskError, match="steps left to undo"):
        run.undo()


def test_a_halted_task_can_be_given_up(ledger):
    def body():
        charge(ledger, "b" if ledger.lines("charge") else "a")
        tasks.wait_for("go")

    run = asleep(once.start(body))
    run.send("go")
    assert (ended(run), ledger.standing()) == ("failed", ["a"])
    run.undo()
    assert (ended(run), ledger.standing()) == ("failed", [])


@pytest.mark.parametrize("timeout", [None, TIMEOUT])
def test_a_replay_sees_the_failure_of_a_task_that_was_retried_since(ledger, timeout):
    def body(other):
        try:
            outcome = other.result(timeout)
        except tasks.Failed:
            outcome = "failed"
        tasks.wait_for("go")
        return outcome

    other = once.start(charge, ledger, "a", "raises")
    assert ended(other) == "failed"
    run = asleep(once.start(body, other))
    assert other.retry().result(TIMEOUT) == "a"
    run.send("go")
    assert run.result(TIMEOUT) == "failed"


def test_a_retry_has_the_results_of_a_task_that_was_deleted(ledger, controller):
    async def body(other):
        seen = [other.result(), other.result(TIMEOUT), *await tasks.join([other]), await other]
        charge(ledger, "a", "raises")
        return seen

    other = yr.task(project="brief", name="seven")(lambda: 7).start()
    other.result(TIMEOUT)
    run = once.start(body, other)
    assert ended(run) == "failed"
    if client.local:
        del controller._controller.tasks[other.id]
    else:
        controller.yr("tasks", "undeploy", "brief")
        until(lambda: not list(tasks.search(project="brief")))
    assert run.retry().result(TIMEOUT) == [7] * 4


def test_results_that_are_too_large_for_the_journal_are_fetched_again():
    def body(other):
        size = len(other.result())
        tasks.wait_for("go")
        return size

    other = once.start(bytes, 4 << 20)
    run = asleep(once.start(body, other))
    run.send("go")
    assert run.result(TIMEOUT) == 4 << 20


@dataclasses.dataclass
class Cents:
    total: int = 0


class Till(actors.Actor[Cents]):
    def add(self, cents: int) -> int:
        self.state.total += cents
        return self.state.total


def test_requests_inside_a_step_and_its_undo_take_effect_once(ledger):
    def send(cents):
        till = Till.named("shop")
        till.add(cents)
        till.add(cents)
        actors.tell_stored(till.add, cents)
        ledger.write("started", once.start(abs, cents).id)
        if ledger.is_first("fault", str(cents)):
            crash()

    def body():
        yr.step(undo=lambda *_: send(100), undo_interrupted=False)(send)(1)
        raise tasks.Fatal("no courier")

    actors.register(Till)
    assert ended(once.start(body)) == "failed"
    until(lambda: Till.named("shop").add(0) >= 303)
    assert (Till.named("shop").add(0), len(ledger.names("started"))) == (303, 2)


class Journal(actors.Actor[Cents]):
    @actors.topic("takings")
    def add(self, cents: int) -> None:
        self.state.total += cents

    @actors.topic("takings")
    def add_tip(self, _: int) -> None:
        self.state.total += 1000

    def total(self) -> int:
        return self.state.total


def test_a_task_and_its_steps_publish_once(ledger):
    @yr.step
    def announce():
        actors.publish("takings", 1)
        actors.publish("takings", 1)
        if ledger.is_first("fault", "step"):
            crash()

    def body():
        announce()
        actors.publish("takings", 10)
        if ledger.is_first("fault", "task"):
            crash()
        actors.publish("takings", 100)

    actors.register(Journal)
    journal = Journal.named("shop")
    assert journal.total() == 0
    once.start(body).result(TIMEOUT)
    until(lambda: journal.total() % 1000 >= 100 and journal.total() > 4000)
    assert journal.total() == 4112


# Generated programs.

FAULTS = ["", "", "", "raises", "raises", "crashes", "undo raises", "undo crashes"]
KINDS = ["step", "threads", "child", "sibling", "sleep", "nested", "nested-wait", "times"]
SEVERAL = ("threads", "nested", "nested-wait", "times", "tools")  # the kinds with three charges


@yr.step(retries=1, backoff=0)
def charge_nested(ledger, charges):
    charge(ledger, *charges[0])
    if charges[1:]:
        charge_nested(ledger, charges[1:])


@yr.step
async def charge_around_a_wait(ledger, charges):
    charge(ledger, *charges[0])
    await tasks.sleep(0.11)
    await asyncio.gather(*(asyncio.to_thread(charge, ledger, *one) for one in charges[1:]))


@yr.step(undo=lambda result, _, *args: refund(result, *args), undo_interrupted=True)
def charge_at(when, ledger, name, fault):
    return charge.__wrapped__(ledger, name, fault)


@yr.step
def charge_with_times(when, ledger, charges):
    charge_at(time.time(), ledger, *charges[0])
    charge_at(int(time.time() * 1000), ledger, *charges[1])
    charge_at(when, ledger, *charges[2])


async def charge_in_tools(ledger, charges):
    from pydantic_ai import Agent
    from yr.pydantic_ai import Durability

    async def pay() -> None:
        charge(ledger, *charges[0])
        charge(ledger, *charges[1])

    async def delegate() -> None:
        await Agent("test", name="clerk", tools=[pay], capabilities=[Durability()]).run("Pay")

    async def tip() -> None:
        charge(ledger, *charges[2])

    await Agent("test", name="boss", tools=[delegate, tip], capabilities=[Durability()]).run("Go")


def generate(chance, kinds):
    """Return the parts of a program. Each has a kind, and the names and faults of its charges."""
    kinds = chance.choices(kinds, k=chance.randint(2, 5))
    return [
        (kind, [(f"{kind}-{at}-{n}", chance.choice(FAULTS)) for n in range(3 if kind in SEVERAL else 1)])
        for at, kind in enumerate(kinds)
    ]


async def interpret(ledger, program):
    for kind, charges in program:
        name, fault = charges[0]
        if kind == "threads":
            with ThreadPoolExecutor(2) as pool:
                list(pool.map(lambda one: charge(ledger, *one), charges))
        elif kind == "child":
            await tasks.join([retried.start(charge, ledger, name, fault)])
        elif kind == "nested":
            charge_nested(ledger, charges)
        elif kind == "nested-wait":
            await charge_around_a_wait(ledger, charges)
        elif kind == "times":
            charge_with_times(int(tasks.now().timestamp()), ledger, charges)
        elif kind == "tools":
            await charge_in_tools(ledger, charges)
        elif kind == "sibling":
            await beside_a_failure(ledger, name)
        else:
            charge(ledger, name, fault)
        if kind == "sleep":
            await tasks.sleep(0.01)
    if not await tasks.wait_for("approval"):
        raise tasks.Fatal("rejected")


NESTED = {"crashes": 40, "backoff": 0.001, "max_backoff": 0.002, "memory": 512}
nested_once = yr.task(name="nested_once", **NESTED)(lambda body, *args: body(*args))
nested_retried = yr.task(name="nested_retried", retries=20, **NESTED)(lambda body, *args: body(*args))


def check_ledger(ledger, seed, kinds):
    chance = random.Random(seed)
    program = generate(chance, kinds)
    names = sorted(name for _, charges in program for name, _ in charges)
    nests = any(kind in SEVERAL[1:] for kind, _ in program)
    run = chance.choice([nested_once, nested_retried] if nests else [once, retried]).start(interpret, ledger, program)
    ending = chance.choice(["approve", "approve", "cancel"])
    until(lambda: settle(run))
    if ending == "cancel":
        run.cancel()
    elif run.status().state != "failed":
        run.send("approval", chance.random() < 0.5)
    for _ in range(len(names) + 2):  # each fault happens once
        if ended(run) == "succeeded":
            break
        of_children = sorted({name for name in ledger.names("charge") if name.startswith("child")})
        assert ledger.standing() == of_children, f"seed {seed}: {program}\n{run.status()}"
        run.retry()
        until(lambda: settle(run))
        if run.status().state != "failed":
            run.send("approval", True)
        elif "rejected" in run.status().error:  # a retry gets the same event
            assert ledger.standing() == of_children, f"seed {seed}: {program}\n{run.status()}"
            return
    assert (ledger.standing(), run.status().warnings) == (names, ()), f"seed {seed}: {program}\n{run.status()}"


def settle(run):
    """Return whether a task has failed or waits for its approval."""
    if client.local:
        tasks.sleep(60)
    status = run.status()
    return status.state == "failed" or '"approval"' in status.reason


WITH_TOOLS = pytest.param(["tools", "tools", "nested-wait", "times"], marks=test_agents.pytestmark)


@pytest.mark.parametrize("kinds", [KINDS, WITH_TOOLS], ids=["steps", "tools"])
def test_each_charge_has_happened_once_or_was_undone_once(tmp_path, kinds):
    seeds = (40 if client.local else 4) * (4 if os.environ.get("YR_LONG") else 1)
    if "tools" in kinds:  # each crash of a real worker costs an import of seconds
        seeds = 15 if client.local else 1
    for seed in range(seeds):
        folder = tmp_path / str(seed)
        folder.mkdir()
        (folder / "ledger").touch()
        check_ledger(Ledger(folder), seed, kinds)
