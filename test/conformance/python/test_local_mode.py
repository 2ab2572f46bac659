"""Local mode: ``Config(local_mode=True)``. No cluster; threads of this process, and values as they are."""

from __future__ import annotations

import asyncio
import os
import threading
import time

import pytest
import yr


@pytest.fixture(autouse=True)
def local():
    """One round of local mode."""
    yr.init(yr.Config(local_mode=True, function_id="not checked here"))
    yield
    yr.finalize()


@yr.invoke
def same(x):
    """Return the argument."""
    return x


@yr.instance
class Log:
    """Remembers what it was told."""

    def __init__(self, first=None):
        self.lines = [] if first is None else [first]
        self.thread = threading.current_thread()

    def add(self, line):
        """Remember a line."""
        self.lines.append(line)
        return self.lines

    def on_own_thread(self):
        """Whether this runs where the constructor ran."""
        return threading.current_thread() is self.thread

    def fail(self):
        """Raise."""
        raise KeyError("missing")


@pytest.mark.parametrize("value", [b"bytes", (1, [2]), type, lambda: 0, threading.Lock()], ids=str)
def test_values_are_passed_as_they_are(value):
    assert yr.get(same.invoke(value)) is value
    assert yr.get(same.invoke(yr.put(value))) is value


def test_options_have_no_effect():
    impossible = yr.InvokeOptions(cpu=1, memory=10**9, custom_resources={"none has this": 1})

    @yr.invoke(invoke_options=impossible)
    def here():
        return os.getpid()

    @yr.instance
    class Here:
        def pid(self):
            return os.getpid()

    assert yr.get([here.invoke(), Here.options(impossible).invoke().pid.invoke()]) == [os.getpid()] * 2


def test_functions_may_wait_for_functions_to_any_depth():
    @yr.invoke
    def depth(n):
        return 0 if n == 0 else 1 + yr.get(depth.invoke(n - 1))

    assert yr.get(depth.invoke(200)) == 200


def test_several_results():
    @yr.invoke(return_nums=2)
    def pair(n):
        return range(n)

    assert yr.get(pair.invoke(2)) == [0, 1]
    with pytest.raises(ValueError, match="not enough values to unpack"):
        yr.get(pair.invoke(3)[0])


def test_an_initializer_runs_once_before_the_first_call():
    runs = []

    @yr.invoke(initializer=lambda: runs.append(1))
    def count():
        return len(runs)

    assert yr.get([count.invoke() for _ in range(10)]) == [1] * 10


def test_what_a_function_raises_is_raised_in_its_own_class_with_the_traceback():
    @yr.invoke
    def outer():
        return yr.get(Log.invoke().fail.invoke())

    with pytest.raises(KeyError) as caught:
        yr.get(same.invoke(outer.invoke()))
    assert isinstance(caught.value, yr.YRInvokeError)
    assert isinstance(caught.value.cause, KeyError)
    assert "in fail" in str(caught.value)
    assert "in outer" in str(caught.value)
    assert "in _start" not in str(caught.value), "what is between a call and its function is nobody's business"


def test_calls_of_an_instance_run_in_order_on_one_thread():
    log = Log.invoke()
    slow = same.invoke(0)
    refs = [log.add.invoke(slow), *(log.add.invoke(n) for n in range(1, 100))]
    assert yr.get(refs[-1]) == list(range(100))
    assert yr.get(log.on_own_thread.invoke())


def test_a_call_that_waits_for_its_argument_holds_up_only_its_own_caller():
    log = Log.invoke()

    @yr.invoke
    def through(log):
        return len(yr.get(log.add.invoke("theirs")))

    log.add.invoke(through.invoke(log))
    assert yr.get(log.add.invoke("last")) == ["theirs", 1, "last"]


def test_a_constructor_runs_before_invoke_returns_and_its_error_comes_with_the_first_result():
    made = []

    @yr.instance
    class Broken:
        def __init__(self):
            made.append(1)
            raise OSError(5, "no")

        def method(self):
            return 1

    broken = Broken.invoke()
    assert made == [1]
    with pytest.raises(OSError, match="no"):
        yr.get(broken.method.invoke())


def test_coroutine_methods_interleave():
    @yr.instance
    class Meeting:
        def __init__(self):
            self.there = asyncio.Event()

        async def wait(self):
            await self.there.wait()
            return await same.invoke("met")

        async def come(self):
            self.there.set()

    meeting = Meeting.invoke()
    first = meeting.wait.invoke()
    meeting.come.invoke()
    assert yr.get(first) == "met"


