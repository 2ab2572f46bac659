"""Durable keys on a real node whose memory is much smaller than they are."""

import random
import re
from pathlib import Path

import pytest
from node import Node, until
from yr.datasystem import KVClient, WriteMode

DURABLE = WriteMode.DURABLE
BATCH = 500


def client_of(node):
    client = KVClient("127.0.0.1", int(re.search(r"ds-worker:(\d+)", Path(node.master_info).read_text())[1]))
    client.init()
    return client


def name(number):
    return f"order:{number:06}:" + "x" * 1000


def value(number):
    return b"%08d" % number * 375


# Each key has 4 kB, of which its name is a quarter. The node has 8 MB.
def keys_once_loaded(client, prefix):
    """Returns None while a restarted node loads its keys, which outlasts a request on a busy machine."""
    try:
        return client.list_keys(prefix)
    except RuntimeError as error:
        if "still loading its stored keys" not in str(error):
            raise
        return None


@pytest.mark.parametrize("count", [10_000, pytest.param(210_000, marks=[pytest.mark.long, pytest.mark.timeout(1200)])])
def test_durable_keys_are_limited_by_disk(tmp_path, count):
    settings, sample = {"shared_memory_num": 8}, random.Random(1).sample(range(100, count), BATCH)

    def check(client):
        assert client.get([name(i) for i in sample]) == [value(i) for i in sample]
        assert client.exist([name(i) for i in (0, 1, count)]) == [False, True, False]
        assert not client.set_if_absent(name(2), "other", DURABLE)
        assert 3000 < client.ttl(name(3)) <= 3600
        assert until(lambda: keys_once_loaded(client, "order:0000"), 600) == [name(i) for i in range(1, 100)]

    with Node(tmp_path) as node:
        client = client_of(node.start(values=settings))
        assert client.increment("orders", 41, write_mode=DURABLE) == 41
        for first in range(0, count, BATCH):
            numbers = range(first, first + BATCH)
            assert client.mset([name(i) for i in numbers], [value(i) for i in numbers], DURABLE) == []
        assert client.delete([name(0)]) == client.expire([name(3)], 3600) == []
        check(client)
        node.stop()
        client = client_of(node.start(values=settings))
        check(client)
        assert client.increment("orders", write_mode=DURABLE) == 42
        assert len(client.list_keys("order:")) == count - 1


@pytest.mark.long
def test_the_fence_of_a_lock_grows_across_a_second_restore_of_one_backup(tmp_path):
    def next_fence(node):
        with client_of(node).lock("report", ttl_second=30, timeout=60) as lock:
            return lock.fence

    with Node(tmp_path / "lost").start() as lost:
        token = lost.token
        lost.yr("backup", tmp_path / "backup")
    with Node(tmp_path / "first") as first:
        first.yr("restore", tmp_path / "backup")
        first.start("--token", token).stop()
        earlier = next_fence(first.start())  # each new leader raises the fences
    with Node(tmp_path / "second") as second:
        second.yr("restore", tmp_path / "backup")
        fence = next_fence(second.start("--token", token))
    assert fence > earlier
