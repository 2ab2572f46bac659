"""What workers get, and what ends with them."""

import asyncio
import gc
import os
import signal
import threading
import time

import pytest
from node import until

from . import call, errors, module, only_yr, ray

pytestmark = pytest.mark.usefixtures("node")
STRICT = {"env_vars": {"YR_RAY_STRICT": "1"}}


def is_running(pid):
    return os.path.exists(f"/proc/{pid}")


def spin(path):
    path.write_text(str(os.getpid()))
    threading.Event().wait()


def spinning_process(path):
    until(lambda: path.exists() and path.read_text())
    return int(path.read_text())


@ray.remote
class Runner:
    def run(self, function, *args):
        self.result = function(*args)
        return self.result


def start_children(folder):
    busy, idle = Runner.remote(), Runner.remote()
    detached = Runner.options(lifetime="detached", name=folder.name).remote()
    return idle, detached, busy.run.remote(spin, folder / "actor"), call.remote(spin, folder / "task")


@pytest.mark.parametrize("end", [ray.kill, lambda actor: actor.run.remote(os._exit, 1)], ids=["killed", "crashed"])
def test_children_end_with_an_actor(tmp_path, end):
    parent = Runner.options(runtime_env=STRICT).remote()
    idle, detached, _, task = ray.get(parent.run.remote(start_children, tmp_path))
    idle_pid, detached_pid = ray.get([actor.run.remote(os.getpid) for actor in (idle, detached)])
    pids = [idle_pid, spinning_process(tmp_path / "actor"), spinning_process(tmp_path / "task")]
    end(parent)
    until(lambda: not any(map(is_running, pids)))
    with pytest.raises(errors.RayActorError):
        ray.get(idle.run.remote(int))
    with pytest.raises(errors.OwnerDiedError):
        ray.get(task)
    assert ray.get(detached.run.remote(os.getpid)) == detached_pid
    ray.kill(detached)


def test_children_end_with_a_crashed_task(tmp_path):
    def parent():
        children = Runner.remote().run.remote(spin, tmp_path / "actor"), call.remote(spin, tmp_path / "task")
        spin(tmp_path / "parent")
        return children

    result = call.options(runtime_env=STRICT, max_retries=0).remote(parent)
    pids = [spinning_process(tmp_path / name) for name in ("parent", "actor", "task")]
    os.kill(pids[0], signal.SIGKILL)
    with pytest.raises(errors.WorkerCrashedError):
        ray.get(result)
    until(lambda: not any(map(is_running, pids)))


@only_yr
def test_children_outlive_the_worker_of_a_finished_task():
    parent = ray.remote(max_calls=1, runtime_env=STRICT)(lambda: (os.getpid(), Runner.remote()))
    pid, child = ray.get(parent.remote())
    until(lambda: not is_running(pid))
    assert ray.get(child.run.remote(int)) == 0


@only_yr
@pytest.mark.usefixtures("lenient")
def test_by_default_only_unused_children_end(tmp_path):
    def await_release():
        while not (tmp_path / "released").exists():
            time.sleep(0.01)
        return 7

    def start():
        Runner.remote().run.remote(spin, tmp_path / "actor")
        task = call.options(num_cpus=0)
        task.remote(int, task.remote(spin, tmp_path / "task"))
        return Runner.remote(), Runner.remote().run.remote(await_release), task.remote(await_release)

    parent = Runner.remote()
    held, *awaited = ray.get(parent.run.remote(start))
    unused = [spinning_process(tmp_path / "actor"), spinning_process(tmp_path / "task")]
    ray.kill(parent)
    until(lambda: not any(map(is_running, unused)))
    (tmp_path / "released").touch()
    assert ray.get([held.run.remote(int), *awaited]) == [0, 7, 7]


