"""Objects: made, published, sealed, latched, referred to, nested."""

from __future__ import annotations

import threading

import pytest
from node import until
from yr.datasystem import ConsistencyType, KVClient, ObjectClient

SMALL, LARGE = 50, 5 << 20
KINDS = [bytes, bytearray, lambda data: memoryview(data)]


@pytest.mark.parametrize("size", [SMALL, LARGE])
@pytest.mark.parametrize("kind", KINDS, ids=["bytes", "bytearray", "memoryview"])
def test_an_object_is_made_of_anything_with_bytes(objects, connect, name, kind, size):
    put, made = name(), name()
    value = kind(b"x" * size)
    objects.put(put, value, {"consistency_type": ConsistencyType.PRAM})
    buffer = objects.create(made, size)
    assert buffer.get_size() == size
    buffer.wlatch()
    buffer.memory_copy(value)
    buffer.seal()
    buffer.unwlatch()
    for client in (objects, connect(ObjectClient)):
        assert [b.immutable_data() for b in client.get([put, made], 5)] == [value, value]


def test_a_view_outlives_its_buffer(objects, name):
    key = name()
    objects.put(key, b"x" * LARGE)
    view = objects.get([key], 5)[0].immutable_data()
    assert view == b"x" * LARGE


def test_a_missing_object_is_none_beside_others(objects, name):
    key = name()
    objects.put(key, b"x")
    found, nothing = objects.get([key, name()], 5)
    assert (found.immutable_data(), nothing) == (b"x", None)


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_nobody_gets_an_object_before_it_is_published(objects, name, size):
    key = name()
    buffer = objects.create(key, size)
    assert buffer.immutable_data().readonly
    assert not buffer.mutable_data().readonly
    buffer.mutable_data()[:3] = b"abc"
    assert buffer.immutable_data()[:3] == b"abc"
    with pytest.raises(RuntimeError):
        objects.get([key], 0)
    buffer.publish()
    assert objects.get([key], 0)[0].immutable_data()[:3] == b"abc"


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_an_object_may_be_published_again_and_a_short_copy_leaves_the_rest(objects, name, size):
    key = name()
    buffer = objects.create(key, size)
    buffer.memory_copy(b"a" * size)
    buffer.publish()
    [first] = objects.get([key], 0)
    buffer.memory_copy(b"b")
    buffer.publish()
    assert objects.get([key], 0)[0].immutable_data() == b"b" + b"a" * (size - 1)
    assert first.get_size() == size
    for wrong in (b"", b"x" * (size + 1)):
        with pytest.raises(RuntimeError, match="Invalid parameter"):
            buffer.memory_copy(wrong)


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_who_got_an_object_may_write_a_new_version(objects, connect, name, size):
    key = name()
    objects.put(key, b"a" * size)
    [buffer] = connect(ObjectClient).get([key], 0)
    buffer.wlatch()
    buffer.memory_copy(b"b")
    buffer.publish()
    buffer.unwlatch()
    assert objects.get([key], 0)[0].immutable_data()[:2] == b"ba"


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_a_sealed_object_takes_no_more_writes(objects, name, size):
    key = name()
    buffer = objects.create(key, size)
    buffer.seal()
    [found] = objects.get([key], 0)
    for refused in (buffer.publish, buffer.seal, buffer.wlatch, found.publish):
        with pytest.raises(RuntimeError, match="Object already sealed error"):
            refused()
    with pytest.raises(RuntimeError, match="Object already sealed error"):
        objects.put(key, b"x")


