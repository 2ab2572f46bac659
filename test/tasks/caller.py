"""A program of multinode's library. Its parts run side by side, because the library looks once a second."""

import os
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from multinode import errors, get_deployed_function
from node import until

function = partial(get_deployed_function, "shop")


def raised(kind, call, *args):
    try:
        call(*args)
    except kind as e:
        return str(e)
    raise AssertionError(f"no {kind.__name__}")


def calls():
    power = function("power")
    assert power.call_remote(2, exponent=10) == 1024
    assert list(power.starmap([(2, 3), (3, 2)])) == [8, 9]
    raised(errors.InvocationDoesNotExist, power.get, "inv-0")
    raised(errors.OffsetIsInvalid, power.list, "abc")
    raised(errors.VersionDoesNotExist, function, "power", "ver-0")
    raised(errors.ProjectDoesNotExist, get_deployed_function, "none", "power")


def nested():
    assert function("sum_of_squares").call_remote(4) == 14


def cancelled():
    patient = function("patient")
    mark = os.path.expanduser("~/asleep")
    id = patient.start(mark)
    until(lambda: os.path.exists(mark))
    assert (patient.get(id).status, patient.get(id).result) == ("RUNNING", "begun")
    patient.cancel(id)
    until(lambda: patient.get(id).terminated)
    raised(errors.InvocationCancelledError, patient.await_result, id)
    assert patient.get(id).result == "tidied"
    raised(errors.InvocationIsAlreadyTerminated, patient.cancel, id)


def timed_out():
    slow = function("slow")

    def heard():  # on a busy machine the time may be over before the function runs
        id = slow.start()
        until(lambda: slow.get(id).terminated)
        return slow.get(id).result == "as far as it got" and id

    raised(errors.InvocationTimedOutError, slow.await_result, until(heard))


def failures():
    bad = function("bad")
    ends = {"raises": "ValueError: exe-00000002", "dies": "signal 9", 250_000: "FunctionOutputSizeLimitExceeded"}
    longest = bad.start(249_998)
    for id, text in [(bad.start(how), text) for how, text in ends.items()]:
        assert text in raised(errors.InvocationFailedError, bad.await_result, id)
        assert bad.get(id).num_failed_attempts == 2
    assert len(bad.await_result(longest)) == 249_998


def pages():
    greedy = function("greedy")
    assert greedy.call_remote() == 25, "it has the whole node, and lends it to its child"
    ids = [greedy.start()]
    while len(ids) < 55:
        ids.insert(0, greedy.start())
    first = greedy.list()
    second = greedy.list(first.next_offset)
    assert (first.invocation_ids, second.invocation_ids[:-1], second.next_offset) == (ids[:50], ids[50:], None)


with ThreadPoolExecutor(5) as threads:
    list(threads.map(lambda part: part(), [calls, nested, cancelled, timed_out, failures]))
pages()
