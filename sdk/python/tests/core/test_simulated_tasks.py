"""Replay, compensation and the test kit, on tasks that run under yr.testing."""

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import datetime
import math
import random
import re
import sqlite3
import threading
import time
from datetime import timedelta

import msgpack
import pytest
import yr
from yr import tasks
from yr._pytest_plugin import yr_sim  # noqa: F401 - an installed package registers it by itself
from yr.testing import Simulator, Stuck

DAY = 86400
done = []


@pytest.fixture(autouse=True)
def sim(yr_sim):  # noqa: F811
    done.clear()
    return yr_sim


@yr.step
def do(what):
    done.append(what)
    return what


def start(body, *args, **options):
    return yr.task(name="body", **options)(body).start(*args)


def failure(run):
    with pytest.raises(tasks.Failed) as caught:
        run.result()
    return str(caught.value)


# The kit.


@yr.task
def subscription(user):
    for day in range(30):
        do(f"bill {user} {day}")
        with contextlib.suppress(tasks.NoEvent):
            return tasks.wait_for("cancel", timeout=timedelta(days=1))
    return "expired"


def test_time_is_skipped_and_events_arrive(sim):
    begun, ada, grace = sim.now, subscription.start("ada"), subscription.start("grace")
    sim.skip(timedelta(days=2, hours=1))
    ada.send("cancel", "too dear")
    assert tasks.results([ada, grace]) == ["too dear", "expired"]
    assert (len(done), sim.now - begun) == (33, timedelta(days=30))
    assert [step.outcome for step in sim.steps(ada)] == ["succeeded", "failed"] * 2 + ["succeeded"] * 2


def test_a_task_is_replayed_also_at_a_wait_whose_event_is_there():
    run = start(lambda: (done.append("top"), tasks.wait_for("a"), tasks.wait_for("a"))[1:])
    run.send("a", 1)
    run.send("a", 2)
    assert (run.result(), done) == ((1, 2), ["top"] * 3)


def test_steps_are_replaced(sim):
    @yr.step
    async def fetch():
        raise AssertionError

    async def body():
        return do("real"), await fetch()

    sim.replace(do, str.upper)
    sim.replace(fetch, lambda: 7)
    assert (start(body).result(), done) == (("REAL", 7), [])


@pytest.mark.parametrize(("recorded", "effects"), [(True, "ab"), (False, "aab")])
def test_a_crash_repeats_only_a_step_that_was_not_recorded(sim, recorded, effects):
    sim.crash_after(do, recorded=recorded)
    run = start(lambda: do("a") + do("b"))
    assert (run.result(), "".join(done), run.status().attempts) == ("ab", effects, 2)


def test_a_wait_that_cannot_end_is_an_error_that_says_why(sim):
    run = start(lambda: tasks.wait_for("approval"))
    with pytest.raises(yr.GetTimeoutError):
        run.result(DAY)
    with pytest.raises(Stuck, match='event "approval"'):
        run.result()
    with pytest.raises(ValueError, match="does not simulate"):
        run.logs()
    with pytest.raises(ValueError, match="inside of another"), Simulator():
        pass


def test_threads_and_async_tests_wait_on_the_simulated_clock():
    def threaded():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return list(pool.map(lambda days: tasks.sleep(days * DAY) or do(days), (2, 1)))

    async def test():
        return await (await yr.task(threaded).start_async())

    assert (asyncio.run(test()), done) == ([2, 1], [1, 2])


def test_a_task_times_out_on_the_simulated_clock():
    with pytest.raises(tasks.TimedOut):
        start(yr.step(lambda: tasks.sleep(DAY)), timeout=60, nested_steps=False).result()


# Recorded decisions.


def test_an_event_after_the_deadline_is_late_however_long_the_task_had_no_worker(sim):
    def body():
        try:
            return tasks.wait_for("payment", timeout=60)
        except tasks.NoEvent:
            return "too late"

    early, late = start(body), start(body)
    for run in (early, late):
        run.pause()
    early.send("payment", "in time")
    sim.skip(61)
    late.send("payment", "in time")
    for run in (early, late):
        run.resume()
    assert tasks.results([early, late]) == ["in time", "too late"]
    assert late.status().pending_events == ("payment",)


def test_a_sleep_does_not_get_the_record_of_another(sim):
    def body():
        if tasks.current().number == 1:
            tasks.sleep(1)
            raise ConnectionError
        tasks.sleep(30 * DAY)

    begun, sim._controller._strict = sim.now, False
    start(body, retries=1).result()
    assert sim.now - begun > timedelta(days=30)


