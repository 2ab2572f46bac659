"""Steps and waits inside of steps, on a real node and in yr.testing."""

import asyncio
import contextlib
import os
import threading
import time

import pytest
import yr
import yr.testing
from node import TIMEOUT, until
from yr import tasks
from yr._workloads.tasks.data import client, errors
from yr._workloads.tasks.steps import attempt


@pytest.fixture(params=["simulator", "node"], autouse=True)
def controller(request):
    if request.param == "node":
        yield request.getfixturevalue("node")
    else:
        with yr.testing.Simulator(strict=False) as simulator:
            yield simulator


@pytest.fixture
def book(tmp_path):
    (tmp_path / "book").touch()
    return tmp_path / "book"


def note(book, kind, value=""):
    """Add an entry, and return how many of its kind there are."""
    with open(book, "a") as file:
        file.write(f"{kind}:{value}\n")
    return len(read(book, kind))


def read(book, kind):
    return [line.partition(":")[2] for line in book.read_text().splitlines() if line.startswith(f"{kind}:")]


def fail_once(book, how="raise"):
    if note(book, how) > 1:
        return
    if how == "raise":
        raise ConnectionError("refused")
    if not client.local:
        os._exit(1)
    attempt.host.current().crash()
    raise errors.Halt("the worker has crashed")


@yr.step
def mail(book):
    note(book, "mail", tasks.step_key())


@yr.step
def refund(_, book, cents):
    note(book, "refund", tasks.undone_step_key())


@yr.step(undo=refund, undo_interrupted=True)
def charge(book, cents):
    note(book, "charge", tasks.step_key())
    return cents


def call(body, *args):
    return body(*args)


nested = yr.task(name="nested", strict=True, backoff=0.001)(call)


@yr.task(strict=True, worker_concurrency=4)
async def shared(body, *args):
    return await body(*args)


def asleep(run, event):
    until(lambda: "sleeps" in (reason := run.status().reason) and f'"{event}"' in reason)
    return run


def fails(run, text):
    with pytest.raises(tasks.Failed, match=text):
        run.result(TIMEOUT)
    return run


@pytest.mark.parametrize("how", ["raise", "crash"])
def test_each_has_its_own_key_and_is_not_repeated(book, how):
    @yr.step(retries=1, backoff=0)
    def outer():
        total = charge(book, 5) + charge(book, 5)
        note(book, "id", charge(book, tasks.uuid()))
        fail_once(book, how)
        return total

    assert nested.start(lambda: outer() + outer() + charge(book, 5)).result(TIMEOUT) == 25
    assert len(read(book, "charge")) == len(set(read(book, "charge"))) == 7
    assert read(book, "id")[0] == read(book, "id")[1] != read(book, "id")[2]


def test_a_retry_repeats_only_the_nested_steps_that_were_undone(book):
    @yr.step
    def outer():
        note(book, "outer", tasks.step_key())
        mail(book)
        return yr.step(lambda: charge(book, 5) + charge(book, 3))()

    run = fails(nested.start(lambda: (outer(), fail_once(book), tasks.wait_for("go"))), "refused")
    assert read(book, "refund") == read(book, "charge")[::-1]
    asleep(run.retry(), "go").send("go")
    assert run.result(TIMEOUT)[0] == 8
    first, second = read(book, "outer")
    assert (first, len(read(book, "mail")), len(set(read(book, "charge")))) == (second, 1, 4)


def test_a_reopened_step_is_replayed_with_the_time_of_the_retry(book):
    @yr.step(undo=print, undo_interrupted=True)
    def clock():
        return int(time.time() * 1000)

    @yr.step
    def outer(_):
        mail(book)
        charge(book, 1)

    run = fails(nested.start(lambda: (outer(clock()), fail_once(book), tasks.wait_for("go"))), "refused")
    asleep(run.retry(), "go").send("go")
    run.result(TIMEOUT)
    assert (len(read(book, "mail")), len(read(book, "charge"))) == (1, 2)


def test_a_retry_can_begin_at_a_nested_step(book):
    run = fails(nested.start(lambda: (yr.step(call)(mail, book), fail_once(book))), "refused")
    run.retry(from_step="mail").result(TIMEOUT)
    assert len(set(read(book, "mail"))) == 2


