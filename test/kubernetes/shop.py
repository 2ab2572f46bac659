"""What the pods run: a service that uses keys and tasks, a task and an actor. As a program, it deploys the last two."""

from dataclasses import dataclass, field

import yr
from yr import actors

MODES = {"memory": yr.WriteMode.NONE_L2_CACHE, "through": yr.WriteMode.WRITE_THROUGH_L2_CACHE}


def value(key):
    """A key's name begins with its mode and its size."""
    size = int(key.split("-")[1])
    return (key.encode() * size)[:size]


def write(key):
    yr.kv_set(key, value(key), yr.SetParam(write_mode=MODES[key.split("-")[0]]))


def missing(keys):
    def has(key):
        try:
            return yr.kv_read(key, 0) == value(key)
        except RuntimeError:
            return False

    return [key for key in keys if not has(key)]


def handler(event, context):
    if "key" in event:
        return write(event["key"])
    if "task" in event:
        return yr.tasks.find("double", project="shop").start(event["task"]).id
    return event["echo"]


@dataclass
class Entries:
    numbers: list[int] = field(default_factory=list)


class Ledger(actors.Actor[Entries]):
    def add(self, number: int) -> None:
        self.state.numbers.append(number)

    def read(self) -> list[int]:
        return self.state.numbers


def double(number):
    return 2 * number


if __name__ == "__main__":
    yr.init()
    yr.task(project="shop", cpu=300, memory=128, concurrency=1)(double).deploy()
    actors.register(Ledger)
