"""Locks that renew themselves."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import random
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from node import pause, until
from yr._core.services.keys import COMMUNICATION
from yr.datasystem import AsyncKVClient, KVClient, LockLostError, LockTimeoutError
from yr.datasystem.lib import locks, status
from yr.datasystem.lib.status import Failed


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


@pytest.fixture
def frequent_renewals(monkeypatch):
    monkeypatch.setattr(locks, "RENEW_AFTER", 0)


def test_holders_take_turns_and_their_fences_grow(client, name):
    key, fences = name(), []

    def work(_: int) -> None:
        with client.lock(key) as lock:
            fences.append(lock.fence)
            assert client.exist([key]) == [True]
            assert lock.held() and fences[-1] == lock.fence
        assert not lock.held()

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(40)))
    assert fences == sorted(set(fences))
    assert client.exist([key]) == [False]


@pytest.mark.parametrize("seed", range(3))
def test_a_block_runs_only_with_the_lock_however_its_object_is_used(client, name, seed):
    key, inside, fences = name(), [], []
    shared = []
    for _ in range(2):
        shared.append(client.lock(key))
        shared[-1].release()

    def work(number):
        choose = random.Random(f"{seed}/{number}").choice
        with contextlib.suppress(KeyError), choose([*shared, None]) or client.lock(key) as lock:
            inside.append(number)
            fences.append(lock.fence)
            assert client.exist([key]) == [True]
            assert lock.held() and lock.fence == fences[-1] and inside == [number]
            inside.pop()
            choose([lock.held, lock.release, {}.popitem])()  # the block ends plainly, early, or with an error

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(40)))
    assert len(fences) == 40 and fences == sorted(set(fences))
    assert client.exist([key]) == [False]


def enter(lock):
    with lock:
        return lock.held()


def test_a_block_that_cannot_have_the_lock_does_not_run(client, name, frequent_renewals):
    lost = threading.Event()
    lock = client.lock(key := name(), ttl_second=1000, timeout=0.05, on_lost=lost.set)
    client.delete([key])
    assert lost.wait(60)
    with pytest.raises(LockLostError), lock:
        pytest.fail("the lock is lost")
    with client.lock(key), pytest.raises(LockTimeoutError, match="another holder"):
        enter(lock)
    with lock, ThreadPoolExecutor(1) as pool:
        with pytest.raises(RuntimeError, match="not reentrant"):
            enter(lock)
        with pytest.raises(LockTimeoutError, match="another holder"):
            pool.submit(enter, lock).result()
        assert lock.held()
    assert enter(lock)


def test_the_child_of_a_fork_waits_for_its_parents_block(client, name):
    with client.lock(key := name()) as lock:
        fence = lock.fence
        if not (child := os.fork()):
            try:
                os._exit(0 if enter(lock) and lock.fence > fence else 1)
            finally:
                os._exit(2)
        assert client.exist([key]) == [True]
    assert os.waitpid(child, 0)[1] == 0


@pytest.mark.parametrize("timeout", [0, 0.05])
def test_a_wait_ends(client, name, timeout):
    with client.lock(key := name()), pytest.raises(LockTimeoutError, match="another holder"):
        client.lock(key, timeout=timeout)


@pytest.mark.parametrize("options", [{"ttl_second": 0}, {"timeout": -1}, {"on_lost": 1}, {"on_lost": asyncio.sleep}])
def test_bad_options_are_refused(client, name, options):
    with pytest.raises((TypeError, ValueError), match=next(iter(options))):
        client.lock(name(), **options)


def test_a_lock_renews_itself_also_after_a_crash(cluster, client, name, frequent_renewals):
    with client.lock(key := name(), ttl_second=1000) as lock:
        fence = lock.fence
        cluster.crash()
        for _ in range(2):
            client.expire([key], 500)
            until(lambda: client.ttl(key) > 500)
        assert lock.held() and lock.fence == fence


def test_a_holder_is_told_of_a_deleted_key_and_leaves_the_next_holder_alone(client, name, frequent_renewals):
    lost = threading.Event()
    lock = client.lock(key := name(), ttl_second=1000, on_lost=lost.set)
    client.delete([key])
    with client.lock(key):
        assert lost.wait(60) and not lock.held()
        with pytest.raises(LockLostError, match="deleted"):
            lock.release()
        lock.release()


def test_a_block_ends_with_the_loss_unless_it_has_its_own_exception(client, name):
    with pytest.raises(LockLostError), client.lock(key := name()):
        client.delete([key])
    with pytest.raises(KeyError), client.lock(key):
        client.delete([key])
        raise KeyError


def test_a_holder_is_told_while_its_renewal_hangs(cluster, connect, name):
    client, daemon, lost = connect(KVClient, req_timeout_ms=600_000), cluster.daemon(), threading.Event()
    lock = client.lock(name(), ttl_second=1, on_lost=lost.set)
    pause(daemon)
    try:
        assert lost.wait(60) and not lock.held()
        with pytest.raises(LockLostError, match="not renewed in time"):
            lock.release()
    finally:
        os.kill(daemon, signal.SIGCONT)


HOLDER = """
import ctypes, os, sys
from yr.datasystem import KVClient

