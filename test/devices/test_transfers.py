"""What each call promises, with every driver, on one node and between two."""

import random

import pytest
from device_lab import HARDWARE, MB, TRANSPORT, Process, listed, path_of
from inside import pattern
from node import until
from yr.datasystem import FutureTimeoutException

SIZES = [1, 72 << 10, 3 * MB + 17, 5]


@pytest.fixture(
    scope="module",
    params=[(d, far) for d in ([HARDWARE] if HARDWARE else ["host", "cuda", "ascend"]) for far in (False, True)],
    ids=lambda param: f"{param[0]}-{'two nodes' if param[1] else 'one node'}",
)
def pair(request, nodes):
    """A sender on device 0 and a receiver on device 1, which waits 300 ms for missing keys."""
    driver, far = request.param
    sender = Process(nodes[1], driver, 0, {}, {})
    receiver = Process(nodes[2 if far else 1], driver, 1, {"YR_DEVICE_WAIT_MS": "300"}, {})
    yield sender, receiver
    sender.kill()
    receiver.kill()


def test_through_the_nodes_memory(pair, key):
    sender, receiver = pair
    sender("make(k, sizes, 1); call('mset_d2h', [k])", k=key, sizes=SIZES)
    sender("fill(k, 2); call('mset_d2h', [k])")  # it exists, and keeps its bytes
    assert receiver("make(k, sizes); make('no', [8]); call('mget_h2d', [k, 'no'], 0)", k=key, sizes=SIZES) == ["no"]
    assert receiver("has(k, 1)")
    failed, infos = receiver("client.get_meta_info([k, 'no'], False)")
    assert (failed, [info.blob_size_list for info in infos]) == (["no"], [SIZES, []])
    assert receiver("client.delete([k]), client.batch_is_exist([k])") == ([], [0])
    with pytest.raises(RuntimeError, match=r"Key not found.*nobody has stored it"):
        receiver("call('mget_h2d', [k], 10)")


def test_addresses_of_the_current_device_and_futures(pair, key):
    sender, receiver = pair
    numbers = "[k], [[b.dev_ptr for b in blobs[k]]], [sizes]"
    receiver("make(k, sizes); future = call('async_mget_h2d', [k], 60000); None", k=key, sizes=SIZES)
    with pytest.raises(FutureTimeoutException):
        receiver("future.get(1)")
    sender(f"make(k, sizes, 3); client.mset_d2h_from_multi_buffers({numbers})", k=key, sizes=SIZES)
    assert receiver("future.get(), has(k, 3)") == ([], True)
    assert sender("client.delete([k]); fill(k, 4); call('async_mset_d2h', [k]).get()") == []
    assert receiver(f"client.mget_h2d_from_multi_buffers({numbers}), has(k, 4)") == ([], True)
    receiver("client.pre_register_device_memory([blobs[k][2].dev_ptr], [sizes[2]])")


def test_from_device_to_device(pair, key):
    sender, receiver = pair
    receiver.begin("make(k, sizes); call('dev_mget', [k], 60000)", k=key, sizes=SIZES)
    until(lambda: listed(sender.node, key, "waiting"))
    assert "is waiting: nobody has set it" in sender.node.yr("why", key)
    assert sender("make(k, sizes, 5); call('dev_mset', [k])", k=key, sizes=SIZES) == []
    assert receiver.result() == []
    assert receiver("has(k, 5), client.get_meta_info([k], True)[1][0].blob_size_list") == (True, SIZES)
    assert receiver("call('dev_mset', [k])") == [key]
    assert sender.node is receiver.node or path_of(receiver, key) == (TRANSPORT or "socket")

    # The copy outlives the original, and serves its first owner.
    assert sender("client.dev_local_delete([k]); fill(k, 0); get(k), has(k, 5)") == ([], True)
    assert sender("client.async_dev_delete([k, 'no']).get()") == []
    assert listed(sender.node, key) == []
    with pytest.raises(RuntimeError, match=r"Key not found.*nobody has set it within 300 ms"):
        receiver("get(k)")


def test_offering_again_ends_the_copies(pair, key):
    sender, receiver = pair
    receiver("make(k, [MB]); make('second', [MB])", k=key, MB=MB)
    sender("make(k, [MB], 1); call('dev_mset', [k])", k=key, MB=MB)
    assert receiver("get(k), has(k, 1)") == ([], True)
    assert sender("fill(k, 2); call('dev_mset', [k])") == []
    assert receiver("client.dev_mget([k], lists('second'), 0), has('second', 2)") == ([], True)
    assert sender("make('own', [MB]); client.dev_mget([k], lists('own'), 0), has('own', 2)") == ([], True)


def test_memory_that_receives_again_is_no_copy_of_what_it_had(pair, key):
    sender, receiver = pair
    sender("make(k, [999], 1); make(k + 'b', [999], 2); call('dev_mset', [k, k + 'b'])", k=key)
    receiver("make(k, [999]); get(k); client.dev_mget([k + 'b'], lists(k), 0); make('new', [999])", k=key)
    assert receiver("client.dev_mget([k], lists('new'), 0), has('new', 1)") == ([], True)


