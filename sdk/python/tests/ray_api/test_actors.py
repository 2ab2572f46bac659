import asyncio
import os
import sys
import threading
import time

import pytest
from node import until

from . import ON_RAY, call, errors, gate, module, ray

pytestmark = pytest.mark.usefixtures("node")


@ray.remote
class Counter:
    STEP = 1

    def __init__(self, start=0):
        super().__init__()  # fails if a worker imports the method, but gets the class by value
        self.value = int(start)

    def add(self, amount=None):
        self.value += amount or Counter.STEP
        return self.value

    def run(self, function, *args):
        return function(*args)

    @ray.method(num_returns=2)
    def halves(self):
        return divmod(self.value, 2)

    @ray.method(retry_exceptions=[ZeroDivisionError], max_task_retries=2)
    def reach(self, goal):
        return goal / (self.add() == goal)

    def digits(self):
        yield from (digit for digit in str(self.value))  # Ray needs an iterator with send()

    @staticmethod
    def instance_id():  # yr's handles have this name, and the next two
        return "static"

    @classmethod
    def terminate(cls):
        return cls.__name__

    def _name(self):
        return "private"

    def __call__(self):
        return "called"


@ray.remote
class Signal:
    def __init__(self):
        self.event, self.waiting = asyncio.Event(), 0

    async def wait(self):
        self.waiting += 1
        try:
            return await self.event.wait()
        finally:
            self.waiting -= 1

    async def run(self, function, *args):
        return function(*args)

    async def letters(self, text):
        for letter in text:
            yield letter

    def waiters(self):
        return self.waiting

    def send(self):
        self.event.set()


def has_ended(pid):
    return not os.path.exists(f"/proc/{pid}/cwd")


def test_calls_run_in_order(tmp_path):
    counter = Counter.remote(ray.put(10))
    refs = [counter.add.remote(gate.remote(tmp_path / "open", 5)), counter.add.remote(amount=2)]
    (tmp_path / "open").touch()
    assert ray.get(refs) == [15, 17]


def test_kinds_of_methods():
    c = Counter.remote(15)
    methods = c.instance_id, c.terminate, c._name, c.__call__, c.__ray_ready__
    assert ray.get([method.remote() for method in methods]) == ["static", "Counter", "private", "called", True]
    assert ray.get(c.__ray_call__.remote(lambda self, n: self.value + n, 1)) == 16
    assert ray.get(c.halves.remote()) == [7, 1]
    assert ray.get(c.halves.options(num_returns=1).remote()) == (7, 1)
    assert ray.get(list(c.digits.remote())) == ray.get(c.digits.options(num_returns=2).remote()) == ["1", "5"]
    with pytest.raises(AttributeError):
        c.missing.remote()
    for mistake in Counter, c.add, c.add.remote, Counter.remote:
        with pytest.raises(TypeError):
            mistake(1, 2)


def test_a_handle_travels_before_the_actor_has_started(tmp_path):
    counter = Counter.options(name="slow").remote(gate.remote(tmp_path / "open", 1))
    copy = ray.get(call.remote(lambda handle: handle, counter))
    assert len({counter, copy, ray.get_actor("slow")}) == 1
    (tmp_path / "open").touch()
    assert ray.get(copy.add.remote()) == 2


def test_an_actor_ends_with_its_last_handle(tmp_path):
    @ray.remote
    class Tidy:
        def pid(self):
            return os.getpid()

        def __ray_shutdown__(self):
            (tmp_path / "ended").touch()

    box = ray.put([Tidy.remote()])
    (actor,) = ray.get(box)
    ref = actor.pid.remote()
    del box, actor
    pid = ray.get(ref)
    until(lambda: has_ended(pid))
    assert (tmp_path / "ended").exists()


def test_names_and_namespaces():
    here, there = Counter.options(name="n").remote(1), Counter.options(name="n", namespace="other").remote(20)
    with pytest.raises(ValueError):
        Counter.options(name="n").remote()
    assert Counter.options(name="n", get_if_exists=True).remote(100) == here
    assert ray.get(call.remote(ray.get_actor, "n")) == here
    assert ray.get_actor("n", namespace="other") == there
    found = ray.get_actor("n", "other")
    assert ray.get([*found.halves.remote(), found.reach.remote(22)]) == [10, 0, 22]
    assert "n" in ray.util.list_named_actors()
    ray.kill(here)
    with pytest.raises(ValueError):
        ray.get_actor("n")
    again = Counter.options(name="n").remote(5)
    assert ray.get(again.add.remote()) == 6


def test_a_failed_constructor():
    counter = Counter.remote("x")
    for _ in range(2):
        with pytest.raises(errors.ActorDiedError) as raised:
            ray.get(counter.add.remote())
        error = raised.value
        assert "invalid literal" in str(error)
        assert error.actor_init_failed
        assert not isinstance(error, ValueError)


def test_a_failed_argument_of_the_constructor():
    counter = Counter.remote(call.remote(int, "x"))
    with pytest.raises(errors.ActorDiedError if ON_RAY else errors.RayTaskError):
        ray.get(counter.add.remote())


