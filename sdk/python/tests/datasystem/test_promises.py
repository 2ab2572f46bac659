"""The three promises of keys, the default mode of updates, and increments that are repeated."""

from __future__ import annotations

import asyncio
import os
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import Node
from yr._base import edition as _edition
from yr._core.services.keys import COMMUNICATION
from yr.datasystem import AsyncKVClient, KeyLostError, KVClient, OutcomeUnknownError, WriteMode

PROMISES = [WriteMode.CACHE, WriteMode.REPLICATED, WriteMode.DURABLE]


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


def client_of(node: Node) -> KVClient:
    host, port = node.server_address.split(":")
    client = KVClient(host, int(port))
    client.init()
    return client


def updates_after_a_power_failure(node: Node) -> list[bytes | None]:
    client = client_of(node.start())
    client.increment("counter", 41)
    client.set_if_absent("created", "a")
    client.compare_and_set("swapped", None, "pending")
    client.set("swapped", "b")
    client.increment("in-memory", 1, WriteMode.NONE_L2_CACHE)
    client.increment("in-memory")
    client.increment("durable", 1, WriteMode.DURABLE)
    client.increment("durable")
    node.power_off()
    return client_of(node.start()).get(["counter", "created", "swapped", "in-memory", "durable"])


def test_counters_and_conditional_writes_are_durable(tmp_path, capsys):
    with Node(tmp_path) as node:
        assert updates_after_a_power_failure(node) == [b"41", b"a", b"b", None, b"2"]
    assert "durable-updates" not in capsys.readouterr().err


@pytest.mark.edition("")
def test_without_an_edition_a_counter_is_only_in_memory(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(_edition, "met", set())
    with Node(tmp_path) as node:
        assert updates_after_a_power_failure(node) == [None, None, None, None, b"2"]
    assert capsys.readouterr().err.count("rule durable-updates") == 1


def test_a_lost_key_never_looks_missing_until_the_loss_is_accepted(tmp_path):
    replicated, batch = WriteMode.REPLICATED, ["missing", "kept", "cart:1"]
    with Node(tmp_path) as node:
        client = client_of(node.start())
        for accept in (KVClient.accept_loss, lambda _: node.yr("ds", "accept-loss")):
            client.set("cart:1", "41", replicated)
            node.power_off()
            client = client_of(node.start())
            client.set("kept", "v")
            with node.driver():
                for call, *arguments in (
                    (client.get, ["cart:1"]),
                    (client.get, batch),
                    (client.get_buffers, batch),
                    (client.exist, batch),
                    (client.expire, batch, 1000),
                    (client.expire, ["missing", "cart:1"], 1000),
                    (client.ttl, "cart:1"),
                    (client.list_keys, "cart:"),
                    (client.increment, "cart:1", 1, replicated),
                    (client.increment, "cart:1"),
                    (client.set_if_absent, "cart:1", "v", replicated),
                    (yr.kv_read, batch),
                    (yr.kv_write, "cart:1", b"v", yr.ExistenceOpt.NX, yr.WriteMode.REPLICATED),
                ):
                    with pytest.raises(KeyLostError, match="accept-loss"):
                        call(*arguments)
            for command in ("get", "stat"):
                assert "accept-loss" in node.yr("ds", command, "cart:1", status=1)
            accept(client)
            assert client.get(batch) == [None, b"v", None]


def test_both_interfaces_write_each_promise_at_any_size(cluster, client, name):
    with cluster.driver():
        for mode in PROMISES:
            key, large = name(), os.urandom(300_000)
            yr.kv_write(key, b"small", write_mode=yr.WriteMode[mode.name])
            client.set(key, large, mode)
            assert yr.kv_read(key) == large
            with pytest.raises(RuntimeError, match="keeps its write mode"):
                client.set(key, "other", WriteMode.WRITE_BACK_L2_CACHE)
            yr.kv_write(key, large[1:])
            assert client.get([key]) == [large[1:]]


@pytest.mark.parametrize("mode", PROMISES)
def test_a_node_that_knows_no_promises_is_refused(client, name, mode):
    key = name()
    client._client._connection._runtime.session.welcome["key_promises"] = False
    for call in (
        lambda: client.set(key, "v", mode),
        lambda: client.mset([key], ["v"], mode),
        lambda: client.mset_buffer(client.mcreate([key], [5000], mode)),
        lambda: client.increment(key, 1, mode),
        lambda: client.set_if_absent(key, "v", mode),
        lambda: client.lock(key),
        client.accept_loss,
    ):
        with pytest.raises(RuntimeError, match="upgrade all nodes"):
            call()
    assert client.exist([key]) == [False]


def test_the_count_is_exact_after_a_crash_of_the_daemon(cluster, connect, name):
    key, client = name(), connect(KVClient, req_timeout_ms=120_000)

    def count(_: int) -> int:
        if (total := client.increment(key)) == 50:
            cluster.crash()
        return total

    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(count, range(400))) == list(range(1, 401))
    assert client.get([key]) == [b"400"]


