"""Values that are filled and read where they lie."""

from __future__ import annotations

import gc
import pickle

import pytest
from node import TEMPORARY, Node
from yr._core.protocol import control
from yr.datasystem import KVClient, ObjectClient
from yr.datasystem.util import Context

SMALL, MIDDLE, LARGE = 20, 100 << 10, 3 << 20


def test_buffers_are_filled_and_read_without_a_copy_in_between(client, connect, name):
    keys, sizes = [name() for _ in range(3)], [SMALL, MIDDLE, LARGE]
    buffers = client.mcreate(keys, sizes)
    assert [b.GetSize() for b in buffers] == sizes
    for k, buffer in enumerate(buffers):
        buffer.MutableData()[:] = bytes([k + 1]) * sizes[k]
    client.mset_buffer(buffers)
    found = connect(KVClient).get_buffers(keys, timeout_ms=500)
    assert [b.GetSize() for b in found] == sizes
    for k, buffer in enumerate(found):
        view = memoryview(buffer)
        assert (view.format, view.readonly) == ("B", True)
        assert view == bytes([k + 1]) * sizes[k]


def test_an_array_is_pickled_into_a_buffer_and_loaded_out_of_it(client, name):
    np = pytest.importorskip("numpy")
    value = {"weights": np.arange(1 << 18, dtype=np.float64)}
    parts: list = []
    head = pickle.dumps(value, protocol=5, buffer_callback=parts.append)
    keys = [name(), name()]
    buffers = client.mcreate(keys, [len(head), parts[0].raw().nbytes])
    for buffer, part in zip(buffers, (head, parts[0].raw())):
        buffer.MutableData()[:] = part
    client.mset_buffer(buffers)
    body, raw = client.get_buffers(keys)
    loaded = pickle.loads(body, buffers=[raw])
    assert (loaded["weights"] == value["weights"]).all()


@pytest.mark.parametrize("size", [SMALL, MIDDLE, LARGE])
def test_what_is_written_again_is_new_for_others_and_old_for_those_who_look_at_it(client, name, size):
    key = name()
    [buffer] = client.mcreate([key], [size])
    buffer.MutableData()[:1] = b"1"
    client.mset_buffer([buffer])
    [first] = client.get_read_only_buffers([key])
    seen = first.immutable_data()
    client.set(key, b"2" * size)
    assert (seen[:1], client.get([key])[0][:1]) == (b"1", b"2")


@pytest.mark.parametrize("size", [SMALL, MIDDLE, LARGE])
@pytest.mark.parametrize("held", ["a view", "an array", "nothing"])
def test_what_was_published_stays_as_it_is_whatever_its_writer_does(client, connect, name, size, held):
    key = name()
    [buffer] = client.mcreate([key], [size])
    view = buffer.MutableData()
    view[:] = b"a" * size
    if held == "an array":
        view = pytest.importorskip("numpy").frombuffer(view, "u1")
    elif held == "nothing":
        view = None
    client.mset_buffer([buffer])
    [seen] = client.get_buffers([key])
    if view is None:
        view = buffer.MutableData()
    assert bytes(view[-2:]) == b"aa", "the writer still sees what he wrote"
    for at in (0, size - 1):
        view[at] = ord("b")
    again = buffer.MutableData()
    assert (again[0], again[1], again[size - 1]) == (ord("b"), ord("a"), ord("b"))
    for at in (0, size - 1):
        assert memoryview(seen)[at] == ord("a")
        assert client.get([key])[0][at] == connect(KVClient).get([key])[0][at] == ord("a")


@pytest.mark.parametrize("size", [SMALL, MIDDLE, LARGE])
def test_an_object_that_is_published_again_shows_what_was_changed(objects, name, size):
    key = name()
    buffer = objects.create(key, size)
    view = buffer.mutable_data()
    view[:] = b"1" * size
    buffer.publish()
    [first] = objects.get([key], 1000)
    view[0] = ord("2")
    assert objects.get([key], 1000)[0].immutable_data()[0] == ord("1")
    buffer.publish()
    view[0] = ord("3")
    assert objects.get([key], 1000)[0].immutable_data()[:2] == b"21"
    assert first.immutable_data()[:2] == b"11"


