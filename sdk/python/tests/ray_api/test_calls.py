"""The names of calls, their cancellation and their limit, and constructors that wait."""

import asyncio
import os

import pytest
from node import until

from . import call, errors, gate, only_yr, ray

pytestmark = pytest.mark.usefixtures("node")


def names():
    context = ray.get_runtime_context()
    return context.get_task_name(), context.get_task_function_name()


class Plain:
    def __init__(self):
        self.first = names()

    def of_constructor(self):
        return self.first

    def one(self):
        return names()

    def many(self):
        yield names()


class Async(Plain):
    async def one(self):
        await asyncio.sleep(0)
        return names()

    async def many(self):
        yield names()


def test_the_names_of_tasks():
    @ray.remote
    def nested(**keywords):
        yield names(), keywords

    assert names() == (None, None)
    task = ray.remote(lambda: names()[0])
    given = ["a", "b", None, "a"]
    assert [ray.get(task.options(name=name).remote()) for name in given] == ["a", "b", ray.get(task.remote()), "a"]
    assert ray.get(ray.remote(name="c")(names).options(max_retries=0).remote())[0] == "c"
    full = f"{__name__}.test_the_names_of_tasks.<locals>.nested"
    assert ray.get(next(nested.remote())) == (("nested", full), {})
    assert ray.get(next(nested.options(name="d").remote(n=1))) == (("d", full), {"n": 1})


@pytest.mark.parametrize(("cls", "threads"), [(Plain, 1), (Plain, 2), (Async, 2)])
def test_the_names_of_methods(cls, threads):
    def expected(method, given=None):
        return given or f"{cls.__name__}.{method}", f"{__name__}.{cls.__name__}.{method}"

    actor = ray.remote(max_concurrency=threads)(cls).remote()
    refs = [actor.one.options(**options).remote() for options in ({"name": "a"}, {}, {"retry_exceptions": True})]
    assert ray.get(refs) == [expected("one", "a"), expected("one"), expected("one")]
    assert ray.get(next(actor.many.options(name="b").remote())) == expected("many", "b")
    assert ray.get(next(actor.many.remote())) == expected("many")
    assert ray.get(actor.of_constructor.remote()) == expected("__init__")
    for method in actor.one, actor.many:
        with pytest.raises(TypeError):
            method.options(name="c").remote("too many")


def is_canceled(actor=None):
    return ray.get_runtime_context().is_canceled()


@pytest.mark.parametrize("threads", [1, 2])
def test_a_method_sees_its_cancellation(tmp_path, threads):
    def poll(actor):
        assert not is_canceled()
        (tmp_path / "started").touch()
        until(is_canceled)
        (tmp_path / "noticed").touch()
        return "a partial result"

    actor = ray.remote(max_concurrency=threads)(Plain).remote()
    ref = actor.__ray_call__.remote(poll)
    until((tmp_path / "started").exists)
    ray.cancel(ref)
    with pytest.raises(errors.TaskCancelledError):
        ray.get(ref)
    until((tmp_path / "noticed").exists)
    assert ray.get(actor.__ray_call__.remote(is_canceled)) is False


def test_is_canceled_needs_a_worker_without_an_event_loop():
    with pytest.raises(RuntimeError, match="worker"):
        is_canceled()
    actor = ray.remote(Async).remote()
    with pytest.raises(RuntimeError, match="async actor"):
        ray.get(actor.__ray_call__.remote(is_canceled))


@only_yr  # Ray can count a call for a moment after its result was read.
def test_max_pending_calls(tmp_path):
    actor = ray.remote(Plain).options(max_pending_calls=2, name="limited").remote()
    for _ in range(20):
        ray.get([actor.one.remote(), actor.one.remote()])
    first = actor.__ray_call__.remote(lambda _, value: value, gate.remote(tmp_path / "open", 7))
    second = actor.many.remote()
    for handle in actor, ray.get_actor("limited"):
        with pytest.raises(errors.PendingCallsLimitExceeded):
            handle.one.remote()
    assert ray.get(call.remote(lambda: ray.get(actor.one.remote())))  # each process has its own count
    (tmp_path / "open").touch()
    assert (ray.get(first), len(list(second))) == (7, 1)
    ray.get([actor.one.remote(), actor.one.remote()])


class Waiting:
    async def __init__(self, refs):
        await asyncio.sleep(0)
        self.value, self.loop = 1 / await refs[0], asyncio.get_running_loop()

    def read(self):
        return self.value


class AsyncWaiting(Waiting):
    async def read(self):
        assert self.loop is asyncio.get_running_loop()
        return self.value


@pytest.mark.parametrize("cls", [Waiting, AsyncWaiting])
def test_calls_wait_for_an_async_constructor(cls):
    good, bad = (ray.remote(cls).remote([call.remote(int, n)]) for n in (2, 0))
    assert ray.get(good.read.remote()) == 0.5
    with pytest.raises(errors.ActorDiedError, match="ZeroDivisionError"):
        ray.get(bad.read.remote())


def test_workers_share_the_session_name_and_the_temporary_folder():
    def describe():
        return ray.get_runtime_context().get_session_name(), ray.get_runtime_context().get_temp_dir()

    name, folder = describe()
    assert name.startswith("session_")
    assert os.path.isdir(folder)
    assert ray.get(call.remote(describe)) == (name, folder)


def test_a_decorator_runs_in_the_caller(strict):
    def caller(*args, pid=None):
        return pid

    caller.__ray_invocation_decorator__ = lambda submit: lambda args, _: {"ref": submit(args, {"pid": os.getpid()})}
    task, actor = ray.remote(caller), ray.remote(type("Traced", (), {"caller": caller})).remote()
    passed = ray.get(ray.put(actor))
    for target in task, task.options(name="a"), actor.caller, actor.caller.options(name="b"), passed.caller:
        assert ray.get(target.remote()["ref"]) == os.getpid()
