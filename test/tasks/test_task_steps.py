"""What a later attempt gets from steps, children and cancellations, with code as people write it."""

import asyncio
import datetime
import functools
import os
import random
import signal
import sqlite3
import subprocess
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yr
from node import TIMEOUT, until
from yr import actors, tasks

pytestmark = pytest.mark.usefixtures("node")


@pytest.fixture
def book(tmp_path):
    (tmp_path / "book").touch()
    return tmp_path / "book"


def write(book, *words):
    with open(book, "a") as f:
        print(*words, file=f)


def lines(book):
    return book.read_text().splitlines()


def first():
    return tasks.current().number == 1


def fail_once():
    if first():
        raise ConnectionError("something else is away")


@yr.task(retries=2, backoff=0)
def host(body, *args):
    """One version, and so one worker, for all programs here."""
    return body(*args)


def result(body, *args):
    return host.start(body, *args).result(TIMEOUT)


@yr.step
def pay(book, who, **_):
    write(book, who)
    return f"receipt of {who}"


@yr.step
def card(book, bank):
    if bank == "shaky" and first():
        raise KeyError(bank)
    write(book, bank)
    return bank


def test_a_failure_that_the_task_went_on_from_is_replayed(book):
    def body():
        for bank in ("shaky", "other"):
            try:
                paid = card(book, bank)
                break
            except KeyError as e:
                seen = e.args
        fail_once()
        return paid, seen

    assert (result(body), lines(book)) == (("other", ("shaky",)), ["other"])


def test_the_failure_that_ended_an_attempt_is_tried_again(book):
    def body():
        try:
            return pay(book, card(book, "shaky"))
        except KeyError:
            pay(book, "apology")
            raise

    assert (result(body), lines(book)) == ("receipt of shaky", ["apology", "shaky", "shaky"])


def test_clocks_and_connections_do_not_make_another_call(book):
    def body():
        now = datetime.datetime.now(datetime.timezone.utc)
        times = [time.time(), time.time_ns(), int(time.time()), time.monotonic(), now.isoformat(), now.date()]
        times += [now, now + datetime.timedelta(hours=1)]
        with sqlite3.connect(":memory:") as db, open(book) as file:
            pay(book, "ada", times=times, db=db, file=file, lock=threading.Lock(), tags={"a", "b", "c"})
        time.sleep(1.1 if first() else 0)
        fail_once()

    assert (result(body), lines(book)) == (None, ["ada"])


def test_other_arguments_stop_the_task_and_show_both_calls(book):
    def body():
        try:
            pay(book, "ada" if first() else "grace")
        except Exception:
            pay(book, "never")
        fail_once()

    run = host.start(body)
    with pytest.raises(tasks.Failed, match=r"StepMismatch.*pay\(.*'ada'\).*pay\(.*'grace'\)"):
        run.result()
    assert lines(book) == ["ada"]
    run.retry(from_step="pay").result()
    assert lines(book) == ["ada", "grace"]


def test_a_key_says_what_tells_calls_apart(book):
    keyed = yr.step(key=lambda who, request: who)(lambda who, request: write(book, who) or who)

    def body():
        paid = [keyed(who, uuid.uuid4()) for who in ("ab" if first() else "cba")]
        fail_once()
        return paid

    assert (result(body), lines(book)) == (list("cba"), list("abc"))


def in_threads(serve, people):
    with ThreadPoolExecutor(3) as pool:
        return list(pool.map(serve, people))


def in_own_threads(serve, people):
    found = {}
    threads = [threading.Thread(target=lambda who=who: found.update({who: serve(who)})) for who in people]
    for act in ("start", "join"):
        for thread in threads:
            getattr(thread, act)()
    return [found[who] for who in people]


def in_coroutines(serve, people):
    async def main():
        return await asyncio.gather(*(asyncio.to_thread(serve, who) for who in people))

    return asyncio.run(main())


@pytest.mark.parametrize("together", [in_threads, in_own_threads, in_coroutines])
def test_racing_branches_get_their_own_outcomes_over_a_crash(book, together):
    ticket = yr.step(lambda: uuid.uuid4().hex)

    def serve(who):
        chance = random.Random(f"{who} {tasks.current().number}")
        time.sleep(chance.random() / 20)
        write(book, who, mine := ticket())
        time.sleep(chance.random() / 20)
        if who == 4 and first():
            os.kill(os.getpid(), signal.SIGKILL)
        return pay(os.devnull, mine)

    got = result(together, serve, range(8))
    tickets = dict(line.split() for line in lines(book))
    assert len(set(lines(book))) == 8
    assert got == [f"receipt of {tickets[str(who)]}" for who in range(8)]


def test_gather_over_data_that_has_changed(book):
    @yr.step
    async def charge(who):
        await asyncio.sleep(0.01)
        return write(book, who) or who

    async def body():
        paid = await asyncio.gather(*map(charge, "ab" if first() else "cba"))
        fail_once()
        return paid

    assert (result(body), sorted(lines(book))) == (list("cba"), list("abc"))


