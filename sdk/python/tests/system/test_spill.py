"""More objects than memory holds: they go to disk and come back, whatever happens meanwhile."""

from __future__ import annotations

import contextlib
import gc
import subprocess
import threading
from pathlib import Path

import pytest
import yr
from node import Node
from yr.exception import YRRuntimeError

np = pytest.importorskip("numpy")

TIMEOUT = 60  # seconds
MEMORY = 64  # MiB of shared memory
ITEMS = 1 << 17  # of 8 bytes: 1 MiB


@yr.invoke
def total(x):
    return int(x.sum())


@yr.invoke
def both(x, y):
    return x[0] + y[0]


@yr.instance
class Keeper:
    def __init__(self):
        self.kept = []

    def keep(self, x):
        self.kept.append(x)

    def sums(self):
        return [int(x.sum()) for x in self.kept]


@pytest.fixture
def node(tmp_path):
    """A function that starts a node with little memory and a disk, and connects to it."""

    # Without a limit, nothing is spilled to a file system that is 95 % full.
    def start(*settings, spill=("values.ds_worker.spill=true", f"ds_worker.args.spill_size_limit={2 << 30}")):
        options = [f"-s{setting}" for setting in (f"values.shared_memory_num={MEMORY}", *spill, *settings)]
        connection.enter_context(own.start(*options, memory=32000).driver())
        return own

    with Node(tmp_path) as own:
        with contextlib.ExitStack() as connection:
            yield start
        left = spilled(tmp_path)
    assert [f for f in left if f.exists()] == [], "a program that has ended leaves nothing on disk"


def spilled(directory):
    return list(Path(directory).rglob("spill-*"))


def array(k):
    return np.full(ITEMS, k, dtype=np.int64)


def put(count, start=0):
    return [yr.put(array(k)) for k in range(start, start + count)]


def check(refs, start=0):
    for k, ref in enumerate(refs, start):
        assert (yr.get(ref, TIMEOUT) == k).all(), k


def test_four_times_the_memory(node, tmp_path):
    node()
    refs = put(4 * MEMORY)
    assert spilled(tmp_path)
    check(refs)
    assert yr.wait(refs, len(refs), 1) == (refs, [])
    small = [yr.put(bytes([k % 256]) * 100_000) for k in range(500)]
    assert all(bytes(yr.get(r, TIMEOUT)) == bytes([k % 256]) * 100_000 for k, r in enumerate(small))
    check(refs)