def test_kill_fails_running_and_later_calls(tmp_path):
    counter = Counter.options(max_restarts=1).remote()
    running = counter.run.remote(lambda: (tmp_path / "started").touch() or time.sleep(600))
    until((tmp_path / "started").exists)
    ray.kill(counter)
    ray.kill(counter)
    for ref in running, counter.add.remote(), call.remote(str, running):
        with pytest.raises(errors.RayActorError):
            ray.get(ref)


@pytest.mark.parametrize("cls", [Counter, Signal], ids=["sync", "async"])
def test_exit_actor_prevents_a_restart(cls):
    actor = cls.options(max_restarts=-1, max_task_retries=-1).remote()
    pid = ray.get(actor.run.remote(os.getpid))
    with pytest.raises(errors.ActorDiedError):
        ray.get(actor.run.remote(lambda: ray.actor.exit_actor()))
    until(lambda: has_ended(pid))
    with pytest.raises(errors.ActorDiedError):
        ray.get(actor.run.remote(int))


def test_terminate_runs_after_earlier_calls():
    counter = Counter.remote()
    refs = [counter.add.remote() for _ in range(3)]
    with pytest.raises(errors.ActorDiedError):
        ray.get(counter.__ray_terminate__.remote())
    assert ray.get(refs) == [1, 2, 3]


@pytest.mark.parametrize("end", [os._exit, sys.exit])
def test_a_restart_does_not_repeat_the_call(attempt, end):
    counter = Counter.options(max_restarts=1).remote(5)
    assert ray.get(counter.add.remote()) == 6
    with pytest.raises(errors.RayActorError):
        ray.get(counter.run.remote(lambda: end(attempt())))
    until(lambda: counter.__ray_ready__.remote().future().exception() is None)
    assert (ray.get(counter.add.remote()), attempt()) == (6, 2)
    assert ray.get(counter.run.remote(lambda: ray.get_runtime_context().was_current_actor_reconstructed))
    ray.kill(counter, no_restart=False)
    until(lambda: isinstance(counter.add.remote().future().exception(), errors.ActorDiedError))


def test_max_task_retries_repeats_the_call(attempt):
    counter = Counter.options(max_restarts=-1, max_task_retries=-1).remote()
    assert ray.get(counter.run.remote(lambda: attempt() == 3 or os._exit(1))) is True


def test_a_method_and_a_call_override_max_task_retries(attempt):
    @ray.remote(max_restarts=-1)
    class Fragile:
        @ray.method(max_task_retries=-1)
        def succeed_at(self, goal):
            return attempt() == goal or os._exit(1)

    actor = Fragile.options(name="fragile").remote()
    assert ray.get(ray.get_actor("fragile").succeed_at.remote(2))
    with pytest.raises(errors.RayActorError):
        ray.get(actor.succeed_at.options(max_task_retries=0).remote(4))


def test_methods_retry_exceptions_on_request(attempt):
    counter, signal = Counter.remote(), Signal.options(max_task_retries=1).remote()
    assert ray.get(counter.reach.remote(3)) == 3
    with pytest.raises(ZeroDivisionError):
        ray.get(counter.reach.remote(7))
    with pytest.raises(ZeroDivisionError):
        ray.get(counter.reach.options(retry_exceptions=False).remote(8))
    assert ray.get(signal.run.options(retry_exceptions=True).remote(lambda: 1 / (attempt() == 2))) == 1


def test_an_async_actor_interleaves_and_cancels_calls():
    signal = Signal.remote()
    refs = [signal.wait.remote() for _ in range(3)]
    until(lambda: ray.get(signal.waiters.remote()) == 3)
    ray.cancel(refs[0])
    with pytest.raises(errors.TaskCancelledError):
        ray.get(refs[0])
    until(lambda: ray.get(signal.waiters.remote()) == 2)
    assert ray.get(list(signal.letters.remote("ab"))) == ["a", "b"]
    signal.send.remote()
    assert ray.get(refs[1:]) == [True, True]


def test_threads_and_concurrency_groups():
    @ray.remote(max_concurrency=2, concurrency_groups={"a": 1, "b": 1})
    class Meeting:
        def __init__(self):
            self.barrier = threading.Barrier(4)

        def join(self):
            self.barrier.wait()
            return ray.get_runtime_context().get_task_id()

        @ray.method(concurrency_group="a")
        def join_in_a(self):
            return self.join()

    m = Meeting.remote()
    refs = [method.remote() for method in (m.join, m.join, m.join_in_a, m.join.options(concurrency_group="b"))]
    assert ray.get(refs) == [ref.task_id().hex() for ref in refs]


@pytest.mark.parametrize("cls", [Counter, Signal], ids=["sync", "async"])
def test_the_context_of_an_actor(cls, request):
    def describe():
        c = ray.get_runtime_context()
        return c.current_actor, c.get_actor_id(), c.get_actor_name(), c.namespace, c.get_task_id()

    actor = cls.options(name=request.node.name).remote()
    ref = actor.run.remote(describe)
    assert ray.get(ref) == (actor, actor._actor_id.hex(), request.node.name, "tests", ref.task_id().hex())


