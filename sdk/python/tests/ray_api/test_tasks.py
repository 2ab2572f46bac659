import asyncio
import os
import pickle
import sys
import threading
import time

import numpy
import pytest
from node import until

from . import call, errors, gate, module, only_yr, ray, strategies

pytestmark = pytest.mark.usefixtures("node")
VALUES = [None, b"", b"x", b"y" * 200_000, {"a": (1, 2.0)}, "text", False]
VALUES += [pytest.param(value, marks=only_yr) for value in (bytearray(b"z"), [bytearray(b"z")])]


@ray.remote
def count_to(n, error=None):
    yield from (k for k in range(n))  # Ray needs an iterator with send()
    if error:
        raise error


@pytest.mark.parametrize("value", VALUES, ids=lambda value: repr(value)[:20])
def test_values_keep_their_types(value):
    refs = [ray.put(value), call.remote(lambda v: v, value)]
    refs += call.options(num_returns=2).remote(lambda v: (v, v), value)
    assert list(map(repr, ray.get(refs))) == [repr(value)] * 4
    assert ray.get([call.remote(repr, ref) for ref in refs]) == [repr(value)] * 4


def test_arrays_are_read_only():
    array = ray.get(call.remote(numpy.arange, 100_000))
    assert (array[-1], array.flags.writeable) == (99_999, False)


def test_nested_references_are_neither_resolved_nor_awaited(tmp_path):
    pending, failed = gate.remote(tmp_path / "open", 7), call.remote(int, "x")
    back = ray.get(call.remote(lambda refs: refs, [pending, failed, ray.put(8)]))
    assert back[:2] == [pending, failed]
    assert {type(ref) for ref in back} == {ray.ObjectRef}
    del pending
    (tmp_path / "open").touch()
    assert ray.get(back[::2]) == [7, 8]
    with pytest.raises(ValueError):
        ray.get(back[1])


def test_recursion_does_not_run_out_of_cpus():
    @ray.remote(num_cpus=2)
    def factorial(n):
        return n * ray.get(factorial.remote(n - 1)) if n else 1

    assert ray.get(factorial.remote(3)) == 6


def test_a_function_keeps_the_variables_of_its_first_call():
    settings = {"factor": 2}
    scale = ray.remote(lambda n: n * settings["factor"])
    assert ray.get(scale.remote(3)) == 6
    settings["factor"] = 5
    assert ray.get([scale.remote(3), scale.options(num_cpus=0.5).remote(3)]) == [6, 6]


def test_the_number_of_results():
    assert call.options(num_returns=0).remote(lambda: None) is None
    assert ray.get(call.options(num_returns=300).remote(range, 300)) == list(range(300))
    assert ray.get(count_to.options(num_returns=2).remote(2)) == [0, 1]
    assert ray.get(list(ray.get(count_to.options(num_returns="dynamic").remote(3)))) == [0, 1, 2]
    with pytest.raises(ValueError):
        ray.get(call.options(num_returns=2).remote(range, 3))


