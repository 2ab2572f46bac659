"""Forked children read the objects that their parent refers to."""

from __future__ import annotations

import multiprocessing

import pytest
import yr
from yr.object_ref import ObjectRef

pytestmark = [pytest.mark.usefixtures("connected"), pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")]


def in_child(work):
    """Return what ``work()`` returns or raises in a forked child."""
    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe()

    def tell():
        try:
            theirs.send(work())
        except Exception as e:
            theirs.send(repr(e))

    child = context.Process(target=tell)
    child.start()
    try:
        assert ours.poll(20), "the child hangs"
        return ours.recv()
    finally:
        child.kill()
        child.join()


def read_in_child():
    refs = [yr.put("small"), yr.put(bytes(2_000_000)), yr.invoke(lambda: "made").invoke(), yr.put([yr.put("inside")])]

    def read():
        small, large, made, [inner] = yr.get(refs, 10)
        return small, len(large), made, yr.get(inner, 10), yr.is_initialized()

    return in_child(read), in_child(lambda: (read(), in_child(read))[1]), read()[:4]


def test_of_a_program_and_of_a_worker():
    values = ("small", 2_000_000, "made", "inside")
    assert read_in_child() == yr.get(yr.invoke(read_in_child).invoke()) == ((*values, False), (*values, False), values)


def test_also_beside_a_session_of_their_own():
    ref = yr.put("the parent's")

    def read():
        yr.init()
        return yr.get(ref, 10), yr.get(yr.put("its own"), 10), yr.get([ref, yr.put(1)], 10)

    assert in_child(read) == ("the parent's", "its own", ["the parent's", 1])


def test_an_object_that_is_not_there_is_an_error():
    never_made = yr.put(1).id[:-6] + "ffffff"
    assert "failed to get object" in in_child(lambda: yr.get(ObjectRef(never_made), 1))
