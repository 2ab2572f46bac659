"""Makes the things of a tenant that need a session, prints their IDs, and reads them back for each line of input."""

import json
import sys
import time
from dataclasses import dataclass

import cloudpickle
import yr
from yr import actors
from yr.datasystem import KVClient, WriteMode
from yr.introspection import listing

name = sys.argv[1]
secret = f"secret-of-{name}"
yr.init()


@yr.instance
class Keeper:
    def __init__(self):
        self.value = secret

    def read(self):
        print(self.value, flush=True)
        yr.save_state()
        return self.value


@yr.invoke(cpu=300, memory=128)
def wait_long():
    time.sleep(3600)


@yr.task(name="order", project=f"project-{name}", cpu=300, memory=128)
def order(value, wait):
    print(value)
    return yr.tasks.wait_for("paid") if wait else value


@dataclass
class State:
    value: str = ""


class Base(actors.Actor[State]):
    message_attempts = 1

    @actors.topic(f"topic-{name}")
    def write(self, value: str) -> None:
        self.state.value = value

    def read(self) -> str:
        return self.state.value

    def fail(self) -> None:
        raise ValueError(self.state.value)


Till = type(f"Till-{name}", (Base,), {})
options = yr.InvokeOptions(name=f"keeper-{name}", cpu=300, memory=128, recover_retry_times=3)
options.custom_extensions["lifecycle"] = "detached"
options.custom_resources["second"] = 1
keeper, call = Keeper.options(options).invoke(), wait_long.invoke()
small, large = yr.put(secret), yr.put(secret.ljust(1 << 20))
ended, waiting = order.start(secret, False), order.start(secret, True)
actors.register(Till, cpu=300, memory=128)
Till.named("one").write(secret)
keys = KVClient()
keys.init()
keys.set(f"key-{name}", secret)
keys.set(f"durable-{name}", secret.ljust(1 << 20), write_mode=WriteMode.DURABLE)
producers = [
    yr.create_stream_producer(f"{kind}-{name}", yr.ProducerConfig(extend_config={kind: "true"}))
    for kind in ("durable", "replicated")
]
consumers = [
    yr.create_stream_consumer(f"{kind}-{name}", yr.SubscriptionConfig("reader")) for kind in ("durable", "replicated")
]
yr.create_resource_group([{"CPU": 300}], f"group-{name}").wait(60)
yr.get(keeper.read.invoke())
things = {"object": small.id, "large": large.id, "call": call.id, "instance": keeper.real_id, "task": ended.id}
things.update(open_task=waiting.id, job=listing("objects")[0]["job"], handle=cloudpickle.dumps(keeper).hex())
print(json.dumps(things))

for _ in sys.stdin:
    for producer in producers:
        producer.send(yr.Element(secret.encode(), 0))
        producer.flush()
    seen = {
        "object": yr.get(small),
        "large object": yr.get(large).strip(),
        "instance": yr.get(keeper.read.invoke()),
        "key": keys.get([f"key-{name}"], True)[0],
        "durable key": keys.get([f"durable-{name}"], True)[0].strip(),
        "stream": b"".join(bytes(element.data) for element in consumers[0].receive(1, 60_000)).decode(),
        "task": ended.result(60),
        "actor": Till.named("one").read(),
        "call waits": not yr.wait([call], 1, 0)[0],
        "groups": len(listing("groups")),
    }
    print(json.dumps(seen))
