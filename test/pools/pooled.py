"""A master that runs no work itself and has one node pool, with this process as its program."""

import contextlib
import json
import os
import sys
import time

import cloudpickle
import yr
from node import Node, until

cloudpickle.register_pickle_by_value(sys.modules[__name__])


class Master(Node):
    def pools(self):
        return json.loads(self.yr("pools", "-o", "json"))

    def machines(self, state=None):
        pools = self.pools()["pools"]
        return sorted(m["name"] for pool in pools for m in pool["machines"] if state in (None, m["state"]))

    def waiting(self):
        return {row["kind"]: row["waiting"] for row in self.pools()["demand"]}

    def await_zero(self):
        until(lambda: not self.machines())


@contextlib.contextmanager
def master(directory, *settings, **pool):
    pool = {"cpus": 1, "memory": "1G", "idle_seconds": 1, **pool}
    settings = ['values.actors.ports=""', *settings]
    settings += [f"pools.small.{key}={json.dumps(value)}" for key, value in pool.items()]
    node = Master(directory, YR_PYTHON=sys.executable)
    del node.env["YR_MASTER_INFO_PATH"]  # the pool's nodes inherit the variables, and would overwrite the file
    with node.start("--cpus=0", *(f"--set={setting}" for setting in settings)), node.driver():
        yield node


def payload(number):
    """It is large enough to stay in the memory of the node that has made it."""
    return bytes([number % 256]) * 300_000


class Gate:
    """Calls that take a core each, store a key, and end when the gate opens."""

    def __init__(self, directory):
        self.directory = directory

    def call(self, number):
        def held(directory):
            (directory / f"on-{os.environ['NODE_ID']}").touch()
            yr.kv_write(f"key-{number}", payload(number))
            while not (directory / "open").exists():
                time.sleep(0.02)
            return payload(number)

        return yr.invoke(held).with_options(cpu=1000).invoke(self.directory)

    def nodes(self, count):
        """Waits until calls have begun on so many nodes."""
        until(lambda: len(list(self.directory.glob("on-*"))) >= count)
        return sorted(mark.name.removeprefix("on-") for mark in self.directory.glob("on-*"))

    def open(self):
        (self.directory / "open").touch()


def check_results(calls):
    expected = [payload(number) for number in range(len(calls))]
    assert [bytes(value) for value in yr.get(calls, 90)] == expected
    assert [yr.kv_read(f"key-{number}") for number in range(len(calls))] == expected
