"""However a worker ends, what user code has begun there ends as in any Python program."""

from __future__ import annotations

import atexit
import multiprocessing
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import weakref
from pathlib import Path

import pytest
import yr
from node import TEMPORARY, Node, until

DONE = ["atexit", "destructor", "finalizer", "log", "thread"]


class Begun:
    """What a program has open, registered and made temporary."""

    def __init__(self, place):
        self.place = Path(place)
        self.log = open(self.place / "log", "w")  # noqa: SIM115
        self.log.write("everything that was said")
        self.scratch = tempfile.TemporaryDirectory(dir=place)
        atexit.register((self.place / "atexit").touch)
        weakref.finalize(self, (self.place / "finalizer").touch)
        threading.Thread(target=self.work).start()

    def work(self):
        threading.main_thread().join()
        (self.place / "thread").touch()

    def __del__(self):
        (self.place / "destructor").touch()


@yr.instance
class Holder:
    def begin(self, place):
        self.begun = Begun(place)

    def stay(self, place):
        try:
            (Path(place) / "stays").touch()
            time.sleep(600)
        finally:
            (Path(place) / "left").touch()

    def leave(self):
        sys.exit(3)

    def on_sigterm(self, place):
        signal.signal(signal.SIGTERM, lambda number, frame: (Path(place) / "sigterm").touch())

    def have_child(self):
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(60,), daemon=True)
        child.start()
        return child.pid


@yr.invoke
def begin(place):
    global begun
    begun = Begun(place)


@yr.invoke
def begin_and_fail(place):
    global begun
    begun = Begun(place)
    raise ValueError


@yr.invoke
def stay(place):
    begin.get_original_func()(place)
    with tempfile.TemporaryDirectory(dir=place):
        (Path(place) / "stays").touch()
        time.sleep(600)


def all_is_done(place):
    names = sorted(path.name for path in Path(place).iterdir() if path.name != "stays")
    return names == DONE and (Path(place) / "log").read_text() == "everything that was said"


@pytest.fixture
def place(tmp_path):
    return str(tmp_path)


def test_an_instance_that_is_terminated(connected, place):
    holder = Holder.invoke()
    yr.get(holder.begin.invoke(place))
    holder.terminate(is_sync=True)
    assert all_is_done(place)


def test_an_instance_that_leaves_by_itself(connected, place):
    holder = Holder.invoke()
    yr.get(holder.begin.invoke(place))
    with pytest.raises(Exception):
        yr.get(holder.leave.invoke())
    until(lambda: all_is_done(place))


@pytest.mark.parametrize("function", [begin, begin_and_fail], ids=["returned", "raised"])
def test_a_worker_at_the_end_of_its_program(connected, place, function):
    yr.wait(function.invoke(place))
    yr.finalize()
    assert all_is_done(place)


def test_a_function_that_runs_when_its_program_ends(connected, place):
    stay.invoke(place)
    until((Path(place) / "stays").exists)
    yr.finalize()
    assert all_is_done(place)


def test_a_method_that_runs_is_told(connected, place):
    holder = Holder.invoke()
    holder.stay.invoke(place)
    until((Path(place) / "stays").exists)
    holder.terminate(is_sync=True)
    assert (Path(place) / "left").exists()


def test_a_handler_of_the_programs_own_gets_sigterm(connected, place):
    holder = Holder.invoke()
    yr.get(holder.on_sigterm.invoke(place))
    holder.terminate(is_sync=True)
    assert (Path(place) / "sigterm").exists()


def test_processes_that_user_code_started_end_too(connected):
    holder = Holder.invoke()
    pid = yr.get(holder.have_child.invoke())
    holder.terminate(is_sync=True)
    until(lambda: not os.path.exists(f"/proc/{pid}"))


PROGRAM = """
import sys, yr
sys.path.insert(0, {tests!r})
from test_ends import begin
yr.init(yr.Config(recycle_time=1) if {idle} else None)
yr.get(begin.invoke({place!r}))
print("ready", flush=True)
sys.stdin.read()
"""


@pytest.mark.parametrize("how", ["idle", "killed", "stopped"])
def test_a_worker_of_another_program(place, how, tmp_path_factory):
    """Its worker was idle for long, it was killed, or its node is stopped."""
    command = [sys.executable, "-c", PROGRAM.format(tests=os.path.dirname(__file__), idle=how == "idle", place=place)]
    with Node(tmp_path_factory.mktemp("yr")).start(*TEMPORARY) as node:
        driver = subprocess.Popen(command, env=node.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            assert driver.stdout.readline() == b"ready\n"
            if how == "killed":
                driver.kill()
            if how == "stopped":
                node.stop()
                assert all_is_done(place)
            until(lambda: all_is_done(place))
        finally:
            driver.kill()
            driver.communicate()


@yr.instance
class Saver:
    def prepare(self, place):
        self.place = Path(place)

    def __yr_shutdown__(self, grace_period_second):
        yr.kv_write("saved", b"x" * 1_000_000)
        (self.place / "saved").write_bytes(yr.kv_read("saved"))


def test_a_shutdown_hook_can_use_shared_memory_while_its_node_stops(place, tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr")).start(*TEMPORARY) as node, node.driver():
        saver = Saver.invoke()
        yr.get(saver.prepare.invoke(place))
        node.stop()
    assert (Path(place) / "saved").read_bytes() == b"x" * 1_000_000
