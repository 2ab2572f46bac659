"""A task's stream of output: how an attempt adds items, and how a caller reads them."""

from __future__ import annotations

import asyncio
import dataclasses
import json
import threading
from collections.abc import AsyncIterator, Iterator
from typing import Any

from yr._base.backoff import Backoff
from yr._workloads.tasks.data import client, errors, fingerprint, values
from yr._workloads.tasks.data.journal import SUCCEEDED, VALUE, Record
from yr._workloads.tasks.steps import branches
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr._workloads.tasks.steps.branches import Branch
from yr._workloads.tasks.steps.calls import Call, running_call
from yr.exception import YRTypeError, YRValueError

MAX_ITEM = 256 << 10  # bytes of an item or a reply, as JSON
LONG_POLL = 10.0  # seconds
_MAX_QUEUED = 1 << 20  # bytes of items, after which the attempt waits for the disk
_ITEM_OVERHEAD = 256  # bytes


class Writer:
    """Numbers the items of one attempt, and queues them in that order."""

    def __init__(self, attempt: RunningAttempt) -> None:
        self.sources: set[str] = set()  # the steps that have emitted items
        self._attempt, self._lock = attempt, threading.Lock()
        self._count = self._queued_bytes = 0

    def add(self, item: dict[str, Any], record: Record | None = None) -> None:
        """Queue an item. The owner stores it in one transaction with the record."""
        attempt = self._attempt
        with self._lock:
            self._count += 1
            item["order"] = [attempt.number, attempt.work.get("wakes", 0), self._count]
            attempt.enqueue({"item": item, "described": record.pack()} if record else {"item": item})
            self._queued_bytes += len(item.get("value", b"")) + _ITEM_OVERHEAD
            if self._queued_bytes < _MAX_QUEUED:
                return
            self._queued_bytes = 0
        attempt.host.save_updates([{"id": attempt.id}])


def _source(call: Call) -> str:
    """Name a step in all its tries, without showing readers its whole idempotency key."""
    return call.key()[:16]


def begin_try(call: Call) -> None:
    """hot: withdraw the items of a step's earlier tries. After a crash, only the owner knows whether there are any."""
    attempt = call.attempt
    if attempt.resumed or ((writer := attempt.find(Writer)) and _source(call) in writer.sources):
        attempt.part(Writer).add({"source": _source(call), "retry": True})


def encode(value: Any, what: str) -> bytes:
    """Encode an item or a reply as JSON, which every kind of client can read."""
    try:
        data = json.dumps(value, default=values.plain_data, allow_nan=False).encode()
    except (TypeError, ValueError) as e:
        text = f"{what} must be JSON data, a dataclass or a model, and {fingerprint.show(value)} is not"
        raise YRTypeError(errors.INVALID, message=text) from e
    return values.bounded(data, what, MAX_ITEM)


def add_once(branch: Branch, name: str, value: Any, item: dict[str, Any]) -> None:
    """Queue an item together with a record in the journal, so that no replay adds the item again."""
    call = Call(branch, name, item, fingerprint.show_call(name, (value,), {}), keyed=True, kind=VALUE)
    call.decide()
    if call.replayed:
        call.replay()
        return
    call.record.value = b"null"
    call.end(SUCCEEDED)
    branch.attempt.part(Writer).add(item, call.record)


def emit(value: Any) -> None:
    """Add an item to the task's stream, which ``Run.stream`` reads. Outside of a task it does nothing.

    The value is stored as JSON of at most 256 KiB. If a step emits items and then runs again, readers are told so.
    """
    if not (branch := branches.current()):
        return
    data = encode(value, "an item of a stream")
    if call := running_call():
        writer, source = branch.attempt.part(Writer), _source(call)
        writer.sources.add(source)
        writer.add({"source": source, "value": data})
    else:
        add_once(branch, "emit", value, {"value": data})


@dataclasses.dataclass(frozen=True)
class Item:
    """An entry of a task's stream.

    Attributes:
        position: from 1, without gaps. ``Run.stream(after=position)`` continues behind this entry.
        value: what the task has emitted, as JSON data.
        source: the same for all items of one call of a step; empty outside of steps.
        retry: this entry has no value. Its step runs again, so discard the earlier items of ``source``.
    """

    position: int
    value: Any
    source: str = ""
    retry: bool = False


class Stream:
    """Reads a task's items in order, with ``for`` or ``async for``, until the task has ended.

    Attributes:
        position: of the last entry that was read.
        state: how the task has ended, once all entries are read; empty before.
    """

    def __init__(self, id: str, after: int) -> None:
        if not (isinstance(after, int) and after >= 0):
            raise YRValueError(errors.INVALID, message=f"after is {after!r:.40}; give the position of an item, or 0")
        if branches.outside_steps():
            text = "a task reads a stream inside of a step, because a replay could get other items"
            raise YRValueError(errors.INVALID, message=text)
        self._id, self.position, self.state = id, after, ""

    def __iter__(self) -> Iterator[Item]:
        while not self.state:
            with client.blocking():
                page = self._fetch(LONG_POLL)
            yield from self._items(page)

    async def __aiter__(self) -> AsyncIterator[Item]:
        while not self.state:
            for item in self._items(await self._fetch_async()):
                yield item

    async def server_sent_events(self) -> AsyncIterator[str]:
        """Yield the body of a ``text/event-stream`` response, with the events of the HTTP API."""
        yield ": waiting\n\n"
        async for item in self:
            kind, value = ("retry", {}) if item.retry else ("item", {"value": item.value})
            yield f"id: {item.position}\nevent: {kind}\ndata: {json.dumps({'source': item.source, **value})}\n\n"
        yield f"event: end\ndata: {json.dumps({'state': self.state})}\n\n"

    def _fetch(self, seconds: float) -> Any:
        return client.get(f"/{self._id}/items", after=self.position, seconds=float("inf") if client.local else seconds)

    async def _fetch_async(self) -> Any:
        if client.local:
            return self._fetch(LONG_POLL)
        backoff = Backoff(0.01, 0.25, factor=1.2)  # short requests, so that many readers share a loop's few threads
        with client.blocking():
            while True:
                page = await asyncio.to_thread(self._fetch, 0)
                if page["entries"] or page["state"]:
                    return page
                await asyncio.sleep(backoff.next())

    def _items(self, page: dict[str, Any]) -> Iterator[Item]:
        for entry in page["entries"]:
            self.position = entry["position"]
            yield Item(self.position, json.loads(entry["value"] or b"null"), entry["source"], entry["retry"])
        self.state = page["state"]
