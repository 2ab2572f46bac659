"""Uses each client of the SDK through the saved login. With the argument "calls" it stops after calls and objects."""

import multiprocessing
import sys
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import yr
from yr import actors
from yr.datasystem import KVClient


@yr.invoke
def double(value):
    return value * 2


@yr.instance
class Items:
    def __init__(self):
        self.items = []

    def add(self, item):
        self.items.append(item)
        return self.items


@yr.task
def approve(order):
    return order, yr.tasks.wait_for("approval")


@dataclass
class Count:
    value: int = 0


class Counter(actors.Actor[Count]):
    def add(self, amount: int) -> int:
        self.state.value += amount
        return self.state.value


def in_child(value):
    yr.init()
    assert yr.get(double.invoke(value)) == 2 * value


def calls():
    array = np.arange(3 << 20)  # larger than the buffers of a socket
    assert np.array_equal(yr.get(double.invoke(yr.put(array))), array * 2)
    assert yr.get([double.invoke(n) for n in range(3)]) == [0, 2, 4]


def uploads():
    Path("library").mkdir()
    Path("library/__init__.py").write_text("WORD = 'uploaded'")
    options = yr.InvokeOptions(runtime_env={"py_modules": ["library"]})
    assert yr.get(yr.invoke(lambda: __import__("library").WORD).options(options).invoke()) == "uploaded"


def instances_tasks_and_actors():
    items = Items.invoke()
    assert yr.get([items.add.invoke(1), items.add.invoke(2)]) == [[1], [1, 2]]
    run = approve.start(7)
    run.send("approval", "Ada")
    assert run.result() == (7, "Ada")
    actors.register(Counter)
    assert [Counter.named("visits").add(n) for n in (1, 2)] == [1, 3]


def keys_and_streams():
    client, large = KVClient(), bytes(range(256)) * 8192
    client.init()
    client.set("large", large)
    assert client.get(["large"]) == [large]
    consumer = yr.create_stream_consumer("events", yr.SubscriptionConfig("reader"))
    producer = yr.create_stream_producer("events", yr.ProducerConfig())
    producer.send(yr.Element(b"first", 0))
    assert [bytes(element.data) for element in consumer.receive(1, 90_000)] == [b"first"]


def spawned_child():
    child = multiprocessing.Process(target=in_child, args=(21,))
    child.start()
    child.join()
    assert child.exitcode == 0


if __name__ == "__main__":
    multiprocessing.set_executable(sys.executable)
    sys.executable = "/Users/ada/.venv/bin/python"  # no node has the client's interpreter
    yr.init()
    calls()
    if sys.argv[1:] != ["calls"]:
        uploads()
        instances_tasks_and_actors()
        keys_and_streams()
        spawned_child()
    yr.finalize()
    print("done")