def test_an_increment_without_a_response_counts_once(client, name, replace_responses):
    replace_responses(COMMUNICATION, COMMUNICATION)
    assert client.increment(key := name(), 5) == 5
    assert client.increment(key) == 6


def test_a_conditional_write_without_a_response_has_its_result(client, name, replace_responses):
    key = name()
    for expected, value, applied in [(None, "a", True), (None, "a", False), ("a", "b", True), ("b", None, True)]:
        replace_responses(COMMUNICATION, COMMUNICATION)
        assert client.compare_and_set(key, expected, value) is applied
    assert client.exist([key]) == [False]


def test_conditional_writes_have_their_results_after_a_crash(cluster, client, name):
    keys = [name() for _ in range(8)]
    for key in keys:
        client.set_if_absent(key, "0")

    def count(key):
        for step in range(30):
            assert client.compare_and_set(key, str(step), str(step + 1))
            if key == keys[0] and step == 5:
                cluster.crash()

    with ThreadPoolExecutor(len(keys)) as pool:
        list(pool.map(count, keys))
    assert client.get(keys) == [b"30"] * len(keys)


def test_a_conditional_write_is_not_repeated_on_an_older_node(client, name, replace_responses, monkeypatch):
    monkeypatch.setitem(client._client._connection.keys._session.welcome, "repeats_writes", False)
    replace_responses(COMMUNICATION)
    with pytest.raises(OutcomeUnknownError, match="before you repeat the call") as caught:
        client.set_if_absent(name(), "a")
    with pytest.raises(OutcomeUnknownError, match="cannot be repeated"):
        caught.value.retry()


def test_any_error_after_an_unknown_outcome_leaves_it_unknown(client, name, replace_responses):
    replace_responses(COMMUNICATION, 9012)
    with pytest.raises(OutcomeUnknownError) as caught:
        client.increment(key := name(), 5)
    assert client.increment(key) == 6
    assert [caught.value.retry(), caught.value.retry()] == [5, 5]
    with pytest.raises(OutcomeUnknownError, match="cannot be repeated"):
        pickle.loads(pickle.dumps(caught.value)).retry()
    assert client.get([key]) == [b"6"]


@pytest.mark.edition("")
def test_without_an_edition_only_the_program_repeats_an_increment(address, name, replace_responses):
    async def main():
        async with AsyncKVClient(*address) as client:
            replace_responses(COMMUNICATION)
            with pytest.raises(OutcomeUnknownError) as caught:
                await client.increment(name(), 5)
            assert await caught.value.retry() == 5
            replace_responses(COMMUNICATION)
            with pytest.raises(OutcomeUnknownError) as caught:
                await client.set_if_absent(name(), "a")
            assert await caught.value.retry() is True

    asyncio.run(main())


def test_the_child_of_a_fork_counts_by_itself(client, name):
    client.increment(key := name())
    if not (child := os.fork()):
        try:
            client.increment(key)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    assert client.increment(key) == 3
