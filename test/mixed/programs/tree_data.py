"""What the work of a generated tree passes and stores: values, objects, keys, stream elements and a locked counter."""

from __future__ import annotations

import contextlib
import itertools
import re
import time
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import yr
from labels import check, expect, make
from tree_place import Fields, Place, code_of

SMALL_VALUE = 200  # fit.go
FILLING_SIZE = 400_000
STORE_IS_FULL = 4202
GET_TIMEOUT = 4005
MODES = {"keys": "NONE_L2_CACHE", "cache": "CACHE", "replicated": "REPLICATED", "durable": "DURABLE"}


def _label(place: Place, number: int | None, size: int) -> str:
    return f"{re.sub(r'#[0-9]+', '', place.path)}={number}:{max(size, SMALL_VALUE)}"


def encode(place: Place, number: int | None, size: int, view: bool = False) -> Any:
    """Return a value that belongs to a place and has a number, which is None if an error has made it unknown."""
    value = make(_label(place, number, size))
    return memoryview(value) if view else value


def decode(place: Place, value: Any, size: int) -> int | None:
    """Check every byte of a value, and return its number."""
    found = re.match(rb"[^=]*=(\d+):", bytes(value[:SMALL_VALUE]))
    number = int(found[1]) if found else None
    check(_label(place, number, size), value)
    return number


class Held:
    """The values of one step that holds data."""

    def __init__(self, place: Place, data: Fields) -> None:
        self.place, self.data = place, data
        self.kept: list[Any] = []  # references, views or names of keys
        with place.recording_errors("write"):
            if data.fills:
                self._fill()
            else:
                for _ in range(1 + data.more_values):
                    self._store(data.size)

    def _store(self, size: int) -> None:
        index = len(self.kept)
        value = encode(self.place, index, size, view=self.data.form == "views")
        if self.data.form in MODES:
            yr.kv_write(f"{self.place.name}:{index}", value, write_mode=getattr(yr.WriteMode, MODES[self.data.form]))
            self.kept.append(f"{self.place.name}:{index}")
        else:
            self.kept.append(yr.get(yr.put(value)) if self.data.form == "views" else yr.put(value))
        self.place.record("stored")

    def _fill(self) -> None:
        try:
            while True:
                self._store(FILLING_SIZE)
        except yr.YRError as error:
            if code_of(error) != STORE_IS_FULL:
                raise
            self.place.record("refused")

    def read(self) -> None:
        """Check the values, one at a time."""
        for index, kept in enumerate([] if self.data.fills else self.kept):
            with self.place.recording_errors("read"), self._may_be_missing():
                value = (
                    yr.kv_read(kept, 0)
                    if self.data.form in MODES
                    else kept
                    if self.data.form == "views"
                    else yr.get(kept)
                )
                expect(decode(self.place, value, self.data.size), index)
                del value
                self.place.record("read")

    @contextlib.contextmanager
    def _may_be_missing(self) -> Iterator[None]:
        try:
            yield
        except yr.YRError as error:
            if self.data.form != "cache" or code_of(error) != GET_TIMEOUT:
                raise

    def release(self) -> None:
        """Delete the keys, or drop the objects."""
        with self.place.recording_errors("write"):
            if self.data.form in MODES and self.kept:
                yr.kv_del(self.kept)
        self.kept.clear()


def send_elements(place: Place, stream: str, work: Fields) -> None:
    """Send the elements of one attempt. The stream has room for all, so no send needs a timeout."""
    producer = yr.create_stream_producer(stream, yr.ProducerConfig())
    for index in range(work.elements):
        producer.send(make(f"{place.path}={index}:{max(work.element_size, SMALL_VALUE)}"))
    producer.flush()
    producer.close()


def receive_elements(consumer: Any, work: Fields, senders: int) -> None:
    """Check that at least so many attempts have sent all their elements, each once and in order."""
    counts: dict[str, Iterator[int]] = defaultdict(itertools.count)
    while senders > 0:
        for element in consumer.receive(1000):
            sender = bytes(element.data[:SMALL_VALUE]).partition(b"=")[0].decode()
            index = next(counts[sender])
            check(f"{sender}={index}:{max(work.element_size, SMALL_VALUE)}", element.data)
            consumer.ack(element.id)
            senders -= index == work.elements - 1


def count_under_lock(place: Place) -> None:
    """Increment the tenant's counter in two operations, between which a second holder would lose an increment."""
    from yr.datasystem import KVClient  # Few workers need it.

    client = KVClient(token=place.token if place.tenant else "")
    client.init()
    with client.lock("lock", ttl_second=15, timeout=600) as lock:
        count = client.increment("counter", 0)
        time.sleep(0.01)
        client.set("counter", str(count + 1))
        place.record("locked", count=count + 1, fence=lock.fence)