@pytest.mark.parametrize(
    "options, reserved",
    [({}, {}), ({"num_cpus": 0.01}, {"CPU": 0.01}), ({"resources": {"ssd": 1}}, {"CPU": 1, "ssd": 1})],
)
def test_what_an_actor_reserves(options, reserved, recwarn):
    actor = Counter.options(**options).remote()
    assert ray.get(actor.run.remote(lambda: ray.get_runtime_context().get_assigned_resources())) == reserved
    assert not [warning for warning in recwarn if "millicores" in str(warning.message)]


def test_actor_pool(tmp_path):
    pool = ray.util.ActorPool([Counter.remote(), Counter.remote()])

    def text(actor, value):
        return actor.run.remote(str, value)

    assert list(pool.map(text, range(5))) == sorted(pool.map_unordered(text, range(5))) == list("01234")
    pool.submit(text, gate.remote(tmp_path / "open", "slow"))
    pool.submit(text, "fast")
    assert (pool.has_free(), pool.pop_idle()) == (False, None)
    with pytest.raises(TimeoutError):
        pool.get_next(timeout=0.01)
    assert pool.get_next_unordered() == "fast"
    (tmp_path / "open").touch()
    assert (pool.get_next_unordered(), pool.has_next()) == ("slow", False)
    with pytest.raises(StopIteration):
        pool.get_next()
    pool.push(idle := pool.pop_idle())
    with pytest.raises(ValueError):
        pool.push(idle)


def test_queue():
    queues = module("ray.util.queue")
    queue = queues.Queue(maxsize=2)
    with pytest.raises(queues.Empty):
        queue.get(timeout=0.01)
    with pytest.raises(queues.Full):
        queue.put_nowait_batch([1, 2, 3])
    queue.put_nowait_batch([None, b"b"])
    assert (len(queue), queue.full(), queue.empty()) == (2, True, False)
    with pytest.raises(queues.Full):
        queue.put_nowait(3)
    with pytest.raises(queues.Empty):
        queue.get_nowait_batch(3)
    assert queue.get_nowait_batch(2) == [None, b"b"]
    producer = call.remote(lambda: [queue.put(n) for n in range(6)])
    assert [queue.get() for _ in range(6)] == list(range(6))
    ray.get(producer)
    asyncio.run(queue.put_async(ray.put(9)))
    assert asyncio.run(queue.get_async()) == 9
    actor = queue.actor
    queue.shutdown()
    with pytest.raises(errors.RayActorError):
        ray.get(actor.__ray_ready__.remote())


def test_multiprocessing_pool():
    pools = module("ray.util.multiprocessing")
    with pools.Pool(2, initializer=lambda value: os.environ.update(POOL=value), initargs=("set",)) as pool:
        assert pool.map(lambda n: n * n, range(20)) == [n * n for n in range(20)]
        assert pool.starmap(pow, [(2, 3), (3, 2)]) == [8, 9]
        assert list(pool.imap(str, range(3))) == sorted(pool.imap_unordered(str, range(3))) == ["0", "1", "2"]
        assert (pool.apply(os.getenv, ("POOL",)), os.getenv("POOL")) == ("set", None)
        with pytest.raises(ValueError):
            pool.map(int, ["1", "x"])
        pid = pool.apply(os.getpid)
        with pytest.raises(pools.TimeoutError):
            pool.apply_async(time.sleep, (600,)).get(0.01)
    until(lambda: has_ended(pid))
    with pytest.raises(ValueError):
        pool.map(int, ["1"])
    with pytest.raises(ValueError):
        pools.Pool(5)


def test_maxtasksperchild():
    pool = module("ray.util.multiprocessing").Pool(1, maxtasksperchild=2)
    results = [pool.apply_async(os.getpid) for _ in range(3)]
    pool.close()
    pool.join()
    first, second, third = (result.get() for result in results)
    assert first == second != third


@pytest.mark.parametrize("end", ["kill", "crash", "constructor"])
def test_an_error_has_the_id_of_its_actor(end):
    @ray.remote
    class Fragile:
        def __init__(self):
            if end == "constructor":
                raise OSError

    actor = Fragile.remote()
    if end == "kill":
        ray.kill(actor)
    with pytest.raises(errors.RayActorError) as caught:
        ray.get(actor.__ray_call__.remote(lambda _: os._exit(1)))
    assert caught.value.actor_id == actor._actor_id.hex()


def test_a_handle_lists_its_methods():
    @ray.remote
    class Reader:
        @ray.method(retry_exceptions=True)
        def lines(self):
            yield ""

        def terminate(self):
            pass

    assert [name for name in dir(Reader.remote()) if not name.endswith("__")] == ["lines", "terminate"]


def test_the_actor_of_a_queue_tells_its_size():
    queue = module("ray.util.queue").Queue(1)
    queue.put("only")
    actor = queue.actor
    assert ray.get([actor.qsize.remote(), actor.empty.remote(), actor.full.remote()]) == [1, False, True]