MISTAKES = {
    "call(int)": TypeError,
    "call.remote()": TypeError,
    "call.remote(id, threading.Lock())": TypeError,
    "call.options(num_cpu=1)": ValueError,
    "call.options(num_cpus=-1)": ValueError,
    "call.options(num_cpus='1')": TypeError,
    "call.options(max_restarts=1)": ValueError,
    "call.options(max_retries=-2)": ValueError,
    "call.options(max_calls=1)": ValueError,
    "call.options(retry_exceptions=[1])": ValueError,
    "call.options(resources={'CPU': 1})": ValueError,
    "call.options(num_returns='streaming').remote(int)": ValueError,
    "call.options(runtime_env={'env_vars': {'A': 1}})": TypeError,
    "call.options(runtime_env={'pip': [1]})": TypeError,
    "call.options(runtime_env={'excludes': 'data'})": TypeError,
    "call.options(runtime_env={'working_dir': 1})": TypeError,
    "call.options(scheduling_strategy=strategies.PlacementGroupSchedulingStrategy(None, 0)).remote(int)": ValueError,
    "strategies.NodeAffinitySchedulingStrategy('a' * 56, soft=False, _spill_on_unavailable=True)": ValueError,
    "ray.util.placement_group([{'GPU': 1.5}])": ValueError,
    "ray.util.placement_group([{'CPU': 1}], lifetime='long')": ValueError,
    "ray.remote()": AssertionError,
    "ray.put(ref)": TypeError,
    "ray.get(1)": ValueError,
    "ray.get((ref,))": ValueError,
    "ray.get([1])": TypeError,
    "ray.wait(ref)": TypeError,
    "ray.wait([1])": TypeError,
    "ray.wait([ref, ref])": ValueError,
    "ray.wait([ref], num_returns=2)": ValueError,
    "ray.wait([ref], num_returns=0)": ValueError,
    "ray.wait([ref], timeout=-1)": ValueError,
    "ray.cancel([ref])": TypeError,
    "ray.kill(ref)": ValueError,
    "ray.get_actor('nobody')": ValueError,
    "ray.actor.exit_actor()": TypeError,
    "ray.init()": RuntimeError,
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_mistakes(mistake):
    with pytest.raises(Exception) as raised:
        eval(mistake, {"ray": ray, "call": call, "ref": ray.put(1), "threading": threading, "strategies": strategies})
    assert raised.type is MISTAKES[mistake]


def test_an_exception_keeps_its_class_and_fields():
    failed = call.remote(open, "/no/such/file")
    for ref in failed, call.remote(str, failed), call.remote(ray.get, [failed]):
        with pytest.raises(FileNotFoundError, match="/no/such/file") as raised:
            ray.get(ref)
        error = raised.value
        assert isinstance(error, errors.RayTaskError)
        assert not isinstance(error, RuntimeError)
        assert "_wrappers" not in str(error)
        assert (type(error).__name__, error.cause.errno) == ("RayTaskError(FileNotFoundError)", 2)


@only_yr
def test_exceptions_with_unusual_classes():
    class Coded(Exception):
        def __init__(self, *, code):
            self.code = code

    class Final(Exception):
        def __init_subclass__(cls):
            raise TypeError

    def caught(error):
        with pytest.raises(errors.RayTaskError) as raised:
            ray.get(next(count_to.remote(0, error)))
        return raised.value

    assert caught(Coded(code=5)).code == 5
    assert type(caught(Final()).cause) is Final
    assert pickle.loads(pickle.dumps(caught(OSError(28, "full")))).errno == 28


def test_get_raises_without_waiting_for_the_other_calls(tmp_path):
    pending = gate.remote(tmp_path / "open")
    with pytest.raises(ValueError):
        ray.get([pending, call.remote(int, "x")])
    (tmp_path / "open").touch()


def test_timeouts_and_polling(tmp_path):
    pending, done = gate.remote(tmp_path / "open", 1), ray.put(2)
    for timeout in 0, 0.02:
        with pytest.raises(errors.GetTimeoutError):
            ray.get([done, pending], timeout=timeout)
        assert ray.wait([pending], timeout=timeout) == ([], [pending])
    assert ray.wait([pending, done], timeout=1e10) == ([done], [pending])
    (tmp_path / "open").touch()
    until(lambda: ray.wait([pending], timeout=0)[0])
    assert ray.get([pending, pending], timeout=0) == [1, 1]
    assert (ray.wait([]), ray.get([])) == (([], []), [])


def test_references_can_be_awaited():
    async def main():
        with pytest.raises(errors.RayTaskError):
            await call.remote(int, "x")
        return await asyncio.gather(call.remote(bytes, 1), ray.put(2)), [await ref async for ref in count_to.remote(2)]

    assert asyncio.run(main()) == ([b"\0", 2], [0, 1])
    assert ray.put(3).future().result() == 3
    assert isinstance(call.remote(int, "x").future().exception(), errors.RayTaskError)


@pytest.mark.parametrize(
    "failure, options, attempts, error",
    [
        (os._exit, {}, 4, errors.WorkerCrashedError),
        (os._exit, {"max_retries": 0}, 1, errors.WorkerCrashedError),
        (sys.exit, {"max_retries": 1}, 2, errors.WorkerCrashedError),
        (len, {}, 1, TypeError),
        (len, {"retry_exceptions": True}, 4, TypeError),
        (len, {"retry_exceptions": [TypeError], "max_retries": 1}, 2, TypeError),
        (len, {"retry_exceptions": [KeyError]}, 1, TypeError),
    ],
)
def test_which_failures_are_retried(attempt, failure, options, attempts, error):
    with pytest.raises(error):
        ray.get(call.options(**options).remote(lambda: failure(attempt())))
    assert attempt() - 1 == attempts


def test_unlimited_retries(attempt):
    assert ray.get(call.options(max_retries=-1, retry_exceptions=True).remote(lambda: 1 / (attempt() == 7))) == 1


def test_max_calls_replaces_the_worker():
    pid = ray.remote(max_calls=1)(lambda: os.getpid())
    assert len(set(ray.get([pid.remote() for _ in range(3)]))) == 3


@only_yr
def test_an_exception_keeps_the_worker():
    alone = call.options(resources={"ssd": 2})
    before = ray.get(alone.remote(os.getpid))
    with pytest.raises(ValueError):
        ray.get(alone.remote(int, "x"))
    assert ray.get(alone.remote(os.getpid)) == before


def test_cancel(tmp_path):
    def forever():
        (tmp_path / "started").touch()
        while True:
            time.sleep(0.01)

    running, done = call.remote(forever), call.remote(int, "1")
    waiting, dependent = call.remote(str, running), call.remote(str, running)
    until((tmp_path / "started").exists)
    ray.get(done)
    for ref in waiting, running, done:
        ray.cancel(ref)
    for ref in waiting, running, dependent:
        with pytest.raises(errors.TaskCancelledError):
            ray.get(ref)
    assert ray.get(done) == 1


def test_a_crash_reaches_dependent_calls():
    crashed = call.options(max_retries=0).remote(os._exit, 1)
    with pytest.raises(errors.WorkerCrashedError) as raised:
        ray.get(call.remote(str, crashed))
    error = raised.value
    assert isinstance(error, errors.RayTaskError)


def test_a_generator_streams(tmp_path):
    @ray.remote
    def two():
        yield b"first"
        yield ray.get(gate.remote(tmp_path / "open", b"second"))

    items = two.remote()
    assert isinstance(items, ray.ObjectRefGenerator)
    assert ray.wait([items]) == ([items], [])
    assert ray.get(next(items)).decode() == "first"
    assert (items.next_ready(), items.is_finished()) == (False, False)
    (tmp_path / "open").touch()
    assert ray.get(items.completed()) is None
    assert (items.next_ready(), items.is_finished()) == (True, False)
    assert ray.get(list(items)) == [b"second"]
    assert (items.next_ready(), items.is_finished()) == (False, True)


def test_a_generator_completes_unread():
    items = count_to.remote(200)
    ray.get(items.completed())
    assert ray.get(list(items)) == list(range(200))


def test_the_error_of_a_generator_is_its_last_item():
    first, last = count_to.remote(1, KeyError("k"))
    assert ray.get(first) == 0
    with pytest.raises(KeyError):
        ray.get(last)


@only_yr
def test_a_generator_fails_when_its_retries_are_used_up(attempt):
    @ray.remote
    def numbers():
        if attempt() > 1:
            yield 0
        sys.exit(1)

    first, last = numbers.remote()
    assert (ray.get(first), attempt()) == (0, 5)
    with pytest.raises(errors.WorkerCrashedError):
        ray.get(last)


def test_a_result_that_cannot_be_pickled():
    with pytest.raises(TypeError) as raised:
        ray.get(call.remote(lambda: threading.Lock()))
    error = raised.value
    assert isinstance(error, errors.RayTaskError)


def test_a_registered_serializer():
    class Locked:
        def __init__(self, value):
            self.value, self.lock = value, threading.Lock()

    for factor in 1, 2:
        ray.util.register_serializer(Locked, serializer=lambda o, n=factor: o.value * n, deserializer=Locked)
        assert ray.get(call.remote(lambda locked: locked.value, Locked(4))) == 4 * factor
    ray.util.deregister_serializer(Locked)
    with pytest.raises(TypeError):
        ray.put(Locked(4))


def test_a_program_can_forbid_captured_references():
    def check():
        ref = ray.put(5)
        for use in ray.remote(lambda: ray.get(ref)).remote, lambda: module("ray.cloudpickle").dumps([ref]):
            with pytest.raises(errors.OufOfBandObjectRefSerializationException):
                use()
        return ray.get(call.remote(len, [ref]))

    variables = {"YR_RAY_STRICT": "1", "RAY_allow_out_of_band_object_ref_serialization": "0"}
    assert ray.get(call.options(runtime_env={"env_vars": variables}).remote(check)) == 1