def test_views_stay_where_they_are(node):
    node()
    refs = put(3 * MEMORY)
    views = [yr.get(ref, TIMEOUT) for ref in refs[: MEMORY // 4]]
    check(refs)
    assert all((view == k).all() for k, view in enumerate(views))
    del views
    check(refs)


@pytest.mark.long  # a getter waits ten seconds for room
def test_memory_full_of_views_is_an_error_that_ends_with_them(node):
    node()
    refs = put(2 * MEMORY)
    views = []
    with pytest.raises(YRRuntimeError, match="4202"):
        for ref in refs:
            views.append(yr.get(ref, TIMEOUT))
    assert len(views) > MEMORY // 2
    del views
    check(refs)


@pytest.mark.long
def test_calls_and_instances_take_what_is_on_disk(node):
    node()
    refs = put(3 * MEMORY)
    sums = [total.invoke(ref) for ref in refs]
    pairs = [both.invoke(a, b) for a, b in zip(refs, reversed(refs))]
    assert yr.get(sums, TIMEOUT) == [k * ITEMS for k in range(len(refs))]
    assert yr.get(pairs, TIMEOUT) == [len(refs) - 1] * len(refs)
    keeper = Keeper.invoke()
    for ref in refs[:16]:
        yr.get(keeper.keep.invoke(ref), TIMEOUT)
    check(refs)  # what the instance looks at stays
    assert yr.get(keeper.sums.invoke(), TIMEOUT) == [k * ITEMS for k in range(16)]


@pytest.mark.long
def test_threads_that_read_and_drop(node):
    node()
    refs, errors = put(2 * MEMORY), []

    def work(seed):
        try:
            for k in range(seed, 40 * len(refs), 37):
                k %= len(refs)
                assert (yr.get(refs[k], TIMEOUT) == k).all()
        except BaseException as e:
            errors.append(e)

    threads = [threading.Thread(target=work, args=(seed,)) for seed in range(4)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert errors == []


@pytest.mark.long
def test_a_full_disk_is_said_and_costs_nothing_that_was_made(node):
    node(spill=("values.ds_worker.spill=true", f"ds_worker.args.spill_size_limit={16 << 20}"))
    refs = []
    with pytest.raises(YRRuntimeError, match=r"4202.*nothing can be moved to disk.*for spilled objects are taken"):
        for k in range(4 * MEMORY):
            refs.append(yr.put(array(k)))
    assert MEMORY // 2 < len(refs) <= MEMORY + 16
    check(refs)  # what is on disk and what is in memory change places
    del refs[::2]
    check(put(MEMORY // 4, 1000), 1000)


def test_a_damaged_file_loses_its_object_alone(node, tmp_path):
    node()
    refs = put(2 * MEMORY)
    for file in spilled(tmp_path):
        data = bytearray(file.read_bytes())
        at = data.find(array(5).tobytes()[:4096])
        if at >= 0:
            with file.open("r+b") as opened:  # in place: the node may still be adding objects to this file
                opened.seek(at + 500_000)
                opened.write(bytes([data[at + 500_000] ^ 1]))
            break
    else:
        pytest.fail("the oldest objects are not on disk")
    for _ in range(2):
        with pytest.raises(YRRuntimeError, match=r"4203.*not those that were written"):
            yr.get(refs[5], TIMEOUT)
    with pytest.raises(YRRuntimeError, match=r"4306|4203"):
        yr.get(total.invoke(refs[5]), TIMEOUT)
    check(refs[:5])
    check(refs[6:], 6)


@pytest.mark.long
def test_a_daemon_that_is_killed_finds_them_again(node):
    started = node()
    refs = put(2 * MEMORY)
    inner = put(8, 500)
    boxes = [yr.put({"ref": ref, "pad": array(0)}) for ref in inner]
    del inner
    more = put(MEMORY, 1000)
    started.crash()
    check(refs)
    for k, box in enumerate(boxes, 500):
        assert (yr.get(yr.get(box, TIMEOUT)["ref"], TIMEOUT) == k).all()
    check(more, 1000)


@pytest.mark.parametrize("restart", [False, True])
def test_a_few_objects_in_use_do_not_hold_their_whole_slabs(node, restart):
    started = node()
    views = {}
    for k, ref in enumerate([yr.put(np.full(ITEMS // 8, k)) for k in range(5 * MEMORY)]):
        if k % 16 == 0:
            views[k] = yr.get(ref, TIMEOUT)
    large = yr.put(np.full(MEMORY // 2 * ITEMS, 7))
    if restart:
        started.crash()
    assert yr.get(total.invoke(large), TIMEOUT) == 7 * MEMORY // 2 * ITEMS
    more = [yr.put(np.full(ITEMS // 8, -k)) for k in range(5 * MEMORY)]
    assert all((view == k).all() for k, view in views.items())
    assert all((yr.get(ref, TIMEOUT) == -k).all() for k, ref in enumerate(more))


def test_a_shuffle_of_ten_times_the_store_needs_no_setting(node, tmp_path):
    if subprocess.check_output(["stat", "-f", "-c", "%T", tmp_path], text=True).strip() == "tmpfs":
        pytest.skip("a node does not spill to memory by default")
    node(spill=())
    parts = 10 * MEMORY // 8  # each mapper and each reducer has 8 MiB
    length = 8 * ITEMS // parts
    four_at_once = yr.InvokeOptions(cpu=4000)  # the data of running calls cannot be spilled

    @yr.invoke(return_nums=parts, invoke_options=four_at_once)
    def split(mapper):
        return tuple(np.full(length, mapper * reducer) for reducer in range(parts))

    @yr.invoke(invoke_options=four_at_once)
    def merge(*blocks):
        return sum(int(block.sum()) for block in blocks)

    rows = [split.invoke(mapper) for mapper in range(parts)]
    sums = [merge.invoke(*column) for column in zip(*rows)]
    del rows
    assert yr.get(sums, 2 * TIMEOUT) == [length * sum(range(parts)) * reducer for reducer in range(parts)]


@yr.instance
class Splitter:
    @yr.method(return_nums=2)
    def make(self, *sizes):
        return [bytes(size << 20) for size in sizes]

    def would_repeat(self, call):
        """Whether this worker would send the call's results to a restarted daemon."""
        (tasks,) = (o for o in gc.get_objects() if type(o).__name__ == "Tasks")
        tasks.say_again(frames := [])
        return any(call.encode() in frame for frame in frames)


def test_a_result_that_does_not_fit_frees_the_other_results_of_its_call(node):
    node()
    splitter = Splitter.invoke()
    with pytest.raises(YRRuntimeError, match="can never fit"):
        yr.get(splitter.make.invoke(40, 2 * MEMORY), TIMEOUT)
    assert len(yr.get(splitter.make.invoke(40, 1)[0], TIMEOUT)) == 40 << 20


def test_results_are_not_repeated_once_the_memory_of_one_may_be_reused(node):
    node()
    splitter = Splitter.invoke()
    first, second = splitter.make.invoke(1, 1)
    assert yr.get(splitter.would_repeat.invoke(first.id), TIMEOUT)
    del second
    assert not all(yr.get(splitter.would_repeat.invoke(first.id), TIMEOUT) for _ in range(100))


def test_views_keep_their_bytes_when_the_node_stops(node, binary, tmp_path):
    node()
    arrays = yr.get([*put(2), yr.invoke(lambda: np.full(ITEMS, 2)).invoke()], TIMEOUT)
    subprocess.run([binary, "stop", "--log-dir-prefix", tmp_path], check=True, timeout=TIMEOUT, capture_output=True)
    assert [np.unique(a).tolist() for a in arrays] == [[0], [1], [2]]
    yr.finalize()
    node()