def test_ranges(pair, key):
    sender, receiver = pair
    sender("make(k, [5000], 6); call('dev_mset', [k]); call('mset_d2h', [k])", k=key)
    for method in ("dev_mget", "mget_h2d"):
        got = receiver(f"make(k, [1000]); client.{method}([k], lists(k, offset=4000), 0); content(k)", k=key)
        assert got == pattern(6, 5000)[4000:]
    assert [view["state"] for view in listed(sender.node, key)] == ["offered"]


@pytest.mark.parametrize("method", ["dev_mget", "mget_h2d"])
def test_sizes_that_differ(pair, key, method):
    sender, receiver = pair
    sender("make(k, [100, 100], 1); call('dev_mset', [k]); call('mset_d2h', [k])", k=key)
    for sizes, offset, why in (
        ([100], 0, "it has 2 blobs"),
        ([100, 101], 0, "blob 1 has 100"),
        ([50, 50], 51, "blob 0"),
    ):
        with pytest.raises(RuntimeError, match=f"Invalid parameter.*{why}"):
            receiver(f"make(k, {sizes}, 9); client.{method}([k], lists(k, offset={offset}), 0)", k=key)
        assert receiver("has(k, 9)")


def test_one_subscriber_takes_what_is_published(pair, key):
    sender, receiver = pair
    sender("make(k, sizes, 7); [sent] = call('dev_publish', [k]); None", k=key, sizes=SIZES)
    with pytest.raises(FutureTimeoutException):
        sender("sent.get(1)")
    with pytest.raises(RuntimeError, match="it was published; subscribe to it"):
        receiver("make(k, sizes); get(k)", k=key, sizes=SIZES)
    assert receiver("call('dev_subscribe', [k])[0].get(), has(k, 7)") == ([], True)
    assert sender("sent.get()") == []
    with pytest.raises(RuntimeError, match="nobody has published it"):
        receiver("call('dev_subscribe', [k])[0].get()")
    with pytest.raises(RuntimeError, match="deleted before anybody received it"):
        sender("[sent] = call('dev_publish', [k]); client.dev_delete([k]); sent.get()")


def test_two_that_want_each_others_objects_both_finish(pair, key):
    for own, process in enumerate(pair):
        keys = [[f"{key}-{side}-{i}" for i in range(8)] for side in (own, 1 - own)]
        process(
            "[make(k, [MB], seed) for k in mine]; [make(k, [MB]) for k in other]",
            mine=keys[0],
            other=keys[1],
            seed=own,
            MB=MB,
        )
    for process in pair:
        process.begin("call('dev_mset', mine); call('dev_mget', other, 60000), all(has(k, 1 - seed) for k in other)")
    assert [process.result() for process in pair] == [([], True)] * 2


def test_any_shapes_arrive_whole(pair, key):
    sender, receiver = pair
    chance = random.Random(key)
    shapes = {
        f"{key}-{i}": [chance.randint(1, 1 << chance.randint(0, 19)) for _ in range(chance.randint(1, 9))]
        for i in range(40)
    }
    shapes[key] = [3] * 5000  # more than one step, one system call and one batch take
    sender(
        "[make(k, s, len(s)) for k, s in shapes.items()]; call('dev_mset', [*shapes]); call('mset_d2h', [*shapes])",
        shapes=shapes,
    )
    for method in ("dev_mget", "mget_h2d"):
        assert receiver(f"[make(k, s) for k, s in shapes.items()]; call('{method}', [*shapes], 0)", shapes=shapes) == []
        assert receiver("[k for k, s in shapes.items() if not has(k, len(s))]") == []


def test_an_engine_reads_registered_memory_and_nothing_else(pair):
    sender, receiver = pair
    begin = "engine = TransferEngine(); engine.initialize('127.0.0.1:0', 'ascend', f'npu:{device}').is_ok()"
    assert sender(begin) and receiver(begin)
    peer = f"127.0.0.1:{sender('engine.get_rpc_port()')}"
    at = sender("make('e', [2 * MB], 8); at = blobs['e'][0].dev_ptr; engine.register_memory(at, 2 * MB); at", MB=MB)
    receiver("make('e', [2 * MB]); to = blobs['e'][0].dev_ptr; None", peer=peer, at=at, MB=MB)

    def code(call):
        return receiver(f"engine.{call}.get_code().name")

    assert code("batch_transfer_sync_read(peer, [to + 7, to], [at + 7, at], [2 * MB - 7, 7])") == "kOk"
    assert receiver("has('e', 8)")
    assert code("transfer_sync_read(peer, to, at - 1, 8)") == "kNotAuthorized"
    assert code("transfer_sync_read(peer, to, at + 1, 2 * MB)") == "kNotAuthorized"
    assert code("transfer_sync_read('127.0.0.1:1', to, at, 8)") == "kNotFound"
    assert code("batch_transfer_sync_read(peer, [to], [at, at], [8])") == "kInvalid"
    assert code("unregister_memory(to)") == "kNotFound"
    assert receiver("TransferEngine().initialize(peer).get_code().name") == "kInvalid"
    assert sender("engine.unregister_memory(at).is_ok()")
    assert code("transfer_sync_read(peer, to, at, 8)") == "kNotAuthorized"
    assert sender("engine.finalize().is_ok(), engine.register_memory(at, 1).get_code().name") == (True, "kNotReady")
    until(lambda: code("transfer_sync_read(peer, to, at, 8)") == "kNotFound")
