"""What was read is the reader's own: writing to it changes nothing else, and it costs no descriptor."""

from __future__ import annotations

import ctypes
import os
import resource
import time

import pytest
import yr
from yr._core.shared_memory import views
from yr.datasystem import KVClient

np = pytest.importorskip("numpy")
pytestmark = pytest.mark.usefixtures("connected")

SIZES = [1, 100, 30_000, 100_000, 300_000, 3_000_000]  # in the frame, copied, and mapped from either kind of slab


def spoil(buffer):
    """Write zeros to it as torch would: whatever its flags say. Return whether it had ones, and has zeros now."""
    array = np.frombuffer(buffer, "u1")
    before = array.all()
    ctypes.memset(array.ctypes.data, 0, array.size)
    return bool(before and not array.any())


def ones(size):
    return np.ones(size, "u1")


@pytest.fixture
def client(cluster):
    host, port = cluster.server_address.split(":")
    made = KVClient(host, int(port))
    made.init()
    return made


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.edition("")
def test_no_reader_sees_what_another_has_written(size):
    for ref in (yr.put(ones(size)), yr.put(b"\1" * size), yr.invoke(ones).invoke(size)):
        earlier, written = yr.get(ref), yr.get(ref)
        assert spoil(written)
        assert bytes(earlier) == bytes(yr.get(ref)) == bytes(ones(size))
        del earlier, written
        assert all(spoil(yr.get(ref)) for _ in range(3)), "nor when the view has ended"
        call = yr.invoke(spoil).invoke
        assert all(yr.get(call(ref)) for _ in range(3))
    assert bytes([1])[0] == 1


@pytest.mark.parametrize("size", SIZES[1:])
def test_nor_a_reader_of_keys(client, size):
    client.set("written", b"\1" * size)
    for _ in range(2):
        assert spoil(client.get_buffers(["written"])[0])
        assert spoil(client.get_read_only_buffers(["written"])[0].immutable_data())
    assert client.get(["written"]) == [b"\1" * size]


def test_a_written_page_does_not_hide_the_next_value_in_that_place():
    for k in range(1, 20):
        got = yr.get(yr.put(np.full(2_000_000, k, "u1")))
        assert got.min() == got.max() == k
        ctypes.memset(got.ctypes.data + 4096 * k, 0, 1)
        del got


@pytest.mark.parametrize("locked", [False, True])
def test_a_mapping_that_was_written_to_is_not_served_as_it_is(locked):
    ref = yr.put(ones(300_000))
    for _ in range(3):
        got = yr.get(ref)
        assert spoil(got)
        if locked:  # the kernel then refuses to drop its pages
            assert ctypes.CDLL(None).mlock(ctypes.c_void_p(got.ctypes.data), ctypes.c_size_t(1)) == 0
        del got


def test_pages_are_not_mapped_anew_for_every_reader():
    ref = yr.put(ones(32 << 20))

    def faults_of_reading():
        bytearray(b"x" * (40 << 20))  # other faults in between, so that the pages have to be looked at
        array = yr.get(ref)
        before = resource.getrusage(resource.RUSAGE_THREAD).ru_minflt
        assert array.min() == 1
        return resource.getrusage(resource.RUSAGE_THREAD).ru_minflt - before

    faults_of_reading()
    assert min(faults_of_reading() for _ in range(3)) < 10


def test_views_beyond_the_limit_of_mappings_are_copies(monkeypatch):
    def mappings():
        with open("/proc/self/maps") as lines:
            return sum(" rw-p " in line and "/memfd:" in line for line in lines)

    monkeypatch.setattr(views, "MOST_MAPPINGS", 20)
    ref, before = yr.put(ones(200_000)), mappings()
    held = [yr.get(ref) for _ in range(60)]
    assert mappings() - before <= 20
    assert all(map(spoil, held))


def test_a_large_value_costs_no_descriptor(client):
    count, size = 150, 1_100_000
    keys, before = [f"sample-{k}" for k in range(count)], len(os.listdir("/proc/self/fd"))
    buffers = client.mcreate(keys, [size] * count)
    filled = [buffer.MutableData() for buffer in buffers]
    for k, view in enumerate(filled):
        view[-1] = k
    client.mset_buffer(buffers)
    filled[0][-1] = buffers[1].MutableData()[-1] = 255
    values = client.get_buffers(keys)
    arrays = yr.get([yr.put(value) for value in map(memoryview, values)])
    assert [array[-1] for array in arrays] == list(range(count))
    assert len(os.listdir("/proc/self/fd")) - before <= 4 * views.KEPT_DESCRIPTORS, (
        "two sessions, each writes and reads"
    )
    client.delete(keys)


def test_mappings_and_descriptors_go_when_nothing_is_read(monkeypatch):
    monkeypatch.setattr(views, "SPARE_SECONDS", 0)
    yr.get(yr.invoke(ones).invoke(2_000_000))
    kept, end = yr.apis.core.current()._memory._views, time.monotonic() + 60
    while kept._lent or kept._descriptors:
        assert time.monotonic() < end
        time.sleep(0.02)


@pytest.mark.parametrize("order", "CF")
@pytest.mark.parametrize("dtype", ["M8[ns]", "m8[s]", ">M8[D]"])
def test_times_are_not_copied(dtype, order):
    times = np.arange(60_000).astype(dtype).reshape((300, 200), order=order)
    ref = yr.put({"whole": times, "gaps": times[::2]})
    got = yr.get(ref)
    assert got["whole"].dtype == times.dtype and (got["whole"] == times).all() and (got["gaps"] == times[::2]).all()
    assert got["whole"].ctypes.data % 64 == 0 and not got["whole"].flags.owndata
    got["whole"][:] = times[0, 0]
    assert (yr.get(ref)["whole"] == times).all()


@pytest.mark.parametrize("kernel_populates", [True, False])
def test_views_keep_their_bytes_after_finalize(monkeypatch, kernel_populates):
    if not kernel_populates:
        monkeypatch.setattr(views.Private, "populate", lambda *_: False)
    arrays = [yr.get(ref) for size in SIZES for ref in (yr.put(ones(size)), yr.invoke(ones).invoke(size))]
    yr.finalize()
    yr.init()
    yr.get([yr.put(np.zeros(size, "u1")) for size in SIZES * 3])
    assert [(array == 1).all() for array in arrays] == [True] * len(arrays)


def test_a_forked_child_keeps_the_bytes_of_a_view_that_its_parent_drops():
    array, (read, write) = yr.get(yr.put(ones(3_000_000))), os.pipe()
    if not (child := os.fork()):
        os.read(read, 1)
        os._exit(0 if (array == 1).all() else 1)
    del array
    for _ in range(3):
        yr.get(yr.put(np.zeros(3_000_000, "u1")))
    os.write(write, b"x")
    assert os.waitpid(child, 0)[1] == 0
    os.close(read)
    os.close(write)
    for session in views._open_sessions:
        session.trim()
        assert not session._forks._held