@yr.step
async def pay(bank):
    if bank not in done:  # it is slow the first time
        done.append(bank)
        await asyncio.sleep(DAY)
    return do(f"paid at {bank}")


def test_a_step_that_a_timeout_has_cancelled_does_not_run_in_a_replay_or_retry():
    async def body():
        try:
            await asyncio.wait_for(pay("slow"), 10)
        except asyncio.TimeoutError:
            do("fallback")
        await tasks.sleep(1)
        assert tasks.current().number == 2

    start(body, retries=1).result()
    assert done == ["slow", "fallback"]


def test_a_timeout_that_has_ended_the_attempt_is_tried_again():
    async def body():
        do("before")
        return await asyncio.wait_for(pay("slow"), 10)

    assert (start(body, retries=1).result(), done) == ("paid at slow", ["before", "slow", "paid at slow"])


def test_an_event_wins_only_the_race_in_which_it_came(sim):
    async def body():
        for period in range(9):  # noqa: B007 - it is the result
            end, due = asyncio.ensure_future(tasks.wait_for("end")), asyncio.ensure_future(tasks.sleep(DAY))
            await asyncio.wait([end, due], return_when=asyncio.FIRST_COMPLETED)
            if not end.cancel():
                break
        return period

    run = start(body)
    sim.skip(3.5 * DAY)
    run.send("end")
    assert run.result() == 3


def test_a_cancelled_coroutine_tidies_up_and_is_undone(sim):
    async def body():
        reserve("seat")
        try:
            await asyncio.gather(tasks.wait_for("never"), tasks.sleep(DAY))
        finally:
            do("tidy")

    run = start(body)
    sim.skip(1)
    run.cancel()
    with pytest.raises(tasks.Cancelled):
        run.result()
    assert done == ["seat", "tidy", "undo SEAT"]


def test_a_timed_out_result_stays_timed_out():
    def body():
        slow = yr.task(name="slow")(lambda: tasks.sleep(10)).start()
        try:
            slow.result(1)
        except yr.GetTimeoutError:
            do("gave up")
        else:
            do("got it")
        tasks.sleep(DAY)

    start(body).result()
    assert done == ["gave up"]


def test_which_job_of_a_pool_finished_first_is_recorded():
    gates = [threading.Event(), threading.Event()]

    def body():
        gates[1].set()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            jobs = [pool.submit(gate.wait) for gate in gates]
            if done:  # in a replay both have finished
                concurrent.futures.wait(jobs)
            winner = jobs.index(next(concurrent.futures.as_completed(jobs)))
            gates[0].set()
        do(winner)
        tasks.sleep(1)
        return winner

    assert (start(body).result(), done) == (1, [1])


@pytest.mark.parametrize("how", ["cancel", "shutdown"])
def test_a_replay_cancels_the_same_jobs_of_a_pool(how):
    began, may_end = threading.Event(), threading.Event()

    @yr.step
    def block():
        began.set()
        may_end.wait()

    def body():
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            jobs = [pool.submit(do, "first"), pool.submit(block), pool.submit(do, "cancelled")]
            began.wait()
            if how == "shutdown":
                pool.shutdown(wait=False, cancel_futures=True)
            cancelled = [job.cancel() for job in jobs]
            may_end.set()
        for _ in range(5):
            tasks.sleep(1)
        return cancelled

    assert (start(body).result(), done) == ([False, False, True], ["first"])


def test_a_retry_runs_the_jobs_that_a_failure_has_cancelled():
    @yr.step
    def work(number):
        assert (number, tasks.current().number) != (0, 1)
        return do(number)

    def body():
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            return list(pool.map(work, range(50)))

    assert start(body, retries=1).result() == sorted(done) == list(range(50))


def test_a_cancelled_job_runs_if_the_retry_does_not_cancel_it():
    def body():
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            may_end = threading.Event()
            pool.submit(may_end.wait)
            job = pool.submit(do, "job")
            if tasks.current().number == 1:
                job.cancel()
            may_end.set()
            do("decided")
            job.result()
        tasks.sleep(1)

    start(body, retries=1).result()
    assert done == ["decided", "job"]


def test_a_task_without_steps_stores_no_timers_or_jobs(sim):
    async def body():
        await asyncio.gather(asyncio.sleep(5), asyncio.to_thread(int))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return sum(job.result() for job in concurrent.futures.as_completed(pool.submit(int, n) for n in range(100)))

    run = start(body)
    assert (run.result(), sim.steps(run)) == (4950, [])


