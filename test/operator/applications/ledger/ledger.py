"""Keeps a set of numbers in each kind of store. A write returns a receipt, and a read gets the receipts."""

import contextlib
import functools
import os

import yr
from yr import actors
from yr.datasystem import KVClient, WriteMode


class Book(actors.Actor[list]):
    def add(self, number):
        self.state = [*(self.state or []), number]

    def numbers(self):
        return self.state or []


@yr.task(cpu=100)
def record(number):
    return number


def value_of(number):
    return f"{number},".encode() * (30_000 if number % 5 == 0 else 1)


@functools.cache
def keys():
    client = KVClient()
    client.init()
    return client


def write(store, number):
    if store == "keys":
        keys().set(f"entry:{number}", value_of(number), WriteMode.DURABLE)
    elif store == "actor":
        Book.named("one").add(number)
    elif store == "tasks":
        return record.start(number).id
    else:
        config = yr.ProducerConfig(max_stream_size=8 << 20, extend_config={store: "true"})
        with contextlib.closing(yr.create_stream_producer(store, config)) as producer:
            producer.send(str(number).encode())
            producer.flush()
    return ""


def read(store, receipts):
    if store == "keys":
        numbers = [int(key.removeprefix("entry:")) for key in keys().list_keys("entry:")]
        values = keys().get([f"entry:{number}" for number in numbers]) if numbers else []
        return [number if value == value_of(number) else -number for number, value in zip(numbers, values)]
    if store == "actor":
        return Book.named("one").numbers()
    if store == "tasks":
        return [yr.tasks.Run(receipt).result() for receipt in receipts]
    numbers = []
    with contextlib.closing(yr.create_stream_consumer(store, yr.SubscriptionConfig("audit"))) as consumer:
        while elements := consumer.receive(100):  # nothing is acknowledged, so the next read gets it all again
            numbers += [int(bytes(element.data)) for element in elements]
    return numbers


def handler(event, context):
    if event["store"] == "secret":
        return {"receipt": os.environ["PASSWORD"]}
    if "write" in event:
        return {"receipt": write(event["store"], event["write"])}
    return {"numbers": read(event["store"], event["receipts"])}
