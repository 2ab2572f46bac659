"""Threads keep working while their session resumes after a crash of the daemon."""

import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import yr
from yr._core.process.current import current

from .test_spill import TIMEOUT, node  # noqa: F401 (a fixture)


@yr.invoke(invoke_options=yr.InvokeOptions(retry_times=10, max_instances=1))
def double(number):
    return 2 * number


def test_frames_of_other_threads_do_not_end_a_resuming_session(node):  # noqa: F811
    started = node()
    session, done = current().session, threading.Event()
    held = [yr.put(number) for number in range(5000)]  # Announcing them takes long enough for threads to switch.

    def work():
        results = []
        for number in itertools.takewhile(lambda _: not done.wait(0.002), itertools.count()):
            results.append(double.invoke(yr.put(number)))
        return results

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    with ThreadPoolExecutor(3) as pool:
        threads = [pool.submit(work) for _ in range(3)]
        try:
            for _ in range(2):
                assert yr.get(double.invoke(1), TIMEOUT) == 2
                before = session.welcome
                started.crash()
                while session.welcome is before and not session.dead:
                    time.sleep(0.01)
            assert yr.get(double.invoke(held[-1]), TIMEOUT) == 9998
        finally:
            done.set()
            sys.setswitchinterval(interval)
    for results in (thread.result() for thread in threads):
        assert yr.get(results, TIMEOUT) == list(range(0, 2 * len(results), 2))