def test_keys_and_objects_are_the_same_things(objects, client, name):
    key = name()
    client.set(key, "x")
    assert objects.get([key], 0)[0].immutable_data() == b"x"
    with pytest.raises(RuntimeError, match="Invalid parameter"):  # keys are CAUSAL, objects PRAM unless they say so
        objects.put(key, b"y")
    objects.put(key, b"y", {"consistency_type": ConsistencyType.CAUSAL})
    assert client.get([key]) == [b"y"]


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_threads_take_the_writers_latch_in_turn(objects, name, size):
    buffer = objects.create(name(), size)
    buffer.publish()
    inside, most = 0, 0

    def write():
        nonlocal inside, most
        for _ in range(20):
            buffer.wlatch()
            inside += 1
            most = max(most, inside)
            buffer.memory_copy(b"x" * size)
            inside -= 1
            buffer.unwlatch()

    threads = [threading.Thread(target=write) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert most == 1
    buffer.rlatch()
    assert buffer.immutable_data() == b"x" * size
    buffer.unrlatch()


def test_a_latch_belongs_to_the_thread_that_took_it(objects, name):
    buffer = objects.create(name(), SMALL)
    buffer.wlatch()
    other = threading.Thread(target=buffer.unwlatch)
    other.start()
    other.join()
    with pytest.raises(RuntimeError, match="Runtime error"):
        buffer.rlatch(timeout_sec=1)
    buffer.unwlatch()
    buffer.rlatch(timeout_sec=1)


@pytest.mark.parametrize("seconds", [0, -1, 1 << 31])
def test_a_latch_waits_for_a_second_at_least(objects, name, seconds):
    buffer = objects.create(name(), SMALL)
    for latch in (buffer.wlatch, buffer.rlatch):
        with pytest.raises(RuntimeError, match="timeout_sec must be between 1"):
            latch(seconds)


def test_latches_end_with_their_client(objects, connect, name):
    key = name()
    objects.put(key, bytes(1_000_000))
    [held] = connect(ObjectClient).get([key], 0)
    held.wlatch()
    del held
    [mine] = objects.get([key], 0)
    mine.wlatch(timeout_sec=5)


def test_an_object_can_be_taken_back(objects, name):
    key = name()
    buffer = objects.create(key, SMALL)
    buffer.publish()
    buffer.invalidate_buffer()
    with pytest.raises(RuntimeError):
        objects.get([key], 5)


# ---- references


def test_an_object_lives_as_long_as_a_client_refers_to_it(objects, connect, name):
    key, other = name(), connect(ObjectClient)
    assert objects.g_increase_ref([key]) == []
    assert objects.g_increase_ref([key]) == []
    objects.put(key, b"x")
    assert other.g_increase_ref([key]) == []
    assert objects.query_global_ref_num(key) == 2
    assert objects.g_decrease_ref([key, "never-seen"]) == []
    assert other.get([key], 5)[0].immutable_data() == b"x"
    assert other.g_decrease_ref([key]) == []
    assert other.query_global_ref_num(key) == 0
    with pytest.raises(RuntimeError, match="Key not found"):
        other.get([key], 5)


def test_references_end_with_their_client(objects, connect, name):
    key, other = name(), connect(ObjectClient)
    other.g_increase_ref([key])
    other.put(key, b"x")
    assert objects.query_global_ref_num(key) == 1
    del other
    until(lambda: objects.query_global_ref_num(key) == 0)
    with pytest.raises(RuntimeError, match="Key not found"):
        objects.get([key], 0)


def test_nested_objects_live_as_long_as_what_they_are_nested_in(objects, name):
    parent, *children = names = [name() for _ in range(3)]
    objects.g_increase_ref(names)
    for child in children:
        objects.put(child, b"child")
    buffer = objects.create(parent, 6)
    buffer.memory_copy(b"parent")
    buffer.publish(children)
    objects.g_decrease_ref(children)
    assert [objects.query_global_ref_num(key) for key in names] == [1, 0, 0]
    assert [b.immutable_data() for b in objects.get(names, 0)] == [b"parent", b"child", b"child"]
    objects.g_decrease_ref([parent])
    with pytest.raises(RuntimeError, match="Key not found"):
        objects.get(names, 0)


def test_an_object_cannot_be_nested_in_itself(objects, name):
    key = name()
    with pytest.raises(RuntimeError, match="Unknown error"):
        objects.put(key, b"x", None, [key])


def test_generated_keys_are_new_and_a_prefix_is_taken_as_it_is(objects):
    assert objects.generate_object_id("mine") == "mine"
    assert len({objects.generate_object_id() for _ in range(10)}) == 10


def test_objects_of_a_dead_client_stay_unless_only_it_referred_to_them(connect, name):
    key = name()
    connect(ObjectClient).put(key, b"x" * LARGE)
    assert connect(KVClient).get([key]) == [b"x" * LARGE]


@pytest.mark.parametrize(
    "call",
    [
        lambda o: o.create("k", "1"),
        lambda o: o.put("k", "text"),
        lambda o: o.get("k", 0),
        lambda o: o.get(["k"], True),
        lambda o: o.g_increase_ref("k"),
        lambda o: o.put("k", b"x", {"consistency_type": 0}),
    ],
)
def test_arguments_have_exactly_their_types(objects, call):
    with pytest.raises(TypeError):
        call(objects)