@only_yr
@pytest.mark.parametrize("options", [{"num_gpus": 1.5}, {"num_cpus": 1e-6}, {"label_selector": {"a b": "c"}}])
@pytest.mark.usefixtures("lenient")
def test_options_that_0_3_0_accepted_are_refused_only_on_request(monkeypatch, options):
    with pytest.warns(RuntimeWarning, match="Ray would refuse this"):
        ray.remote(**options)(spin)
    monkeypatch.setenv("YR_RAY_STRICT", "1")
    with pytest.raises(ValueError, match=next(iter(options))):
        ray.remote(**options)(spin)


@only_yr
def test_an_actor_can_keep_its_children():
    parent = Runner.options(runtime_env={"env_vars": {"YR_RAY_STRICT": "1", "YR_KEEP_CHILDREN": "1"}}).remote()
    pid, child = ray.get(parent.run.remote(lambda: (os.getpid(), Runner.remote())))
    ray.kill(parent)
    until(lambda: not is_running(pid))
    assert ray.get(child.run.remote(int)) == 0


@pytest.mark.parametrize("threads", [1, 2])
def test_terminate_runs_the_shutdown_hook_once(attempt, threads):
    @ray.remote(max_concurrency=threads)
    class Tidy:
        def __ray_shutdown__(self):
            attempt()

    actor = Tidy.remote()
    pid = ray.get(actor.__ray_call__.remote(lambda _: os.getpid()))
    actor.__ray_terminate__.remote()
    until(lambda: not is_running(pid))
    assert attempt() == 2


@only_yr  # Ray sends results from another thread, so it can lose one too.
@pytest.mark.parametrize("sizes", [[1] * 20, [*range(300)], [1, 5000, 1, 200_000, 1, 1]], ids=["few", "many", "large"])
def test_a_crash_does_not_fail_earlier_calls(sizes):
    actor = Runner.remote()
    *earlier, crash = [*(actor.run.remote(bytes, size) for size in sizes), actor.run.remote(os._exit, 1)]
    with pytest.raises(errors.ActorDiedError):
        ray.get(crash)
    assert ray.get(earlier) == list(map(bytes, sizes))


@only_yr
def test_a_crash_does_not_lose_results_that_wait_for_a_batch(tmp_path):
    path = tmp_path / "crashed"

    @ray.remote
    class Crasher:
        def __init__(self):
            from yr._core.process.current import current

            self.unsent = current().session.out

        def crash_if_results_are_unsent(self):
            if self.unsent:
                path.write_text(ray.get_runtime_context().get_task_id())
                os._exit(1)

    actor = Crasher.remote()
    for _ in range(200):  # The node sends calls in batches only once it has seen them finish quickly.
        refs = [actor.crash_if_results_are_unsent.remote() for _ in range(500)]
        ray.wait(refs, num_returns=len(refs))
        if path.exists():
            break
    with pytest.raises(errors.ActorDiedError):
        ray.get(refs[-1])
    crashed = [ref.task_id().hex() for ref in refs].index(path.read_text())
    assert ray.get(refs[:crashed]) == [None] * crashed


def test_each_concurrency_group_has_its_own_event_loop(tmp_path):
    @ray.remote(concurrency_groups={"io": 2}, runtime_env=STRICT)
    class Server:
        async def block(self):
            (tmp_path / "blocked").touch()
            while not (tmp_path / "released").exists():
                time.sleep(0.01)

        @ray.method(concurrency_group="io")
        async def hang(self):
            (tmp_path / "hangs").touch()
            await asyncio.Event().wait()

        @ray.method(concurrency_group="io")
        async def count(self):
            for n in range(100):
                yield n

        @ray.method(concurrency_group="io")
        async def release(self):
            await call.remote((tmp_path / "released").touch)
            return ray.get_runtime_context().get_task_id()

    server = Server.remote()
    blocked = server.block.remote()
    until((tmp_path / "blocked").exists)
    hanging = server.hang.remote()
    until((tmp_path / "hangs").exists)
    ray.cancel(hanging)
    with pytest.raises(errors.TaskCancelledError):
        ray.get(hanging)
    assert ray.get(list(server.count.remote())) == list(range(100))
    released = server.release.remote()
    assert ray.get([blocked, released]) == [None, released.task_id().hex()]