def test_the_memory_of_published_buffers_is_used_again(client, name):
    key, views = name(), []
    for k in range(60):  # 180 MiB of a node with less
        [buffer] = client.mcreate([key], [LARGE])
        buffer.MutableData()[:] = bytes([k + 1]) * LARGE
        views = [*views[-2:], buffer.MutableData()]
        client.mset_buffer([buffer])
        views[-1][0] = 255
        assert client.get([key])[0] == bytes([k + 1]) * LARGE


def test_a_buffer_that_is_given_up_costs_no_memory(client, name):
    for _ in range(200):
        client.mcreate([name()], [LARGE])  # 600 MiB, if they stayed
    gc.collect()
    client.set(name(), bytes(LARGE))


@pytest.fixture
def little(tmp_path):
    """Host and port of a node with 64 MiB of shared memory."""
    with Node(tmp_path).start(*TEMPORARY, "--shared_memory_num", "64") as node:
        host, port = node.server_address.split(":")
        yield host, int(port)


def test_a_full_node_says_so_within_the_time_of_a_request(little, name, monkeypatch):
    waits, encode = [], control.encode

    def note_wait(fields, message):
        if fields is control.LEASE_REQUEST:
            waits.append(message["wait_ms"] + message["waited_ms"])
        return encode(fields, message)

    monkeypatch.setattr(control, "encode", note_wait)
    client = KVClient(*little, req_timeout_ms=3000)
    client.init()
    keys = []
    with pytest.raises(RuntimeError, match="Out of memory"):
        while len(keys) < 100:
            key = name()
            client.set(key, bytes(1 << 20))
            keys.append(key)
    assert min(waits) == pytest.approx(3000, abs=1), "the node's queue gets the time of the request"
    assert len(keys) > 30
    assert client.exist(keys) == [True] * len(keys)
    client.delete(keys)
    client.set(name(), bytes(1 << 20))


def test_a_writers_latch_holds_readers_of_large_values_off(client, connect, name):
    keys = [name(), name()]
    client.mset(keys, [b"s" * SMALL, b"l" * 1_000_000])
    small, large = connect(ObjectClient).get(keys, timeout_ms=1000)
    small.wlatch(timeout_sec=1)
    large.wlatch(timeout_sec=1)
    small_read, large_read = client.get_read_only_buffers(keys)
    assert small_read.immutable_data(with_latch=True, timeout_sec=1) == b"s" * SMALL  # a copy of its own
    with pytest.raises(RuntimeError, match="Runtime error"):
        large_read.immutable_data(with_latch=True, timeout_sec=1)
    large.unwlatch()
    assert large_read.immutable_data(with_latch=True, timeout_sec=1)[:1] == b"l"


def test_readers_share_a_latch(client, connect, name):
    key = name()
    client.set(key, bytes(1_000_000))
    readers = [connect(KVClient).get_read_only_buffers([key])[0] for _ in range(3)]
    for reader in readers:
        reader.rlatch(timeout_sec=1)
    [writer] = connect(ObjectClient).get([key], 0)
    with pytest.raises(RuntimeError):
        writer.wlatch(timeout_sec=1)
    for reader in readers:
        reader.unrlatch()
    writer.wlatch(timeout_sec=1)
    writer.unwlatch()


def test_the_trace_id_stands_in_errors_and_has_no_vertical_bar(client, name):
    Context.set_trace_id("request-7")
    try:
        with pytest.raises(RuntimeError, match="traceId: request-7"):
            client.get([name()])
        for wrong in ("a|b", "x" * 256):
            with pytest.raises(RuntimeError, match="trace id"):
                Context.set_trace_id(wrong)
    finally:
        Context.set_trace_id("")
