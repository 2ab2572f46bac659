"""Keys: written, read, listed as missing, expired, deleted."""

from __future__ import annotations

import threading
import time

import pytest
from node import until
from yr.datasystem import KVClient, WriteMode
from yr.datasystem.kv_client import ExistenceOpt, ReadParam

SMALL, MIDDLE, LARGE = 20, 100 << 10, 3 << 20  # in the frame, in a shared slab, in a slab of its own
EVERY_MODE = list(WriteMode)


def content(size, seed=0):
    return bytes((seed + k) % 251 for k in range(251)) * (size // 251 + 1)


@pytest.mark.parametrize("size", [1, SMALL, 4096, 4097, MIDDLE, LARGE])
def test_every_client_reads_what_one_has_written(client, connect, name, size):
    key, value = name(), content(size)[:size]
    client.set(key, value)
    assert client.get([key]) == [value]
    assert connect(KVClient).get([key]) == [value]


@pytest.mark.parametrize("value", ["grüße", "grüße".encode(), bytearray(b"abc"), memoryview(b"abcdef")[::2]])
def test_a_value_is_text_or_anything_with_bytes(client, name, value):
    key = name()
    client.set(key, value)
    assert client.get([key]) == [value.encode() if isinstance(value, str) else bytes(value)]


def test_text_comes_back_as_text_if_that_is_wanted(client, name):
    key = name()
    client.set(key, "grüße")
    assert client.get([key], convert_to_str=True) == ["grüße"]


def test_a_later_value_takes_the_place_of_the_first(client, name):
    key = name()
    for size in (LARGE, SMALL, MIDDLE, SMALL):
        value = content(size, seed=size)[:size]
        client.set(key, value)
        assert client.get([key]) == [value]


def test_a_value_that_cannot_be_mapped_is_not_a_missing_key(client, connect, name, monkeypatch):
    key, reader = name(), connect(KVClient)
    client.set(key, content(LARGE))
    monkeypatch.setattr("socket.CMSG_SPACE", lambda _: 0)  # The kernel drops the descriptor, as at the limit of files.
    with pytest.raises(RuntimeError, match=r"\[Runtime error\].*cannot be mapped"):
        reader.get([key])


def test_missing_keys_are_none_beside_others_and_an_error_alone(client, name):
    here, nowhere = name(), name()
    client.set(here, "x")
    assert client.get([nowhere, here]) == [None, b"x"]
    with pytest.raises(RuntimeError, match=r"code: \[Key not found\], msg: \[Cannot get objects from worker"):
        client.get([nowhere])
    with pytest.raises(RuntimeError, match="Cannot get objects from worker"):
        client.get([nowhere, name()])


def test_a_reader_waits_for_a_key_as_long_as_it_says(client, connect, name):
    key = name()
    writer = threading.Timer(0.1, lambda: connect(KVClient).set(key, "late"))
    writer.start()
    assert client.get([key], sub_timeout_ms=60_000) == [b"late"]
    writer.join()
    began = time.monotonic()
    with pytest.raises(RuntimeError, match="Key not found"):
        client.get([name()], sub_timeout_ms=200)
    assert time.monotonic() - began > 0.15


def test_a_wait_is_no_longer_than_a_request_may_take(connect, name):
    client = connect(KVClient, req_timeout_ms=200)
    with pytest.raises(RuntimeError):
        client.get([name()], sub_timeout_ms=3_600_000)


@pytest.mark.parametrize("mode", EVERY_MODE, ids=lambda m: m.name)
def test_every_write_mode_is_taken(client, name, mode):
    one, many, key = name(), name(), name()
    client.set(one, "1", mode)
    assert client.mset([many], ["2"], mode) == []
    [buffer] = client.mcreate([key], [1], mode, 60)
    buffer.MutableData()[:] = b"3"
    client.mset_buffer([buffer])
    made = client.set_value("4", mode)
    assert client.get([one, many, key, made]) == [b"1", b"2", b"3", b"4"]
    assert client.delete([one, many, key, made]) == []


# ---- many at once


def test_many_keys_are_written_and_read_at_once(client, connect, name):
    keys = [name() for _ in range(1000)]
    for again in range(2):
        values = [content((k % 7) ** 5 + 1, k + again)[: (k % 7) ** 5 + 1] for k in range(len(keys))]
        assert client.mset(keys, values) == []
        assert connect(KVClient).get(keys) == values


def test_an_answer_may_be_larger_than_a_frame(client, name):
    keys = [name() for _ in range(5000)]
    assert client.mset(keys, [b"%04d" % k * 1024 for k in range(len(keys))]) == []
    assert client.get(keys) == [b"%04d" % k * 1024 for k in range(len(keys))]
    assert client.delete(keys) == []


@pytest.mark.parametrize("sizes", [(24, 24), (24, SMALL), (24, MIDDLE), (4096, 4096), (4096, MIDDLE)])
def test_a_batch_keeps_its_order_whether_or_not_its_values_are_alike(client, name, sizes):
    keys = [name() for _ in range(64)]
    values = [bytes([k]) * size for k, size in enumerate([sizes[0]] * 63 + [sizes[1]])]
    client.mset(keys, values)
    assert client.get(keys) == values
    assert client.get([name(), *keys]) == [None, *values]


def test_a_key_that_stands_twice_keeps_the_first_value(client, name):
    key, other = name(), name()
    assert client.mset([key, other, key], ["first", "x", "second"]) == [key]
    assert client.get([key]) == [b"first"]


def test_nx_writes_only_what_does_not_exist_and_calls_that_no_failure(client, connect, name):
    keys = [name() for _ in range(4)]
    client.mset(keys[:2], ["old", "old"])
    assert connect(KVClient).mset(keys, ["new"] * 4, existence_opt=ExistenceOpt.NX) == []
    assert client.get(keys) == [b"old", b"old", b"new", b"new"]
    assert client.mset(keys, ["newer"] * 4, existence_opt=ExistenceOpt.NX) == []
    assert client.get(keys[:1]) == [b"old"]


def test_of_concurrent_nx_writers_one_wins_and_none_fails(connect, name):
    key = name()
    clients = [connect(KVClient) for _ in range(8)]
    outcomes = []

    def write(k):
        outcomes.append(clients[k].mset([key], [str(k)], existence_opt=ExistenceOpt.NX))

    threads = [threading.Thread(target=write, args=(k,)) for k in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert outcomes == [[]] * 8
    assert len({client.get([key])[0] for client in clients}) == 1


# ---- parts


def test_parts_of_values_are_copies_of_just_those_bytes(client, name):
    keys = [name() for _ in range(3)]
    client.mset(keys, [content(MIDDLE, k) for k in range(3)])
    buffers = client.read([ReadParam(key=key, offset=1000, size=7) for key in keys])
    assert [bytes(b.immutable_data(with_latch=True, timeout_sec=1)) for b in buffers] == [
        content(MIDDLE, k)[1000:1007] for k in range(3)
    ]


def test_a_part_ends_with_its_value_and_cannot_begin_after_it(client, name):
    key, short = name(), name()
    client.mset([key, short], ["0123456789", "01"])
    rest, nothing = client.read([ReadParam(key, 8, 100), ReadParam(short, 2, 1)])
    assert (bytes(rest.immutable_data()), nothing) == (b"89", None)
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        client.read([ReadParam(key, 0, 1), ReadParam(key, 1, 1)])


# ---- life of a key


def test_a_key_ends_when_its_time_is_over(client, name):
    short, long = name(), name()
    client.set(short, "x", ttl_second=1)
    client.set(long, "x", ttl_second=4294967295)
    assert client.get([short, long]) == [b"x", b"x"]
    time.sleep(1.1)
    assert client.exist([short, long]) == [False, True]
    with pytest.raises(RuntimeError):
        client.get_buffers([short])


def test_expire_counts_from_now_and_names_what_does_not_exist(client, name):
    key, nowhere = name(), name()
    client.set(key, "x", ttl_second=100)
    assert client.expire([key, nowhere], 1) == [nowhere]
    assert client.exist([key]) == [True]
    until(lambda: client.exist([key]) == [False], 1.5)
    with pytest.raises(RuntimeError, match="Key not found"):
        client.expire([nowhere], 1)


def test_a_new_value_without_an_end_lives_on(client, name):
    key = name()
    client.set(key, "x", ttl_second=1)
    client.set(key, "y")
    time.sleep(1.1)
    assert client.get([key]) == [b"y"]


def test_deleting_is_for_all_clients_and_may_be_repeated(client, connect, name):
    keys = [name() for _ in range(3)]
    client.mset(keys, ["x"] * 3)
    assert client.exist(keys) == [True] * 3
    assert client.delete(keys[:2]) == []
    assert client.delete(keys[:2]) == []
    assert connect(KVClient).exist(keys) == [False, False, True]


def test_a_view_outlives_its_key(client, name):
    key, value = name(), content(LARGE)
    client.set(key, value)
    [buffer] = client.get_read_only_buffers([key])
    view = buffer.immutable_data()
    del buffer
    client.delete([key])
    for _ in range(4):
        client.set(name(), bytes(LARGE))
    assert view == value


def test_tenants_do_not_see_each_others_keys(connect, name):
    key = name()
    red, blue = connect(KVClient, tenant_id="red"), connect(KVClient, tenant_id="blue")
    red.set(key, "red")
    assert blue.exist([key]) == [False]
    blue.set(key, "blue")
    assert (red.get([key]), blue.get([key])) == ([b"red"], [b"blue"])


def test_generated_keys_are_new_and_a_prefix_is_taken_as_it_is(client):
    keys = {client.generate_key() for _ in range(100)}
    assert len(keys) == 100
    assert all(len(key) == 36 and ";" not in key for key in keys)
    assert client.generate_key("mine") == "mine"


# ---- what is refused


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda c: c.set("", "x"), "The objectKey should not be empty."),
        (lambda c: c.set("k", ""), "The dataSize value should be bigger than zero."),
        (lambda c: c.set("a key", "x"), "Invalid parameter"),
        (lambda c: c.set("a/key", "x"), "made of letters"),
        (lambda c: c.mset(["a", "~b"], ["x", "y"]), "'~b' is invalid"),
        (lambda c: c.delete(["a&b"]), "made of letters"),
        (lambda c: c.set("k" * 1025, "x"), "Invalid parameter"),
        (lambda c: c.exist([]), "Invalid parameter"),
        (lambda c: c.exist(["k"] * 100_001), "The objectKeys size exceed 100000"),
        (lambda c: c.get(["k"] * 10_001), "Invalid parameter"),
        (lambda c: c.mcreate(["k"], [0]), "The dataSize value should be bigger than zero."),
        (lambda c: c.msettx(["k"], ["v"]), "MSetTx is a deprecated API and is no longer supported."),
        (lambda c: c.get(["k"], sub_timeout_ms=-1), "sub_timeout_ms must be between"),
    ],
)
def test_what_cannot_be_done_raises_runtime_error_with_the_reason(client, call, text):
    with pytest.raises(RuntimeError, match=text):
        call(client)