class Declined(Exception):
    def __init__(self, card, *, code):
        super().__init__(f"{card} is declined")
        self.code = code


@pytest.mark.parametrize("code", [51, (n for n in ())], ids=["whole", "partial"])
def test_a_recorded_exception_comes_back_whole_or_is_an_error(code):
    @yr.step
    def pay():
        raise Declined("visa", code=code) from OSError(5, "x" * 50_000)

    def body():
        try:
            pay()
        except Declined as e:
            tasks.sleep(1)
            return str(e), e.code, e.__cause__.errno

    if code == 51:
        assert start(body).result() == ("visa is declined", 51, 5)
    else:
        assert "PartialException" in failure(start(body))


def test_the_clock_and_random_values_of_tasks_replay(sim):
    def body():
        done.append((tasks.now(), tasks.random(), tasks.uuid()))
        tasks.sleep(DAY)
        return tasks.now() - done[-1][0]

    assert start(body).result() == timedelta(days=1)
    assert done[0] == done[1]


def other_path():
    if done:
        yr.step(done.append)("month")
    else:
        do("voucher")
    tasks.sleep(1)


@yr.step
def discount(order):
    order["cents"] -= 200


def changes_argument():
    discount({"cents": 1000})
    tasks.sleep(1)
    do("charge")


def reads(source):
    def body():
        source()
        tasks.sleep(1)
        do("charge")

    return body


HAZARDS = {
    "DifferentPath.*do\\('voucher'\\).*append\\('month'\\)": other_path,
    "ChangedArgument.*discount": changes_argument,
    "UnrecordedValue.*time\\(\\).*yr.tasks.now": reads(lambda: time.time()),
    "UnrecordedValue.*now\\(\\)": reads(lambda: datetime.datetime.now()),
    "UnrecordedValue.*yr.tasks.random": reads(lambda: random.randrange(9)),
}


@pytest.mark.parametrize("message", HAZARDS)
def test_a_strict_task_stops_before_its_next_effect(message):
    with pytest.raises(tasks.Failed, match=message):
        start(HAZARDS[message], retries=3).result()
    assert not {"charge", "month"} & set(done)


@pytest.mark.parametrize("message", HAZARDS)
def test_another_task_goes_on_and_warns_once(sim, message):
    sim._controller._strict = False
    run = start(HAZARDS[message])
    run.result()
    (warning,) = run.status().warnings
    assert re.search(message, warning)


def test_steps_in_a_transaction_that_a_sleep_rolls_back_are_reported(tmp_path):
    @yr.step
    def insert(db):
        db.execute("insert into t values (1)")

    def body(commits):
        with contextlib.closing(sqlite3.connect(tmp_path / "db")) as db:
            db.execute("create table if not exists t (n)")
            insert(db)
            if commits:
                db.commit()
            tasks.sleep(1)
            return db.execute("select count(*) from t").fetchone()[0]

    assert start(body, True).result() == 1
    assert "RolledBack: step" in failure(start(body, False))


def test_steps_in_a_transaction_that_a_failure_rolls_back_run_again_if_the_task_is_not_strict(sim, tmp_path):
    @yr.step
    def insert(db, number):
        assert (number, tasks.current().number) != (2, 1)
        db.execute("insert into t values (?)", (number,))

    def body():
        with contextlib.closing(sqlite3.connect(tmp_path / "db")) as db, db:
            db.execute("create table if not exists t (n)")
            insert(db, 1)
            insert(db, 2)
            return db.execute("select * from t").fetchall()

    sim._controller._strict = False
    assert start(body, retries=1).result() == [(1,), (2,)]


def test_data_with_a_close_method_is_compared_by_value():
    def body():
        for number in range(len(done), 3):
            yr.step(lambda ticket: done.append(ticket.number))(Ticket(number))
            assert tasks.current().number > 1

    assert "StepMismatch" in failure(start(body, retries=1))


@dataclasses.dataclass
class Ticket:
    number: int

    def close(self):
        pass


# Compensation.


def release(receipt, what):
    if "outage" in done:
        done.remove("outage")
        raise ConnectionError
    done.append(f"undo {receipt}")


@yr.step(undo=release, undo_interrupted=False)
def reserve(what):
    done.append(what)
    return what.upper()


def trip():
    reserve("flight")
    reserve("hotel")
    if tasks.wait_for("paid"):
        return "booked"
    raise tasks.Fatal("not paid")


