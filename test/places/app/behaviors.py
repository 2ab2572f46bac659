"""What every cell of the matrix does. A behavior returns a value, and leaves effects that the test counts.

All copies of a behavior in one cell get the same name, so they compete for its keys, its lock and its actor.
"""

from __future__ import annotations

import asyncio
import os
import uuid
from typing import Any

import yr
import yr.edition
from yr import actors
from yr.datasystem import AsyncKVClient, KVClient

TIMEOUT = 60  # seconds; it only ends a wait that hangs
LARGE = b"x" * (2 << 20)  # travels through shared memory

_clients: dict[type, Any] = {}  # as globals of a web application, which a forked child inherits


@yr.invoke
def describe(number: int) -> list[Any]:
    return [
        number + 1,
        yr.edition.current(),
        os.environ["YR_TENANT_ID"],
        os.environ.get("COLOR"),
        os.environ.get("PIN"),
    ]


@yr.instance
class Lookup:
    def variable(self, name: str) -> str | None:
        return os.environ.get(name)


@yr.step
def double(number: int) -> int:
    return 2 * number


@yr.task
def count(name: str) -> str:
    Tally.named(name).add("tasks")
    return "counted"


class Tally(actors.Actor[dict]):  # type: ignore[type-arg]
    def add(self, what: str) -> str:
        self.state[what] = self.state.get(what, 0) + 1
        return "added"

    def read(self) -> dict[str, int]:
        return dict(self.state)


def client() -> KVClient:
    """Return the process's client of keys."""
    if KVClient not in _clients:
        made = KVClient(connect_timeout_ms=1000 * TIMEOUT)  # it also limits the wait for a key
        made.init()
        _clients.setdefault(KVClient, made)
    return _clients[KVClient]  # type: ignore[no-any-return]


async def async_client() -> AsyncKVClient:
    if AsyncKVClient not in _clients:
        made = AsyncKVClient(connect_timeout_ms=1000 * TIMEOUT)
        await made.init()
        _clients.setdefault(AsyncKVClient, made)
    return _clients[AsyncKVClient]  # type: ignore[no-any-return]


def edition(name: str) -> str:
    return yr.edition.current()


def calls(name: str) -> list[Any]:
    lookup = Lookup.invoke()
    try:
        return yr.get([describe.invoke(1), lookup.variable.invoke("PIN")], TIMEOUT)
    finally:
        lookup.terminate()


def objects(name: str) -> bool:
    return yr.get([yr.put(b"small"), yr.put(LARGE)], TIMEOUT) == [b"small", LARGE]


def keys(name: str) -> bool:
    own = f"{name}-{uuid.uuid4().hex}"
    client().set(own, LARGE, ttl_second=TIMEOUT)
    client().increment(f"{name}-keys")
    return client().get([own]) == [LARGE] and not client().delete([own])


def locks(name: str) -> bool:
    """Add to a key in two steps, which loses an update unless the lock excludes the other copies."""
    key = f"{name}-locks"
    with client().lock(f"{name}-lock", timeout=TIMEOUT) as lock:
        before = int(client().get([key])[0]) if client().exist([key])[0] else 0
        client().set(key, str(before + 1))
        return lock.held()


def streams(name: str) -> list[list[str]]:
    """The first receive must time out, which needs a read that returns although nothing arrives."""
    stream = uuid.uuid4().hex
    producer = yr.create_stream_producer(stream, yr.ProducerConfig(auto_clean_up=True))
    consumer = yr.create_stream_consumer(stream, yr.SubscriptionConfig("reader"))
    nothing = consumer.receive(10)
    producer.send(b"one")
    received = [
        [bytes(each.data).decode() for each in batch] for batch in (nothing, consumer.receive(1000 * TIMEOUT, 1))
    ]
    producer.close()
    consumer.close()
    return received


def steps(name: str) -> int:
    return double(21)


def tasks(name: str) -> str:
    return count.start(name).result(TIMEOUT)


def actor_calls(name: str) -> str:
    return Tally.named(name).add("calls")


def actor_messages(name: str) -> None:
    actors.tell_stored(Tally.named(name).add, "messages")


async def calls_async(name: str) -> list[Any]:
    lookup = Lookup.invoke()
    try:
        return [await describe.invoke(1), await lookup.variable.invoke("PIN")]
    finally:
        lookup.terminate()


async def objects_async(name: str) -> bool:
    return [await yr.put(b"small"), await yr.put(LARGE)] == [b"small", LARGE]


async def keys_async(name: str) -> bool:
    own, keys = f"{name}-{uuid.uuid4().hex}", await async_client()
    await keys.set(own, LARGE, ttl_second=TIMEOUT)
    await keys.increment(f"{name}-keys")
    return await keys.get([own], sub_timeout_ms=1) == [LARGE] and not await keys.delete([own])


async def locks_async(name: str) -> bool:
    key, keys = f"{name}-locks", await async_client()
    async with keys.lock(f"{name}-lock", timeout=TIMEOUT) as lock:
        before = int((await keys.get([key]))[0]) if (await keys.exist([key]))[0] else 0
        await keys.set(key, str(before + 1))
        return lock.held()


async def tasks_async(name: str) -> str:
    return await count.start(name)


async def actor_calls_async(name: str) -> str:
    return await Tally.named(name).add.aio("calls")  # type: ignore[attr-defined,no-any-return]


BEHAVIORS = (edition, calls, objects, keys, locks, streams, steps, tasks, actor_calls, actor_messages)


def _error(error: Exception) -> dict[str, str]:
    return {"error": f"{type(error).__name__}: {error}"}


def run(name: str) -> dict[str, Any]:
    """Run each behavior, and return its value or its error."""
    outcomes = {}
    for behavior in BEHAVIORS:
        try:
            outcomes[behavior.__name__] = behavior(name)
        except Exception as error:
            outcomes[behavior.__name__] = _error(error)
    return outcomes


async def run_async(name: str) -> dict[str, Any]:
    """Like ``run``. A behavior without a form for asyncio runs in a thread."""
    outcomes = {}
    for behavior in BEHAVIORS:
        native = globals().get(f"{behavior.__name__}_async")
        try:
            outcomes[behavior.__name__] = await (native(name) if native else asyncio.to_thread(behavior, name))
        except Exception as error:
            outcomes[behavior.__name__] = _error(error)
    return outcomes
