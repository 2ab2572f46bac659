"""Events of send_or_start that a run has not taken when it ends, on a node and under yr.testing."""

import contextlib
import uuid

import pytest
import yr
from node import TIMEOUT, until
from yr import tasks, testing


@yr.task
def batch(label, size=2, held=False, fails=False):
    for _ in range(size):
        request = tasks.receive("item")
        request.reply([label, request.value])
    if held:
        tasks.wait_for("end")
    if fails:
        raise ValueError


@pytest.fixture(params=["node", "simulator"])
def key(request, node):
    with testing.Simulator() if request.param == "simulator" else contextlib.nullcontext():
        yield uuid.uuid4().hex


def send(key, n, event="item", **kwargs):
    return batch.options(key=key).send_or_start(event, n, key=str(n), args=[n], kwargs=kwargs)


def reply(run, n, event="item"):
    return run.ask(event, key=str(n), timeout=TIMEOUT)


@pytest.mark.parametrize("fails", [False, True])
def test_later_runs_handle_each_event_once_and_in_order(key, fails):
    run = send(key, 0, held=True, fails=fails)
    assert {send(key, n).id for n in range(1, 6)} == {run.id}
    run.send("item", "for this run only")
    run.send("end")
    assert [reply(run, n) for n in (5, 4, 3, 2, 1, 0)] == [[4, 5], [4, 4], [2, 3], [2, 2], [0, 1], [0, 0]]
    assert send(key, 5).id == run.id
    assert reply(send(key, 6, size=1), 6) == [6, 6]
    assert run.status().warnings == ()


def test_events_that_the_code_never_takes_start_one_run_and_a_warning(key):
    run = send(key, 0, size=1, held=True)
    for n in 1, 2, 3:
        send(key, n, "typo", size=0)
    run.send("end")
    with pytest.raises(tasks.NoReply):
        reply(run, 3, "typo")
    last = batch.options(key=key).start(None)
    (warning,) = last.status().warnings
    assert warning.startswith('UnhandledEvents: the task has left 3 of the events of send_or_start, such as "typo"')
    assert (run.status().pending_events, last.status().pending_events) == ((), ("typo",) * 3)
    assert sum(one.key == key for one in tasks.search()) == 2


def test_a_cancelled_run_keeps_its_events_for_a_retry(key):
    run = send(key, 0, size=1, held=True)
    assert reply(run, 0) == [0, 0]
    send(key, 1, size=1)
    run.cancel()
    with pytest.raises(tasks.Cancelled):
        run.result(TIMEOUT)
    assert "cancelled with the task" in until(lambda: run.status().warnings)[0]
    other = send(key, 2)
    run.retry()
    run.send("end")
    assert (reply(other, 2), reply(run, 1), run.status().warnings) == ([2, 2], [2, 1], ())