def test_an_attribute_does_not_hide_a_method():
    @ray.remote
    class Box:
        def __init__(self):
            self.size = 3

        def size(self):
            return self.size

    box = Box.remote()
    assert ray.get([box.size.remote(), box.size.options(retry_exceptions=True).remote()]) == [3, 3]


def test_variables_are_expanded():
    variables = {"HOME": "${HOME}/sub", "UNSET": "a${NOT_SET}b", "PRICE": "$5 $not_set"}
    read = call.options(runtime_env={"env_vars": variables})
    assert ray.get([read.remote(os.getenv, name) for name in variables]) == [
        os.environ["HOME"] + "/sub", "ab", "$5 $not_set",
    ]  # fmt: skip


def test_a_pickled_reference_keeps_its_object():
    pickle = module("ray.cloudpickle")
    data = pickle.dumps(ray.put(bytes(1 << 20)))
    gc.collect()
    assert ray.get(call.remote(lambda: len(ray.get(module("ray.cloudpickle").loads(data))))) == 1 << 20


def test_a_future_of_a_loop_that_does_not_run_yet():
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    try:
        assert loop.run_until_complete(call.remote(int, 4).as_future()) == 4
    finally:
        asyncio.set_event_loop(None)
        loop.close()


def test_a_pool_runs_its_initializers_at_once(tmp_path):
    with module("ray.util.multiprocessing").Pool(2, lambda: (tmp_path / str(os.getpid())).touch()):
        until(lambda: len(list(tmp_path.iterdir())) == 2)


def test_the_context_as_a_dictionary():
    assert set(ray.get_runtime_context().get()) == {"job_id", "node_id", "namespace"}
    assert {"task_id", "actor_id"} < ray.get(Runner.remote().run.remote(lambda: set(ray.get_runtime_context().get())))
    assert ray.get_runtime_context().current_placement_group_id.is_nil()


@only_yr
@pytest.mark.parametrize(
    "use",
    [
        lambda: ray.init(_system_config={"a": 1}, ignore_reinit_error=True),
        lambda: ray.init(_metrics_export_port=8080, ignore_reinit_error=True),
        lambda: call.options(runtime_env={"config": {"setup_timeout_seconds": 5}}),
        ray.timeline,
    ],
)
def test_tuning_gives_a_warning(use):
    with pytest.warns(RuntimeWarning, match="has no effect"):
        use()


def test_a_call_runs_on_the_loop_of_the_group_in_its_options():
    @ray.remote(concurrency_groups={"health": 1, "disk": 1}, runtime_env=STRICT)
    class Server:
        async def thread(self):
            return threading.get_ident()

        @ray.method(concurrency_group="disk", num_returns=2)
        async def pair(self):
            return threading.get_ident(), None

    server = Server.remote()
    health, disk = (ray.get(server.thread.options(concurrency_group=group).remote()) for group in ("health", "disk"))
    assert len({health, disk, ray.get(server.thread.remote())}) == 3
    assert ray.get(server.pair.remote()[0]) == disk
    assert ray.get(server.pair.options(concurrency_group="health").remote()[0]) == health


def test_the_options_of_a_method_apply_to_one_call_and_keep_no_actor_alive():
    def identify():
        return os.getpid(), ray.get_runtime_context().get_task_name()

    actor = Runner.remote()
    for name in "a", "a", "b":
        pid, called = ray.get(actor.run.options(num_returns=2, name=name).remote(identify))
        assert called == name
    assert ray.get(actor.run.options(name="b").remote(identify)) == (pid, "b")
    assert ray.get(actor.run.remote(identify)) == (pid, "Runner.run")
    del actor
    until(lambda: not is_running(pid))
