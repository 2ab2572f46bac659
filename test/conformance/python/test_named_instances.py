"""Named instances: one for each name, for all programs of a tenant."""

from __future__ import annotations

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr

pytestmark = pytest.mark.usefixtures("driver")


@yr.instance
class Counter:
    """Counts from where it is told."""

    def __init__(self, value=0):
        self.value = value

    def add(self, n=1):
        """Add to the value, and return it."""
        self.value += n
        return self.value

    def __yr_shutdown__(self, grace_period_second):
        yr.kv_write(f"last-words-of-{self.value}", str(grace_period_second).encode(), ttl_second=60)


def named(name, value=0, **options):
    """Get or create the counter of this name."""
    return Counter.options(yr.InvokeOptions(name=name, **options)).invoke(value)


def test_arguments_outlive_their_references_while_the_name_is_claimed():
    for k, large in enumerate([False, True] * 3):
        value = [1] * 100_000 if large else [1]
        counter = named(f"given-{k}", value if large else yr.put(value))
        assert yr.get(counter.add.invoke([])) == value
        counter.terminate()


def test_a_name_that_exists_gives_the_existing_instance():
    first = named("one", 5)
    assert yr.get(first.add.invoke()) == 6
    second = named("one", 100)
    assert yr.get(second.add.invoke()) == 7
    assert second.real_id == first.real_id == yr.get_instance("one").real_id


def test_of_many_who_create_a_name_at_once_all_get_the_same_instance():
    @yr.invoke
    def join(name):
        return yr.get(named(name).add.invoke())

    with ThreadPoolExecutor(8) as threads:
        own = list(threads.map(lambda _: yr.get(named("race").add.invoke()), range(8)))
    others = yr.get([join.invoke("race") for _ in range(4)])
    assert sorted(own + others) == list(range(1, 13))


def test_a_name_is_free_at_once_after_terminate():
    for value in range(0, 30, 10):
        counter = named("again", value)
        assert yr.get(counter.add.invoke()) == value + 1
        counter.terminate(is_sync=value == 0)


def test_names_and_namespaces_may_have_hyphens():
    yr.get([named("a-b", namespace="c-d").add.invoke(), named("plain").add.invoke()])
    assert yr.get_instance("a-b", "c-d").add
    with pytest.raises(TimeoutError):
        yr.get_instance("b", "c-d-a", timeout=0)
    assert {"name": "a-b", "namespace": "c-d"} in yr.list_named_instances(all_namespaces=True)
    assert yr.list_named_instances() == ["plain"]


def test_an_instance_is_killed_by_its_id_after_its_last_words():
    counter = named("mortal", 4711, custom_extensions={"GRACEFUL_SHUTDOWN_TIME": "7"})
    yr.kill_instance(counter.real_id)
    assert yr.kv_read("last-words-of-4711", timeout=0) == b"7"
    assert "mortal" not in yr.list_named_instances()
    with pytest.raises(RuntimeError):
        yr.get(counter.add.invoke())


def test_another_program_finds_it_without_its_class():
    yr.get(named("shared", 40).add.invoke())
    program = 'import yr; yr.init(); print(yr.get(yr.get_instance("shared").add.invoke()), yr.list_named_instances())'
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    ran = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, timeout=60)
    assert ran.stdout == "42 ['shared']\n", ran.stderr
