"""Time limits by signals, and destructors that ask for something, in programs that use everything at once."""

from __future__ import annotations

import gc
import random
import signal
import socket
import sys
import threading
import time
import warnings

import pytest
import yr
from yr._core.transport.connection import connect_socket
from yr.datasystem import KVClient

LARGE = bytes(range(256)) * 8192


@yr.instance
class Counter:
    def __init__(self):
        self.n = 0

    def add(self):
        self.n += 1
        return self.n


@yr.invoke
def same(value):
    return value


class Program:
    """What one step of a program does; each returns whether the answer was right."""

    def __init__(self, cluster):
        self.counter = Counter.invoke()
        host, port = cluster.server_address.split(":")
        self.client = KVClient(host, int(port))
        self.client.init()
        self.last = yr.get(self.counter.add.invoke())
        self.written = {0}

    def steps(self):
        return [self.call, self.call_instance, self.put, self.put_large, self.write, self.write_large]

    def call(self):
        return yr.get([same.invoke(k) for k in range(3)]) == [0, 1, 2]

    def call_instance(self):
        before, self.last = self.last, yr.get(self.counter.add.invoke())
        return self.last > before

    def put(self):
        ref = yr.put({"inner": yr.put(1)})
        return yr.get(yr.get(same.invoke(ref))["inner"]) == 1

    def put_large(self):
        return bytes(yr.get(yr.put(LARGE))) == LARGE

    def write(self):
        number = max(self.written) + 1
        self.written.add(number)  # the value may be there even if we are interrupted
        self.client.set("number", b"%d" % number)
        self.written = {number}
        return int(self.client.get(["number"])[0]) in self.written

    def write_large(self):
        self.client.set("large", LARGE)
        return bytes(self.client.get(["large"])[0]) == LARGE


def spin_until(filled):
    """In a frame of its own: on Python 3.13 what is raised at a loop's jump back passes the `try` around it."""
    while not filled:
        pass


@pytest.mark.skipif(sys.version_info < (3, 11), reason="older Pythons run signal handlers inside our steps")
@pytest.mark.parametrize("seed", range(2))
def test_a_time_limit_ends_a_step_and_nothing_else(connected, cluster, seed):
    chance = random.Random(seed)
    program = Program(cluster)
    raised = []

    def limit(number, frame):
        raised.append(chance.choice((TimeoutError, KeyboardInterrupt, OSError, BrokenPipeError))("the limit"))
        raise raised[-1]

    gc.collect()  # the weak reference callbacks of earlier tests' garbage would swallow the exception
    before = signal.signal(signal.SIGALRM, limit)
    try:
        for _ in range(300):
            raised.clear()
            step, got = chance.choice(program.steps()), None
            try:
                signal.setitimer(signal.ITIMER_REAL, chance.uniform(1e-5, 2e-3))
                assert step()
                spin_until(raised)
            except BaseException as e:
                got = e
            assert [got] == raised, step
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
    assert all(step() for step in program.steps())


def test_a_socket_that_an_interruption_has_left_open_closes_without_a_warning(tmp_path):
    """Python would discard an exception that a signal handler raises while the warning is formatted."""
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(tmp_path / "s"))
        server.listen()
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            connect_socket(server.getsockname())
        with server.accept()[0] as peer:
            peer.settimeout(10)
            assert peer.recv(1) == b""
    assert [str(each.message) for each in warned] == []


def test_destructors_may_ask_for_anything_at_any_moment(connected, cluster):
    program = Program(cluster)
    ended = []

    class Resource:
        def __init__(self):
            self.me = self  # a cycle: the garbage collector decides when it ends

        def __del__(self):
            ended.append(all(step() for step in (program.call, program.put, program.put_large, program.write_large)))

    def work():
        for _ in range(50):
            Resource()
            assert program.call()
            assert program.put()
            assert program.put_large()

    thresholds = gc.get_threshold()
    gc.freeze()  # what is there already costs time at each collection
    gc.set_threshold(37, 2, 2)
    try:
        threads = [threading.Thread(target=work, daemon=True) for _ in range(2)]
        for thread in threads:
            thread.start()
        work()
        for thread in threads:
            thread.join(60)
            assert not thread.is_alive()
    finally:
        gc.set_threshold(*thresholds)
        gc.unfreeze()
    end = time.monotonic() + 30
    while len(ended) < 150 and time.monotonic() < end:
        gc.collect()  # nothing while another thread is in the midst of it, with a destructor that waits
        time.sleep(0.01)
    assert ended == [True] * 150
