"""Threads share a session while the interpreter switches between them as often as it can."""

from __future__ import annotations

import contextlib
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from yr._base.switching import Lock, RLock

ROUNDS = 1500 if sys.version_info < (3, 11) else 100  # the older ones switch in more places

pytestmark = pytest.mark.usefixtures("connected")


def test_every_thread_gets_its_own_answers():
    @yr.invoke
    def first(items):
        return items[0]

    def work(thread):
        for n in range(ROUNDS):
            text = b"%d %d" % (thread, n)
            yr.kv_write(f"switching-{thread}", text)
            assert yr.kv_read(f"switching-{thread}") == text
            inner = yr.get(first.invoke([yr.put(text)]), 60)
            assert yr.get(inner, 60) == text

    before = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        with ThreadPoolExecutor(6) as pool:
            list(pool.map(work, range(6)))
    finally:
        sys.setswitchinterval(before)


@pytest.mark.skipif(sys.version_info < (3, 11), reason="older Pythons run signal handlers inside our steps")
@pytest.mark.parametrize("kind", [Lock, RLock])
def test_a_signal_handler_that_raises_leaves_no_lock_held(kind):
    lock = kind()

    def spin():
        signal.setitimer(signal.ITIMER_REAL, 5e-5)
        while True:
            with lock:
                pass

    before = signal.signal(signal.SIGALRM, signal.default_int_handler)
    try:
        for _ in range(2000):
            with contextlib.suppress(KeyboardInterrupt):
                spin()
            assert not (lock._is_owned() if kind is RLock else lock.locked())
    finally:
        signal.signal(signal.SIGALRM, before)
