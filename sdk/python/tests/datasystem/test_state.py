"""Counters, conditional writes, times to live and listings on one node."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from yr._base.pickling import recipe
from yr.datasystem import KeyNotFoundError, KVClient, OutcomeUnknownError, WriteMode

LARGEST = 2**63 - 1


def test_concurrent_increments_return_every_sum_once(connect, name):
    key, clients = name(), [connect(KVClient) for _ in range(2)]
    with ThreadPoolExecutor(4) as pool:
        sums = pool.map(lambda i: clients[i % 2].increment(key), range(200))
    assert sorted(sums) == list(range(1, 201))
    assert clients[0].increment(key, -205) == -5
    assert clients[0].get([key]) == [b"-5"]


@pytest.mark.parametrize(
    ("value", "amount", "why"),
    [
        ("1.5", 1, "not a decimal integer"),
        pytest.param("1" * 5000, 1, "not a decimal integer", id="large"),
        (str(LARGEST), 1, "does not fit"),
        (str(-LARGEST), -2, "does not fit"),
        ("0", LARGEST + 1, "amount"),
    ],
)
def test_a_refused_increment_changes_nothing(client, name, value, amount, why):
    client.set(key := name(), value)
    with pytest.raises(RuntimeError, match=why) as caught:
        client.increment(key, amount)
    assert not isinstance(caught.value, OutcomeUnknownError)
    assert client.get([key], True) == [value]


def test_an_update_cannot_change_the_write_mode(client, name):
    client.increment(key := name(), write_mode=WriteMode.NONE_L2_CACHE_EVICT)
    with pytest.raises(RuntimeError, match=r"created as NONE_L2_CACHE_EVICT \(CACHE\), and keeps its write mode"):
        client.increment(key, write_mode=WriteMode.DURABLE)
    assert client.increment(key) == 2


def test_a_missing_key_has_its_own_class(cluster, client, name):
    key = name()
    for call in (client.get, client.get_buffers, lambda keys: client.expire(keys, 5), lambda _: client.ttl(key)):
        with pytest.raises(KeyNotFoundError, match=r"^code: \[Key not found\]") as caught:
            call([key])
        assert isinstance(caught.value, RuntimeError)
    with pytest.raises(RuntimeError, match="Not ready") as caught:
        KVClient().get([key])
    assert not isinstance(caught.value, KeyNotFoundError)

    with cluster.driver():
        with pytest.raises(yr.exception.YRInvokeError) as remote:
            yr.get(yr.invoke(lambda: yr.kv_read(key, 0)).invoke())
        with pytest.raises(KeyNotFoundError) as caught:
            yr.kv_read(key, 0)
    for error in (caught.value, remote.value.cause):
        assert isinstance(error, KeyNotFoundError) and isinstance(error, yr.exception.YRTimeoutError)
        assert error.code == 4005
    assert b"KeyTimeoutError" not in recipe.dump(caught.value), "0.5.0 has no such class"


def test_a_refused_name_says_how_to_encode_it(client):
    for user in ("José", "auth0|123", "/api/v1"):
        with pytest.raises(RuntimeError, match=r"encode\(\)\.hex\(\)"):
            client.increment(f"rate:{user}")
        assert client.increment(f"rate:{user.encode().hex()}") == 1


def test_one_of_many_creates_a_key(client, name):
    key = name()
    with ThreadPoolExecutor(4) as pool:
        won = list(pool.map(lambda i: client.set_if_absent(key, str(i)), range(20)))
    assert won.count(True) == 1
    assert client.get([key], True) == [str(won.index(True))]


def test_compare_and_set_creates_replaces_and_deletes(client, name):
    key, longest = name(), bytes(4096)
    assert not client.compare_and_set(key, "a", "b")
    assert client.compare_and_set(key, None, "a")
    assert not client.compare_and_set(key, "b", "c")
    assert client.compare_and_set(key, bytearray(b"a"), memoryview(longest))
    assert not client.compare_and_set(key, "a", None)
    assert client.compare_and_set(key, longest, None)
    assert client.exist([key]) == [False]
    client.set(key, longest * 2)
    assert not client.compare_and_set(key, longest, "a")
    assert not client.set_if_absent(key, "a")


@pytest.mark.parametrize(("size", "why"), [(0, "bigger than zero"), (4097, "over the limit of 4096")])
def test_the_limits_of_a_conditional_value(client, name, size, why):
    for values in ((bytes(size), "a"), ("a", bytes(size))):
        with pytest.raises(RuntimeError, match=why):
            client.compare_and_set(name(), *values)


def test_a_counter_in_shared_memory_is_read_first(client, name):
    key, keys = name(), client._client._connection.ready()
    assert not keys.set(key.encode(), keys.place(b"41"), 10_000).code
    assert not client.compare_and_set(key, "40", "0")
    assert client.increment(key, write_mode=WriteMode.NONE_L2_CACHE) == 42


def test_an_increment_keeps_the_time_to_live_and_a_new_value_replaces_it(client, name):
    key = name()
    with pytest.raises(RuntimeError, match="Key not found"):
        client.ttl(key)
    client.increment(key, ttl_second=1000)
    client.increment(key, ttl_second=9000)
    assert 500 < client.ttl(key) <= 1000
    assert client.compare_and_set(key, "2", "2", ttl_second=9000)
    assert 8000 < client.ttl(key) <= 9000
    assert client.compare_and_set(key, "2", "2")
    client.increment(key, ttl_second=1000)
    assert client.ttl(key) is None


def test_a_listing_has_all_pages_and_only_the_tenants_keys(client, connect, name):
    prefix, other = name() + ":", connect(KVClient, tenant_id="lister")
    keys = [f"{prefix}{i:05}" for i in range(10_500)]
    client.mset(keys, [b"v"] * len(keys))
    other.increment(prefix + "other")
    assert client.list_keys(prefix) == keys
    assert client.list_keys(prefix + "0001") == keys[10:20]
    assert client.list_keys(prefix + "other") == []
    assert other.list_keys() == [prefix + "other"]
    assert client.list_keys("lister$") == []
    with pytest.raises(RuntimeError, match="at most 1024"):
        client.list_keys("k" * 1025)