def test_generators_give_items_while_they_run():
    taken = threading.Event()

    @yr.invoke
    def count(n):
        for k in range(n):
            yield [k]
            assert taken.wait(10)
        raise KeyError("end")

    refs = count.invoke(2)
    assert yr.get(next(refs)) == [0]
    taken.set()
    assert yr.get(next(refs)) == [1]
    with pytest.raises(KeyError):
        yr.get(next(refs))
    assert list(refs) == []


def test_a_generator_that_nobody_reads_ends():
    ended = threading.Event()

    @yr.instance
    class Source:
        async def forever(self):
            try:
                while True:
                    yield 1
            finally:
                ended.set()

    async def first():
        return await (await Source.invoke().forever.invoke().__anext__())

    assert asyncio.run(first()) == 1
    assert ended.wait(10)


def test_a_terminated_instance_runs_its_hook_and_refuses_calls():
    ended = []

    @yr.instance
    class Hooked:
        def method(self):
            return 1

        def __yr_shutdown__(self, grace_period_second):
            yr.kv_write("hook", b"ran")
            ended.append(grace_period_second)

    hooked, twin = Hooked.invoke(), Hooked.invoke()
    hooked.terminate(True)
    assert ended == [30]
    with pytest.raises(RuntimeError, match="this instance is terminated"):
        hooked.method.invoke()
    assert yr.get(twin.method.invoke()) == 1
    yr.finalize()
    assert ended == [30, 30], "finalize ends the others"


def test_wait_cancel_and_callbacks():
    gate = threading.Event()
    begun = threading.Event()

    @yr.invoke
    def held():
        begun.set()
        return gate.wait(10)

    running = held.invoke()
    begun.wait(10)
    waiting = same.invoke(held.invoke())
    ready, unready = yr.wait([waiting, yr.put(1)], wait_num=1)
    assert (len(ready), unready) == (1, [waiting])
    yr.cancel(waiting)
    with pytest.raises(RuntimeError, match="the obj has been cancelled"):
        yr.get(waiting)
    yr.cancel(running)  # too late
    with pytest.raises(TimeoutError):
        yr.get(running, timeout=0.01)
    assert yr.get([running, yr.put(2)], timeout=0.01, allow_partial=True) == [None, 2]
    done = threading.Event()
    running.on_complete(lambda value: value and done.set())
    gate.set()
    assert done.wait(10)
    with pytest.raises(RuntimeError, match="not known here"):
        yr.cancel(yr.object_ref.ObjectRef(b"x" * 20))


def test_keys():
    yr.kv_write("a", b"1")
    assert yr.kv_read("a") == b"1"
    threading.Timer(0.01, yr.kv_write, ("b", b"2")).start()
    assert [bytes(v) for v in yr.kv_get(["a", "b"], timeout=10)] == [b"1", b"2"]
    yr.kv_del("a")
    with pytest.raises(RuntimeError, match="all failed"):
        yr.kv_read("a", 0)


def test_what_nobody_refers_to_is_let_go():
    class Big:
        live = 0

        def __init__(self):
            Big.live += 1

        def __del__(self):
            Big.live -= 1
            yr.is_initialized()

    for _ in range(100):
        yr.get(same.invoke(yr.put(Big())))
    yr.put(0)
    end = time.monotonic() + 60
    while Big.live > 5 and time.monotonic() < end:
        yr.put(0)
    assert Big.live <= 5


@pytest.mark.parametrize(
    "call",
    [
        lambda: yr.create_stream_producer("s", yr.ProducerConfig()),
        lambda: yr.delete_stream("s"),
        lambda: yr.exit(),
        lambda: yr.get_node_ip_address(),
    ],
    ids=["producer", "delete_stream", "exit", "node"],
)
def test_what_needs_a_cluster_says_so(call):
    with pytest.raises(RuntimeError, match="not support in local mode"):
        call()


def test_after_finalize_nothing_is_left():
    gate = threading.Event()

    @yr.invoke
    def held():
        gate.wait(10)

    errors = []

    def read(ref):
        try:
            yr.get(ref)
        except RuntimeError as e:
            errors.append(str(e))

    reader = threading.Thread(target=read, args=(held.invoke(),))
    reader.start()
    yr.finalize()
    reader.join(10)
    gate.set()
    assert errors in (["already finalized"], ["system not initialized"])
    assert not yr.is_initialized()


def test_the_logger_writes_to_a_file_where_one_is_asked_for(tmp_path):
    yr.finalize()
    for _ in range(2):
        job = yr.init(yr.Config(local_mode=True, log_dir=str(tmp_path / "logs"))).job_id
        yr.log.get_logger().warning("noted in %s", job)
        yr.finalize()
        yr.log.get_logger().warning("not noted")
        (line,) = (tmp_path / "logs" / f"{job}-driver.log").read_text().splitlines()
        assert line.endswith(f"] noted in {job}")