def test_a_step_has_retries_and_one_key_for_all_its_tries(book):
    @yr.step(retries=2, backoff=0.01)
    def shaky(at):
        write(book, tasks.step_key())
        if len(lines(book)) < 5:
            raise OSError

    assert result(lambda: (shaky(time.time()), shaky(time.time()), tasks.current().number)[2]) == 2
    *same, other = lines(book)
    assert (len(same), len(set(same)), other in same) == (5, 1, False)
    with pytest.raises(ValueError, match="only inside of a step"):
        tasks.step_key()
    with pytest.raises(ValueError, match="retries is 101"):
        yr.step(retries=101)


def test_children_start_once_and_one_that_failed_is_retried(book, node):
    @yr.task
    def child(n):
        write(book, n)
        if n == 1 and first():
            raise OSError
        return n

    run = host.start(lambda: tasks.results([*child.map(range(3)), child.start(3)]))
    assert run.result(TIMEOUT) == [0, 1, 2, 3]
    assert sorted(lines(book)) == list("01123")
    assert len(list(tasks.search(parent=run.id))) == 4
    assert "child.start(3)" in node.yr("tasks", "show", run.id)


class Purse(actors.Actor):
    def add(self, cents, book):
        self.state["cents"] = self.state.get("cents", 0) + cents
        if victims := lines(Path(book)):  # the task dies after the change, and before it hears of it
            Path(book).write_text("")
            os.kill(int(victims[0]), signal.SIGKILL)
        return self.state["cents"]

    def cents(self):
        return self.state.get("cents", 0)


def test_a_call_of_an_actor_changes_it_once_and_a_read_may_be_made_again(book):
    actors.register(Purse)
    purse = actors.ref("Purse", "ada")

    def body():
        purse = actors.ref("Purse", "ada")
        actors.tell_stored(actors.ref("Purse", "grace").add, 1, os.devnull)
        if first():
            write(book, os.getpid())
        sums = [purse.add(5, str(book)), asyncio.run(purse.add.aio(5, str(book)))]
        assert purse.cents() > 10
        return sums

    run = host.start(body)
    until(lambda: run.status().state == "failed")
    assert purse.add(1, str(book)) == 11
    assert run.retry().result(TIMEOUT) == [5, 10]
    assert (purse.cents(), actors.ref("Purse", "grace").cents()) == (11, 1)


def test_show_lists_steps_and_retry_from_runs_them_again(book, node):
    def body():
        for who in "abc":
            pay(book, who)
        assert len(lines(book)) > 3

    run = host.start(body)
    until(lambda: run.status().state == "failed")
    assert "'receipt of b'" in node.yr("tasks", "show", run.id)
    assert "no such step" in node.yr("tasks", "retry", run.id, "--from", "ship", status=1)
    node.yr("tasks", "retry", run.id, "--from", "pay 2")
    assert (run.result(), lines(book)) == (None, list("abcbc"))


def swallows(book, wait):
    for who in range(5):
        try:
            wait()
            pay(book, who)
        except Exception:
            pay(book, "by other means")


def catches(book, wait):
    try:
        wait()
    except tasks.Cancelled:
        pay(book, "refund")
    pay(book, "goes on")


def raises_again(book, wait):
    try:
        wait()
    except Exception:
        pay(book, "refund")
        raise


def ends_finally(book, wait):
    try:
        swallows(book, wait)
    finally:
        pay(book, "refund")


async def awaits(book, wait):
    try:
        await (wait() if wait.func is tasks.sleep else asyncio.sleep(3600))
    finally:
        pay(book, "refund")


@pytest.mark.parametrize("sleep", [time.sleep, tasks.sleep])
@pytest.mark.parametrize("body", [swallows, catches, raises_again, ends_finally, awaits])
def test_a_cancelled_task_only_tidies_up(book, body, sleep):
    run = host.start(lambda: tasks.progress(1) or body(book, functools.partial(sleep, 3600)))
    next(run.progress())
    until(lambda: sleep is time.sleep or "sleeps" in run.status().reason)
    run.cancel()
    with pytest.raises(tasks.Cancelled):
        run.result(TIMEOUT)
    assert lines(book) == ([] if body is swallows else ["refund"])


def test_nothing_of_a_timed_out_attempt_runs_beside_its_retry(book):
    def lives(pid):
        try:
            with open(f"/proc/{pid}/stat") as f:
                return f.read().rpartition(")")[2].split()[0] != "Z"
        except OSError:
            return False

    @yr.task(timeout=1, retries=1, backoff=0)
    def slow():
        if not first():
            return [pid for pid in lines(book) if lives(pid)]
        for new in (False, True):
            write(book, subprocess.Popen(["sleep", "60"], start_new_session=new).pid)
        write(book, os.getpid())
        threading.Thread(target=time.sleep, args=(60,)).start()
        return time.sleep(60)

    assert slow.start().result(TIMEOUT) == []
