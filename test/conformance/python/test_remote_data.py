"""Data clients on a machine without a node."""

from __future__ import annotations

import ctypes
import os
import time
from typing import Any

import pytest
from yr._programs import discovery as _discovery
from yr.datasystem import KVClient, LockLostError, ObjectClient, OutcomeUnknownError, StreamClient, WriteMode


@pytest.fixture(autouse=True)
def another_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_discovery, "_boot_id", lambda: "another machine")


def connect(kind: Any, cluster: Any, node: int = 0, **options: Any) -> Any:
    host, _, port = cluster.nodes[node].server_address.rpartition(":")
    client = kind(host, int(port), **{"token": cluster.nodes[0].token, **options})
    client.init()
    return client


@pytest.mark.parametrize("cluster", [3, "tls"], indirect=True, ids=["three-nodes", "tls"])
def test_keys_objects_and_streams(cluster: Any) -> None:
    with pytest.raises(RuntimeError, match="token"):
        connect(KVClient, cluster, token="wrong")
    keys, values = ["far-small", "far-large"], [b"s", os.urandom(3 << 20)]
    assert connect(KVClient, cluster).mset(keys, values) == []
    reader = connect(KVClient, cluster, -1)
    assert reader.get(keys) == values
    assert [bytes(memoryview(buffer)) for buffer in reader.get_buffers(keys)] == values

    objects = connect(ObjectClient, cluster)
    objects.g_increase_ref(["far-object"])
    buffer = objects.create("far-object", len(values[1]))
    buffer.memory_copy(values[1])
    buffer.seal()
    assert bytes(objects.get(["far-object"], 0)[0].immutable_data()) == values[1]

    streams = connect(StreamClient, cluster)
    consumer = streams.subscribe("far-stream", "reader", 0)
    producer = streams.create_producer("far-stream")
    producer.send(b"element")
    assert [bytes(element) for element in consumer.receive(1, 60_000)] == [b"element"]


@pytest.mark.known_fault("remote-busy-holder-loses-lock", raises=LockLostError)
def test_a_busy_holder_keeps_its_lock(cluster: Any) -> None:
    with connect(KVClient, cluster).lock("far-lock", ttl_second=2):
        ctypes.PyDLL(None).sleep(3)  # it keeps the interpreter's lock


@pytest.mark.long
@pytest.mark.edition("")
def test_a_client_continues_on_another_node(fragile: Any) -> None:
    client = connect(KVClient, fragile, 2, enable_cross_node_connection=True)
    client.set("kept", "value", WriteMode.WRITE_THROUGH_L2_CACHE)
    assert client.increment("count", 1, WriteMode.WRITE_THROUGH_L2_CACHE) == 1
    fragile.nodes[2].power_off()
    with pytest.raises(OutcomeUnknownError):
        client.increment("count", 1, WriteMode.WRITE_THROUGH_L2_CACHE)
    deadline = time.monotonic() + 60
    while True:
        try:
            assert client.get(["kept", "count"]) == [b"value", b"1"]
            return
        except RuntimeError:
            assert time.monotonic() < deadline
