"""Uses the names and IDs of the tenant shop, and prints what each attempt has returned. It names no token or tenant."""

import contextlib
import json
import pickle
import sys
from pathlib import Path

import yr
from yr import actors
from yr._core.process.current import current
from yr._core.transport.http import Connection
from yr.datasystem import KVClient
from yr.object_ref import ObjectRef

plan = json.loads(Path(sys.argv[1]).read_text())
things = plan["things"]
yr.init()
keys = KVClient()
keys.init()


@yr.invoke(cpu=300, memory=128)
def echo(value):
    return yr.get(ObjectRef(value[0]), 60) if isinstance(value, list) else value


@yr.instance(cpu=300, memory=128)
class Holder:
    def __init__(self, value):
        self.value = value

    def read(self):
        return self.value


def send_to_stream():
    producer = yr.create_stream_producer("durable-shop", yr.ProducerConfig())
    producer.send(yr.Element(b"changed", 0))
    producer.close()
    count = yr.query_global_consumers_num("durable-shop")
    yr.delete_stream("durable-shop")
    return count


def outcome(attempt):
    try:
        return f"returned {attempt()!r:.100}"
    except Exception as error:
        return f"raised {error}"


def ask(method, path, body):
    with contextlib.closing(Connection(current().session.path, 90)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")


attempts = {
    "get": lambda: yr.get(ObjectRef(things["object"]), 60),
    "get a large object": lambda: yr.get(ObjectRef(things["large"]), 60),
    "get in a worker": lambda: yr.get(echo.invoke([things["object"]]), 60),
    "pass to a function": lambda: yr.get(echo.invoke(ObjectRef(things["object"])), 60),
    "pass to a class": lambda: yr.get(Holder.invoke(ObjectRef(things["object"])).read.invoke(), 60),
    "locate": lambda: yr.object_info([ObjectRef(things["large"])], timeout=60),
    "call a method": lambda: yr.get(pickle.loads(bytes.fromhex(things["handle"])).read.invoke(), 60),
    "kill": lambda: yr.kill_instance(things["instance"], force=True),
    "cancel": lambda: yr.cancel(ObjectRef(things["call"])),
    "look up": lambda: yr.get_instance("keeper-shop", timeout=1),
    "remove a group": lambda: yr.remove_resource_group("group-shop"),
    "call an actor": lambda: actors.ref("Till-shop", "one").write("changed"),
    "read a key": lambda: keys.get(["key-shop"], True),
    "list keys": lambda: keys.list_keys(""),
    "replace a key": lambda: keys.set("key-shop", "changed") or keys.delete(["key-shop"]),
    "send to a stream": send_to_stream,
    "use its own": lambda: yr.get(echo.invoke(yr.put(7)), 60),
}
answers = [ask(*request) for request in plan["requests"]]
print(json.dumps({"answers": answers, "outcomes": {name: outcome(each) for name, each in attempts.items()}}))
