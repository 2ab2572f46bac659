"""A cluster as an executor of ``concurrent.futures``."""

from __future__ import annotations

import concurrent.futures
import os
import subprocess
import sys
import threading

import pytest
import yr
from node import until
from yr.futures import Executor


def stay(folder, name):
    """Tell that this runs, and end when told to."""
    (folder / name).touch()
    until((folder / "go").exists)
    return name


@pytest.mark.usefixtures("connected")
class TestInACluster:
    def test_calls_run_in_workers_and_values_come_as_they_were(self):
        np = pytest.importorskip("numpy")

        def doubled(array):
            array *= 2
            return array

        with Executor() as pool:
            assert pool.capacity == 16
            assert list(pool.map(pow, range(300), [2] * 300)) == [n * n for n in range(300)]
            assert pool.submit(os.getpid).result() != os.getpid()
            for value in (None, b"", b"bytes", [bytearray(b"a")]):
                assert repr(pool.submit(lambda fn: fn, fn=value).result()) == repr(value)
            for size in (3, 1_000_000):
                assert (doubled(pool.submit(doubled, np.ones(size)).result()) == 4).all()
            assert yr.get(pool.submit(lambda ref: yr.put(yr.get(ref) + 1), yr.put(1)).result()) == 2
        with pytest.raises(RuntimeError, match="shut down"):
            pool.submit(int)

    def test_a_failure_is_that_of_its_future_alone(self):
        with Executor(1) as pool:
            calls = [(int, "x"), (id, threading.Lock()), (threading.Lock,), (os._exit, 3), (int, "7")]
            raised, unsent, unreturned, died, fine = [pool.submit(*call) for call in calls]
        assert isinstance(raised.exception(), ValueError)
        assert "lock" in str(unsent.exception()) and "lock" in str(unreturned.exception())
        assert isinstance(died.exception(), yr.YRRuntimeError)
        assert fine.result() == 7

    def test_what_waits_for_max_workers_can_be_cancelled(self, tmp_path):
        with Executor(2) as pool:
            futures = [pool.submit(stay, tmp_path, name) for name in "abcd"]
            until(lambda: sorted(os.listdir(tmp_path)) == ["a", "b"])
            assert [f.cancel() for f in futures[:3]] == [False, False, True]
            (tmp_path / "go").touch()
            assert len(concurrent.futures.wait(futures, 20).done) == 4
        assert sorted(os.listdir(tmp_path)) == ["a", "b", "d", "go"]

    @pytest.mark.parametrize("end", [Executor.terminate_workers, lambda pool: yr.finalize()])
    def test_no_future_outlasts_an_end(self, tmp_path, end):
        pool = Executor(1)
        futures = [pool.submit(stay, tmp_path, name) for name in "ab"]
        until((tmp_path / "a").exists)
        end(pool)
        assert not concurrent.futures.wait(futures, 10).not_done
        assert all(f.cancelled() or f.exception() for f in futures)

    def test_options_count_and_a_worker_lends_its_cores(self):
        every_core = yr.InvokeOptions(cpu=16000, env_vars={"WHO": "inner"})

        def outer():
            with Executor(options=every_core) as pool:
                return pool.capacity, pool.submit(os.getenv, "WHO").result(20)

        assert Executor().submit(outer).result(30) == (1, "inner")

    def test_a_program_needs_no_init_and_waits_for_its_calls(self, tmp_path):
        program = "import os, sys, yr.futures\npool = yr.futures.Executor(1)\n"
        program += "for name in 'abc': pool.submit(os.mkdir, f'{sys.argv[1]}/{name}')"
        subprocess.run([sys.executable, "-c", program, tmp_path], check=True, timeout=30)
        assert sorted(os.listdir(tmp_path)) == ["a", "b", "c"]


def test_in_local_mode():
    yr.init(yr.Config(local_mode=True))
    try:
        with Executor() as pool:
            assert list(pool.map(abs, [-1, -2])) == [1, 2]
    finally:
        yr.finalize()


def test_no_workers_are_refused():
    with pytest.raises(ValueError, match="max_workers"):
        Executor(0)