def test_a_failure_is_replayed_once_its_fallback_has_run(book):
    @yr.step(retries=1, backoff=0)
    def outer():
        try:
            yr.step(lambda: 1 / (note(book, "card") - 1))()
        except ZeroDivisionError:
            mail(book)
        yr.step(fail_once)(book)

    nested.start(outer).result(TIMEOUT)
    assert [len(read(book, kind)) for kind in ("card", "mail", "raise")] == [1, 1, 2]


@pytest.mark.parametrize("in_thread", [False, True])
def test_a_failed_try_leaves_nothing_that_the_next_one_duplicates(book, in_thread):
    def is_held():
        return not read(book, "raise") if in_thread else len(read(book, "slow")) == 1

    @yr.step
    def blocking():
        note(book, "slow", tasks.step_key())
        while is_held():
            threading.Event().wait(0.01)

    @yr.step
    async def slow():
        note(book, "slow", tasks.step_key())
        while is_held():
            await asyncio.sleep(0.01)

    async def sibling():
        await (asyncio.to_thread(blocking) if in_thread else slow())
        mail(book)

    async def late():
        while len(read(book, "raise")) < 2:
            await asyncio.sleep(0.01)  # a busy loop would stop the simulated clock
        charge(book, 1)

    async def fail():
        while not read(book, "slow"):
            await asyncio.sleep(0)
        fail_once(book)

    @yr.step(retries=1, backoff=0)
    async def outer():
        await asyncio.gather(sibling(), late(), fail())

    nested.start(outer).result(TIMEOUT)
    assert [len(set(read(book, kind))) for kind in ("slow", "mail", "charge")] == [1, 1, 1]


def other_arguments(book):
    charge(book, note(book, "try"))
    fail_once(book)


def other_path(book):
    if note(book, "try") == 1:
        charge(book, 1)
        fail_once(book)


def own_cleanup(book):
    charge(book, 1)
    try:
        fail_once(book)
    except ConnectionError:
        mail(book)
        raise


@pytest.mark.parametrize(
    ("body", "error"), [(other_arguments, "StepMismatch"), (other_path, "DifferentPath"), (own_cleanup, "AfterCleanup")]
)
def test_a_try_that_cannot_build_on_the_last_one_is_stopped(book, body, error):
    fails(nested.start(yr.step(retries=1, backoff=0)(body), book), error)
    assert len(read(book, "charge")) == 1


@yr.step
def approve(book):
    charge(book, 1)
    with contextlib.suppress(BaseException):
        return [tasks.wait_for("first"), tasks.wait_for("second")]


async def approve_in_parallel(book):
    @yr.step
    async def ask(event):
        return await tasks.wait_for(event)

    @yr.step
    async def pay():
        await asyncio.sleep(0.02)
        charge(book, 1)

    @yr.step
    async def outer():
        return (await asyncio.gather(ask("first"), pay(), return_exceptions=True))[0]

    return await asyncio.gather(outer(), ask("second"))


@pytest.mark.parametrize("ending", ["send", "cancel"])
@pytest.mark.parametrize(
    ("task", "body"), [(nested, approve), (nested, approve_in_parallel), (shared, approve_in_parallel)]
)
def test_a_step_waits_without_a_worker(book, task, body, ending):
    run = task.start(body, book)
    if client.local:
        tasks.sleep(1)
    until(lambda: "sleeps" in run.status().reason)
    assert len(read(book, "charge")) == 1
    run.send("first", 1)
    asleep(run, "second")
    if ending == "send":
        run.send("second", 2)
        assert (run.result(TIMEOUT), len(read(book, "charge")), run.status().warnings) == ([1, 2], 1, ())
    else:
        run.cancel()
        with pytest.raises(tasks.Cancelled):
            run.result(TIMEOUT)
        assert read(book, "refund") == read(book, "charge")


def test_sleeping_does_not_renew_a_steps_retries(book):
    @yr.step(retries=2, backoff=0)
    def outer():
        try:
            tasks.wait_for("never", 0.15)
        except tasks.NoEvent:
            note(book, "timeout")
            raise

    fails(nested.start(outer), "NoEvent")
    assert len(read(book, "timeout")) == 3


def test_a_nested_timeout_leaves_the_outer_one_in_force():
    @yr.step(timeout=3600)
    def inner(hangs):
        while hangs:
            threading.Event().wait(0.01)

    @yr.step(timeout=0.2)
    def outer():
        inner(False)
        with contextlib.suppress(tasks.StepTimedOut):
            inner(True)

    fails(nested.start(outer), "outer took longer")


