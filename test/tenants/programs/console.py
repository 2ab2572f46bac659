"""Evaluates each line of its input, and prints the value or the error as JSON."""

import json
import pickle
import sys

import cloudpickle
import yr
from yr.datasystem import KVClient
from yr.introspection import listing
from yr.object_ref import ObjectRef


@yr.instance(cpu=300, memory=128)
class Box:
    def __init__(self, items=()):
        self.items = list(items)

    def add(self, item):
        self.items.append(item)
        return len(self.items)

    def tenants(self):
        return [row["name"] for row in listing("tenants")]


@yr.task(cpu=300, memory=128)
def double(n):
    return 2 * n


def pack(handle):
    return cloudpickle.dumps(handle).hex()


def unpack(text):
    return pickle.loads(bytes.fromhex(text))


def read(id):
    return yr.get(ObjectRef(id), 60)


def on(place=None, **options):
    return yr.InvokeOptions(cpu=300, memory=128, custom_resources={place: 1} if place else {}, **options)


yr.init()
keys = KVClient()
keys.init()
for line in sys.stdin:
    try:
        print(json.dumps([eval(line)], default=str))
    except Exception as error:
        print(json.dumps(str(error)))
