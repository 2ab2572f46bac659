"""Containers are paused while their node reaches no leader, and then continue."""

import os
import signal
import time

import pytest
import yr
from container_lab import until
from node import pause

UNREACHABLE_TIMEOUT = 5  # seconds


@pytest.mark.long
@pytest.mark.usefixtures("driver")
@pytest.mark.parametrize("runtime", ["runc", "runsc"])
def test_a_contained_instance_keeps_its_state(node, python, runtime):
    @yr.instance
    class Counter:
        count = 0

        def next(self):
            self.count += 1
            return self.count

    def outages():
        return sum(log.read_text().count("hears of this node again") for log in node.home.glob("2*/logs/yr_daemon.log"))

    restartable = {"recover_retry_times": 1, "custom_extensions": {"lifecycle": "detached"}}
    container = {"runtime": runtime, "block_network": True}
    options = yr.InvokeOptions(image=python, runtime_env={"container": container}, **restartable)
    counter = Counter.options(options).invoke()
    assert yr.get(counter.next.invoke(), 60) == 1
    before, daemon = outages(), pause(node.daemon())
    time.sleep(UNREACHABLE_TIMEOUT)
    os.kill(daemon, signal.SIGCONT)
    until(lambda: outages() > before)
    assert yr.get(counter.next.invoke(), 60) == 2
    counter.terminate()