def test_a_transaction_refuses_a_step_whose_undo_it_would_lose(book):
    def engine():
        import sqlalchemy

        return sqlalchemy.create_engine(f"sqlite:///{book}.db")

    run = nested.start(tasks.transaction(engine)(lambda _: charge(book, 1)))
    fails(run, "NestedStep: charge .* outside of the transaction")
    assert not read(book, "charge")


@pytest.mark.edition("0.4")
def test_without_the_option_a_strict_task_stops_before_the_harm(book):
    strict = yr.task(name="strict", strict=True)(call)
    fails(strict.start(yr.step(call), charge, book, 1), "NestedStep: charge .* undo")
    fails(strict.start(yr.step(lambda: (mail(book), mail(book)))), "NestedStep: mail .* same step_key")
    fails(strict.start(yr.step(lambda: tasks.wait_for("go"))), "nested_steps=True")
    assert (len(read(book, "charge")), len(read(book, "mail"))) == (0, 1)
    assert strict.start(yr.step(undo=print, undo_interrupted=True)(call), charge, book, 1).result(TIMEOUT) == 1


@pytest.mark.parametrize("options", [{"retries": 3}, {"timeout": 60}, {"no_retry": KeyError}], ids=str)
@pytest.mark.edition("0.4")
def test_a_strict_task_is_told_which_option_an_inner_step_loses(options):
    @yr.step(**options)
    async def awaited():
        return 0

    for inner in yr.step(**options)(lambda: 0), lambda: asyncio.run(awaited()):
        run = yr.task(name="strict", strict=True)(call).start(yr.step(call), inner)
        assert run.result(TIMEOUT) == 0
        (warning,) = run.status().warnings
        assert f"without its {next(iter(options))}," in warning and "nested_steps=True" in warning


@pytest.mark.parametrize(("option", "mails", "warnings"), [(True, 1, 0), (None, 2, 1), (False, 2, 0)])
@pytest.mark.edition("0.4")
def test_a_finished_inner_step_is_never_repeated_unless_the_user_knows(book, option, mails, warnings):
    @yr.step(retries=3, backoff=0.001)
    def fails_once():
        assert note(book, "try") > 1

    task = yr.task(strict=True, nested_steps=option, retries=1, backoff=0.001)(call)
    run = task.start(yr.step(lambda: (mail(book), fails_once())))
    run.result(TIMEOUT)
    assert (len(read(book, "mail")), len(run.status().warnings)) == (mails, warnings)


@pytest.mark.parametrize(("option", "warnings"), [(None, {"NestedStep"}), (False, set())])
@pytest.mark.edition("0.4")
def test_without_the_option_other_tasks_keep_their_keys(book, option, warnings):
    outer = yr.step(lambda: charge(book, 1) and charge(book, 2) and tasks.step_key())
    run = yr.task(nested_steps=option)(call).start(outer)
    assert [run.result(TIMEOUT)] * 2 == read(book, "charge")
    assert {text.partition(":")[0] for text in run.status().warnings} == warnings


@pytest.mark.parametrize("controller", ["node"], indirect=True)
@pytest.mark.edition("0.4")
def test_a_move_never_repeats_an_inner_step_with_another_key(book):
    def release(**options):
        task = yr.task(name="moving", strict=True, **options)(call)
        task.start(int).result(TIMEOUT)
        return task

    @yr.step
    def outer():
        return charge(book, 1) + charge(book, tasks.wait_for("price"))

    plain = release()
    stopped = fails(plain.start(yr.step(lambda: (mail(book), mail(book)))), "NestedStep")
    sleeping = asleep(plain.start(lambda: tasks.wait_for("go") or outer()), "go")
    release(nested_steps=True)
    with pytest.raises(tasks.TaskError, match="would run again with new keys"):
        stopped.move()
    stopped.move(force=True)

    sleeping.move()
    sleeping.send("go")
    asleep(sleeping, "price")
    release(retries=7)  # without the option again
    sleeping.move()
    sleeping.send("price", 2)
    assert sleeping.result(TIMEOUT) == 3
    assert len(read(book, "charge")) == len(set(read(book, "charge"))) == 2
