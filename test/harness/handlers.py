"""The handlers of the tests of function services."""

import asyncio
import os
import sys
import time
from pathlib import Path

import yr

HERE = Path(__file__).parent


def hello(event, context):
    return "hello " + event["name"]


def echo(event, context):
    return event


async def later(event, context):
    await asyncio.sleep(0)
    return sys.exit() if event else yr.log.get_trace_id()


def run(event, context):
    def session():
        return context.get_session_service().load_session()

    return eval(event["run"], {**globals(), "c": context, "write": context.get_stream().write, "session": session})


def mark(name):
    with open(HERE / name, "a") as file:
        print(os.getpid(), file=file)


def hold(name):
    mark(name)
    while not (HERE / f"{name}.free").exists():
        time.sleep(0.01)
    return os.environ["NODE_ID"]


def init(context):
    mark("init")


def bad_init(context):
    mark("bad_init")
    if not (HERE / "bad_init.free").exists():
        raise ValueError("no database")


def slow_init(context):
    hold("slow_init")


def pre_stop():
    mark("pre_stop")


def chatter(write):
    try:
        for _ in range(6000):
            write("more")
            time.sleep(0.01)
    except BrokenPipeError:
        mark("unheard")


@yr.invoke
def nested():
    import handlers

    return handlers.hello({"name": os.environ["WORD"]}, None)


@yr.instance
class Counter:
    def add(self, n):
        return n + 1


def use_cluster():
    counter = Counter.invoke()
    yr.kv_write("key", b"value")
    found = [*yr.get([nested.invoke(), counter.add.invoke(1)]), str(yr.kv_read("key"), "utf-8")]
    counter.terminate()
    return found


def produce(*elements):
    producer = yr.create_stream_producer("news", yr.ProducerConfig())
    for element in elements:
        producer.send(yr.Element(element, 0))
    producer.close()