def test_steps_are_undone_in_reverse_and_a_retry_repeats_them(sim):
    run = start(lambda: (reserve("flight"), reserve("hotel"), yr.step(lambda: 1 / ("fixed" in done))()))
    sim.crash_after(times=math.inf)
    assert "ZeroDivisionError" in failure(run)
    assert done == ["flight", "hotel", "undo HOTEL", "undo FLIGHT"]
    done[:] = ["fixed"]
    assert run.retry().result() == ("FLIGHT", "HOTEL", 1)
    assert done == ["fixed", "flight", "hotel"]


def test_a_cancelled_task_is_undone_through_an_outage_and_a_successful_one_is_not(sim):
    run = start(trip)
    sim.skip(DAY)
    done.append("outage")
    run.cancel()
    with pytest.raises(tasks.Cancelled):
        run.result()
    run = start(trip)
    run.send("paid", True)
    assert run.result() == "booked"
    assert done == ["flight", "hotel", "undo FLIGHT", "undo HOTEL", "flight", "hotel"]  # the outage delays only one


def test_an_undo_that_keeps_failing_ends_with_a_warning(sim):
    sim.replace(release, lambda *_: 1 / 0)
    run = start(trip, retries=5)
    run.send("paid", False)
    assert "not paid" in failure(run)
    assert (run.status().attempts, run.status().warnings[0][:10]) == (1, "UndoFailed")


def test_a_step_whose_undo_cannot_be_called_does_not_run():
    assert "did not run" in failure(start(lambda: yr.step(undo=lambda: None, undo_interrupted=False)(done.append)(1)))
    assert done == []


def test_a_retry_after_undeclared_cleanup_stops():
    def body():
        do("charge")
        try:
            yr.step(lambda: 1 / (tasks.current().number - 1))()
        except ZeroDivisionError:
            yr.step(done.append)("refund")
            raise
        do("ship")

    assert "RetryAfterCleanup" in failure(start(body, retries=1))
    assert done == ["charge", "refund"]


# Long tasks.


def test_first_returns_the_earliest_and_leaves_the_rest(sim):
    def body():
        child = yr.task(name="child")(lambda: tasks.sleep(10) or "result").start()
        winners = [tasks.first("a", "b", child), tasks.first("a", child)[1]]
        with contextlib.suppress(tasks.NoEvent):
            tasks.first("a", timeout=1)
        return winners

    run = start(body)
    run.send("b", 1, key="same")
    run.send("b", 1, key="same")
    run.send("b", 2)
    assert (run.result(), run.status().pending_events) == ([("b", 1), "result"], ("b",))


def test_each_try_of_a_step_has_its_timeout():
    @yr.step(timeout=5, retries=1)
    async def hang():
        done.append("try")
        await asyncio.sleep(DAY)

    assert "StepTimedOut" in failure(start(hang))
    assert done == ["try", "try"]


@pytest.mark.parametrize(
    ("error", "of_step", "of_task", "tries"),
    [(KeyError, (), (), 4), (tasks.Fatal, (), (), 1), (KeyError, LookupError, (), 1), (KeyError, (), KeyError, 2)],
)
def test_errors_that_are_not_retried(error, of_step, of_task, tries):
    @yr.step(retries=1, no_retry=of_step)
    def refuse():
        done.append("try")
        raise error

    failure(start(refuse, retries=1, no_retry=of_task))
    assert len(done) == tries


def test_a_restart_empties_the_journal_and_keeps_pending_events(sim):
    def body(total):
        item = tasks.wait_for("item")
        return tasks.restart(total + do(item)) if item else total

    run = start(body, 0)
    for item in (1, 1, 2, 0):
        run.send("item", item)
    assert (run.result(), done, len(sim.steps(run))) == (4, [1, 1, 2], 1)


def test_a_long_journal_is_a_warning():
    run = start(lambda: [tasks.random() for _ in range(1001)] and tasks.sleep(1))
    run.result()
    assert "LongJournal" in run.status().warnings[0]


# Journals of 0.1.0.


def test_a_journal_without_times_and_without_awaited_runs_continues(sim):
    async def body():
        await yr.task(name="child")(do).start("child")
        do("before")
        return await tasks.wait_for("go")

    run = start(body)
    sim.skip()
    steps = sim._controller.tasks[run.id].steps
    del steps["await 1"]
    for step in steps.values():
        mark = msgpack.unpackb(step["mark"])
        del mark["likeness"]["span"][2:]
        step["mark"] = msgpack.packb(mark)
    run.send("go", 1)
    assert (run.result(), done) == (1, ["child", "before"])