client = KVClient(sys.argv[1], int(sys.argv[2]))
client.init()
lock = client.lock(sys.argv[3], ttl_second=3, on_lost=lambda: os.write(1, b"lost\\n"))
libc = ctypes.PyDLL(None)  # its calls keep the interpreter's lock
for command in map(str.strip, sys.stdin):
    if command == "fork" and not libc.fork():  # Python's handlers do not run, so the child keeps the connection
        libc.getchar()
        libc._exit(0)
    if command in ("block", "fork"):
        libc.write(1, b"blocked\\n", 8)
        libc.read(0, ctypes.create_string_buffer(1), 1)
    if command == "release":
        lock.release()
    os.write(1, f"{lock.held()}\\n".encode())
"""


class Holder:
    """Another process that has a lock."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def ask(self, command: str) -> str:
        print(command, file=self.process.stdin, flush=True)
        return self.read()

    def read(self) -> str:
        return self.process.stdout.readline().strip()


@pytest.fixture
def holder_of(address):
    with contextlib.ExitStack() as stack:

        def start(key: str) -> Holder:
            command = [sys.executable, "-c", HOLDER, *map(str, (*address, key))]
            env = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env)
            stack.enter_context(process)
            stack.callback(process.kill)
            holder = Holder(process)
            assert holder.ask("held") == "True"
            return holder

        yield start


def test_the_node_renews_the_lock_of_a_busy_holder(client, name, holder_of):
    holder = holder_of(key := name())
    assert holder.ask("block") == "blocked"
    with pytest.raises(LockTimeoutError):
        client.lock(key, timeout=4)
    assert holder.ask("") == "True"
    assert holder.ask("release") == "False"
    assert client.exist([key]) == [False]


@pytest.mark.known_fault("restart-ends-busy-holders-lock", raises=AssertionError)
def test_a_restarted_daemon_renews_the_lock_of_a_busy_holder(cluster, client, name, holder_of):
    holder = holder_of(key := name())
    assert holder.ask("block") == "blocked"
    cluster.crash()
    with contextlib.suppress(LockTimeoutError), client.lock(key, timeout=6):
        raise AssertionError("another process has got the lock")


def test_a_restarted_daemon_is_told_of_a_lock_before_its_next_renewal(cluster, client, name):
    with client.lock(key := name(), ttl_second=1000):
        client.expire([key], 500)
        cluster.crash()
        until(lambda: client.ttl(key) > 500)


def test_a_stopped_holder_loses_its_lock_and_knows_it_at_once(client, name, holder_of):
    holder = holder_of(key := name())
    assert holder.ask("block") == "blocked"
    pause(holder.process.pid)
    client.lock(key, timeout=None).release()  # the key is missing again, as if nobody had come between
    holder.process.send_signal(signal.SIGCONT)
    assert {holder.ask(""), holder.read()} == {"False", "lost"}
    assert client.exist([key]) == [False]


