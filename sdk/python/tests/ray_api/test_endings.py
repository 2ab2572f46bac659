"""How calls and actors end under Ray's rules."""

import atexit
import contextlib

import numpy
import pytest
from node import until

from . import ON_RAY, call, errors, ray

pytestmark = pytest.mark.usefixtures("node", "strict")


class Stop(BaseException):
    pass


def stop():
    raise Stop("enough")


@ray.remote(max_restarts=1)
class Plain:
    def __init__(self, first=int):
        first()

    def run(self, function):
        return function()


@ray.remote(max_restarts=1)
class Async:
    async def run(self, function):
        return function()


KINDS = pytest.mark.parametrize("kind", [Plain, Async, Plain.options(max_concurrency=2)], ids=["plain", "async", "two"])


@KINDS
def test_a_base_exception_keeps_its_class_and_the_actor_lives(kind):
    actor = kind.remote()
    for ref in actor.run.remote(stop), call.remote(stop), call.remote(lambda: ray.get(call.remote(stop))):
        with pytest.raises(Stop) as raised:
            ray.get(ref)
        assert isinstance(raised.value, errors.RayTaskError) and raised.value.cause.args == ("enough",)
    assert ray.get(actor.run.remote(int)) == 0


def test_a_base_exception_of_a_constructor_ends_the_actor():
    with pytest.raises(errors.ActorDiedError, match="enough"):
        ray.get(Plain.remote(stop).run.remote(int))


def exiting(folder):
    def try_to_stay():
        atexit.register((folder / "handled").touch)
        with contextlib.suppress(BaseException):
            ray.actor.exit_actor()
        return "still here"

    return try_to_stay


@KINDS
def test_exit_actor_cannot_be_caught(kind, tmp_path):
    actor = kind.remote()
    for function in exiting(tmp_path), int:
        with pytest.raises(errors.RayActorError):
            ray.get(actor.run.remote(function))
    until((tmp_path / "handled").exists)


def test_exit_actor_ends_queued_calls_and_keeps_earlier_results(tmp_path):
    actor = Plain.remote()
    before, _, queued = (actor.run.remote(f) for f in (int, exiting(tmp_path), (tmp_path / "ran").touch))
    with pytest.raises(errors.RayActorError):
        ray.get(queued)
    assert ray.get(before) == 0
    until((tmp_path / "handled").exists)
    assert not (tmp_path / "ran").exists()


def test_exit_actor_in_a_constructor_runs_exit_handlers_without_a_restart(attempt):
    def construct():
        atexit.register(attempt)
        ray.actor.exit_actor()

    actor = Plain.remote(construct)
    with pytest.raises(errors.RayActorError):
        ray.get(actor.run.remote(int))
    assert ON_RAY or attempt() == 2  # Ray reports the end before the handlers have run


def test_a_handle_from_get_actor_keeps_no_actor_alive():
    original = Plain.options(name="kept by one").remote()
    found = ray.get_actor("kept by one")
    assert ray.get(found.run.remote(int)) == 0
    assert ray.get(call.remote(lambda handle: ray.get(handle.run.remote(int)), found)) == 0
    del original
    until(lambda: "kept by one" not in ray.util.list_named_actors(), 20)
    with pytest.raises(errors.RayActorError):
        ray.get(found.run.remote(int))


@pytest.mark.parametrize("size", [3000, 10_000, 100_000, 1_000_000])
def test_arrays_are_aligned_to_64_bytes(size):
    def offsets(arrays):
        return {array.ctypes.data % 64 for array in arrays}

    for step in range(12):  # with equal sizes, an allocator would return the same address each time
        arrays = [numpy.ones(size + 70 * step + extra, "uint8") for extra in range(3)]
        assert offsets(ray.get(ray.put(arrays))) == {0}
        assert ON_RAY or offsets(ray.get(call.remote(list, arrays))) == ray.get(call.remote(offsets, arrays)) == {0}