@pytest.mark.parametrize(
    "call",
    [
        lambda c: c.set(b"k", "x"),
        lambda c: c.set("k", 5),
        lambda c: c.set("k", "x", 0),
        lambda c: c.set("k", "x", ttl_second=-1),
        lambda c: c.set("k", "x", ttl_second=1 << 32),
        lambda c: c.set("k", "x", ttl_second=True),
        lambda c: c.get("k"),
        lambda c: c.get([5]),
        lambda c: c.delete("k"),
    ],
)
def test_arguments_have_exactly_their_types(client, call):
    with pytest.raises(TypeError):
        call(client)


def test_a_key_keeps_its_write_mode_until_it_is_deleted(client, name):
    key = name()
    client.set(key, "x")
    with pytest.raises(RuntimeError, match="Invalid parameter"):
        client.set(key, "y", WriteMode.NONE_L2_CACHE_EVICT)
    client.delete([key])
    client.set(key, "y", WriteMode.NONE_L2_CACHE_EVICT)


@pytest.mark.parametrize("size", [1 << 40, (1 << 64) - 1, 1 << 64, 10**30])
def test_a_size_that_no_node_has_is_refused_and_the_client_goes_on(client, objects, name, size):
    for make in (lambda: client.mcreate([name()], [size]), lambda: objects.create(name(), size)):
        with pytest.raises(RuntimeError, match="can never fit"):
            make()
    client.set("after", "it")
    with pytest.raises(TypeError, match="size of a part"):
        client.read([ReadParam("after", 0, 1 << 64)])
    assert client.get(["after"]) == [b"it"]


def test_mset_takes_more_keys_than_one_frame(connect):
    client, keys = connect(KVClient), [f"many-{n}" for n in range(10_001)]
    assert client.mset(keys, [b"v"] * len(keys)) == []
    assert all(client.exist(keys))