def test_a_dead_holder_loses_its_lock_although_a_child_has_its_connection(client, name, holder_of):
    holder = holder_of(key := name())
    assert holder.ask("fork") == "blocked"
    holder.process.kill()
    client.lock(key).release()


def test_the_node_does_not_renew_a_lock_whose_release_has_failed(client, name, monkeypatch):
    def refuse(_):
        raise Failed(status.UNAVAILABLE, "refused")

    lock = client.lock(key := name(), ttl_second=3)
    with monkeypatch.context() as patch, pytest.raises(RuntimeError, match="expires within"):
        patch.setattr(locks.Claim, "_delete", refuse)
        lock.release()
    client.lock(key).release()


def test_a_dropped_lock_stays_held(connect, client, name):
    connect(KVClient).lock(key := name(), ttl_second=1000)
    gc.collect()
    with pytest.raises(LockTimeoutError):
        client.lock(key, timeout=0)
    [claim] = [claim for claim in locks._watcher.claims if claim.key == key]
    claim.release()


@pytest.mark.parametrize("has_expired", [False, True])
def test_after_a_suspension_a_lock_is_held_only_if_its_key_says_so(client, name, monkeypatch, has_expired):
    clock = locks._clock
    monkeypatch.setattr(locks, "_watcher", locks._Watcher())  # other locks keep the true time
    lock = client.lock(key := name(), ttl_second=1000)
    if has_expired:
        client.delete([key])
    with monkeypatch.context() as patch:
        patch.setattr(locks, "_clock", lambda: clock() + 2000)
        assert lock.held() is not has_expired
        with pytest.raises(LockLostError) if has_expired else contextlib.nullcontext():
            lock.release()


def test_a_doubt_ends_while_the_node_does_not_answer(cluster, client, name, monkeypatch):
    clock, daemon = locks._clock, cluster.daemon()
    monkeypatch.setattr(locks, "_watcher", locks._Watcher())
    monkeypatch.setattr(locks, "LONGEST_DOUBT", 0.1)
    lock = client.lock(name(), ttl_second=1000)
    pause(daemon)
    try:
        monkeypatch.setattr(locks, "_clock", lambda: clock() + 2000)
        assert not lock.held()
    finally:
        os.kill(daemon, signal.SIGCONT)


def test_unknown_outcomes_are_settled(client, name, replace_responses):
    replace_responses(COMMUNICATION)
    with client.lock(key := name(), timeout=0):
        replace_responses(COMMUNICATION)
        with pytest.raises(LockTimeoutError):
            client.lock(key, timeout=0)
        replace_responses(COMMUNICATION)
    assert client.exist([key]) == [False]


def test_the_child_of_a_fork_does_not_have_the_lock(client, name):
    with client.lock(name()) as lock:
        if not (child := os.fork()):
            held = lock.held()
            lock.release()
            os._exit(held)
        assert os.waitpid(child, 0)[1] == 0


def test_with_asyncio(address, name, frequent_renewals):
    key, fences = name(), []

    async def work(client):
        async with client.lock(key) as lock:
            fences.append(lock.fence)
            await client.exist([key])
            assert fences[-1] == lock.fence

    async def main():
        async with AsyncKVClient(*address) as client:
            await asyncio.gather(*(work(client) for _ in range(40)))  # more than the client has threads
            assert fences == sorted(set(fences))

            canceled = asyncio.ensure_future(client.lock(key, ttl_second=1000))
            await asyncio.sleep(0)
            until(lambda: client._client.exist([key])[0])  # blocks the loop, so the task cannot see its success
            canceled.cancel()

            lost = asyncio.Event()
            lock = await client.lock(key, on_lost=lost.set)
            await client.delete([key])
            await asyncio.wait_for(lost.wait(), 60)
            with pytest.raises(LockLostError):
                await lock.release()

    asyncio.run(main())
