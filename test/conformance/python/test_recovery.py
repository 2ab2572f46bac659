"""Restarts of instances: after the death of the process, and of the node that ran it."""

from __future__ import annotations

import os
import signal
import time

import pytest
import yr


class Survivor:
    """Counts, and says who it is."""

    def __init__(self, value=0):
        self.value = value

    def add(self, n=1):
        """Add to the value, and return it."""
        self.value += n
        return self.value

    def save(self):
        """Save the instance."""
        yr.save_state()

    def who(self):
        """Return the process and the node."""
        return os.getpid(), os.environ["NODE_ID"]

    def die_once(self, marker):
        """End the process the first time that it is called with this marker."""
        if not marker.exists():
            marker.touch()
            os.kill(os.getpid(), signal.SIGKILL)
        return self.add()


class AsyncSurvivor(Survivor):
    """The same on an event loop."""

    async def nothing(self):
        """Make the class asynchronous."""


SURVIVORS = pytest.mark.parametrize("survivor", [Survivor, AsyncSurvivor])


def made(survivor=Survivor, value=0, **options):
    """An instance that may be restarted 5 times unless ``options`` say otherwise."""
    return yr.instance(survivor).options(yr.InvokeOptions(**{"recover_retry_times": 5, **options})).invoke(value)


def die(instance):
    """Kill the process of an instance, and return its number."""
    pid = yr.get(instance.who.invoke())[0]
    os.kill(pid, signal.SIGKILL)
    return pid


@SURVIVORS
def test_an_instance_goes_on_from_what_it_saved_under_its_id_and_name(driver, survivor):
    name = f"phoenix-{survivor.__name__}"
    instance = made(survivor, 1, name=name)
    id = instance.real_id
    yr.get(instance.add.invoke(10))
    yr.get(instance.save.invoke())
    yr.get(instance.add.invoke(100))
    pid = die(instance)
    assert yr.get(instance.add.invoke()) == 12
    assert yr.get(instance.who.invoke())[0] != pid
    found = yr.get_instance(name)
    assert found.real_id == id
    assert yr.get(found.add.invoke()) == 13


@SURVIVORS
def test_without_saved_state_the_constructor_runs_again(driver, survivor):
    instance = made(survivor, 5)
    yr.get(instance.add.invoke())
    die(instance)
    assert yr.get(instance.add.invoke()) == 6


def test_calls_without_an_answer_are_sent_again_in_order(driver, tmp_path):
    instance = made()
    refs = [instance.die_once.invoke(tmp_path / "died"), *(instance.add.invoke() for _ in range(50))]
    assert yr.get(refs, timeout=30) == list(range(1, 52))


def test_state_survives_several_deaths_and_an_instance_from_a_checkpoint_does_too(driver):
    first = made()
    for _ in range(2):
        yr.get(first.add.invoke())
        yr.get(first.save.invoke())
        die(first)
    assert yr.get(first.add.invoke(0)) == 2
    id = first.snapshot()
    second = yr.restore_from_checkpoint(id)
    yr.delete_checkpoint(id)
    yr.get(second.add.invoke(5))
    yr.get(second.save.invoke())
    assert yr.get(second.add.invoke()) == 8


@pytest.mark.parametrize("times", [0, 1])
def test_when_its_restarts_are_used_up_calls_fail_with_1007(driver, times):
    instance = made(recover_retry_times=times)
    for _ in range(times + 1):
        die(instance)
    with pytest.raises(yr.YRRuntimeError, match="recover_retry_times") as raised:
        yr.get(instance.add.invoke())
    assert raised.value.code == 1007


def test_an_instance_that_does_not_run_again_in_time_has_failed(driver, tmp_path):
    @yr.instance
    class Slow:
        def __init__(self, marker):
            if marker.exists():
                time.sleep(60)
            marker.touch()

        def pid(self):
            return os.getpid()

    options = yr.InvokeOptions(recover_retry_times=5, custom_extensions={"RECOVER_RETRY_TIMEOUT": "200"})
    slow = Slow.options(options).invoke(tmp_path / "built")
    os.kill(yr.get(slow.pid.invoke()), signal.SIGKILL)
    with pytest.raises(yr.YRRuntimeError, match="RECOVER_RETRY_TIMEOUT") as raised:
        yr.get(slow.pid.invoke(), timeout=20)
    assert raised.value.code == 1007


def test_a_detached_instance_is_restarted_after_its_driver_has_gone(config):
    yr.init(config)
    instance = made(name="left-behind", custom_extensions={"lifecycle": "detached"})
    yr.get(instance.add.invoke(3))
    yr.get(instance.save.invoke())
    pid = yr.get(instance.who.invoke())[0]
    yr.finalize()
    os.kill(pid, signal.SIGKILL)
    yr.init(config)
    found = yr.get_instance("left-behind", timeout=20)
    try:
        assert yr.get(found.add.invoke()) == 4
        assert yr.get(found.who.invoke())[0] != pid
    finally:
        found.terminate(is_sync=True)


def home_of(instance):
    """The number of the node that runs an instance."""
    return int(yr.get(instance.who.invoke(), timeout=30)[1][len("node") :])


def test_an_instance_moves_with_its_state_when_its_node_is_stopped(fragile):
    yr.init()
    instance = made(value=5, memory=2000, recover_retry_times=1)
    yr.get(instance.add.invoke())
    node = home_of(instance)
    fragile.nodes[node].stop()
    assert yr.get(instance.add.invoke(), timeout=30) == 7
    assert home_of(instance) != node
    die(instance)  # that its node was left was no failure of its own
    assert yr.get(instance.add.invoke()) == 7


@pytest.mark.long
def test_saved_state_outlives_the_node_of_an_instance_and_that_of_its_driver(fragile, monkeypatch):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", fragile.nodes[1].master_info)
    yr.init()
    detached = made(value=10, name="detached", custom_extensions={"lifecycle": "detached"})
    yr.get(detached.add.invoke())
    yr.get(detached.save.invoke())
    assert home_of(detached) == 1
    yr.finalize()

    monkeypatch.setenv("YR_MASTER_INFO_PATH", fragile.nodes[0].master_info)
    yr.init()
    own = next(instance for instance in (made(memory=2000) for _ in range(50)) if home_of(instance) == 1)
    yr.get(own.add.invoke(100))
    yr.get(own.save.invoke())
    fragile.nodes[1].power_off()
    assert yr.get(own.add.invoke(), timeout=30) == 101
    again = yr.get_instance("detached", timeout=30)
    assert yr.get(again.add.invoke(), timeout=30) == 12
    assert home_of(again) != 1
    again.terminate(is_sync=True)
