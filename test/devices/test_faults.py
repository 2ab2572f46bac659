"""Processes and daemons that die or stand still, drivers that fail, and arguments that are wrong."""

import signal

import pytest
from device_lab import HARDWARE, MB, STRICT, TRANSPORT, listed, offer
from node import tls_values, until

strict = pytest.mark.skipif(bool(HARDWARE), reason="the fault is one of the strict driver")
SOON = {"YR_DEVICE_WAIT_MS": "200"}


def begin_get(process, key, size=8 * MB):
    process.begin("make(k, [size]); get(k), has(k, 1)", k=key, size=size)


@strict
@pytest.mark.parametrize("other_source", [False, True])
def test_a_sender_dies_in_a_transfer(nodes, start, key, other_source):
    sender, other, receiver = (start(node, "cuda") for node in nodes)
    offer(sender, key)
    if other_source:
        begin_get(other, key)
        assert other.result() == ([], True)
    sender("fault('cuStreamSynchronize', -signal, after=3)", signal=int(signal.SIGKILL))
    begin_get(receiver, key)
    if other_source:
        assert receiver.result() == ([], True)
        assert {view["pid"]: view["from_pid"] for view in listed(nodes[0], key)}[receiver.pid] == other.pid
    else:
        with pytest.raises(RuntimeError, match=r"RPC unavailable.*no other process holds it"):
            receiver.result()
        arrived = 2 * MB if TRANSPORT else 3 * MB  # NIXL's third step ends with its holder
        assert receiver("content(k)[:n] == pattern(1, n), has(k, 1)", n=arrived) == (True, False)
        until(lambda: listed(nodes[0], key) == [])


@pytest.mark.parametrize("driver", ["host", HARDWARE or "cuda"])
def test_damaged_bytes_are_read_again_or_are_an_error(nodes, start, key, driver):
    library = str(STRICT / "damage.so")
    offer(start(nodes[0], driver, env={"YR_DEVICE_TRANSPORT": "socket"}), key)  # only sockets have checksums
    always, once = (start(nodes[1], driver, env={"LD_PRELOAD": library, "DAMAGED_READS": n}) for n in ("9999", "1"))
    begin_get(always, key)
    with pytest.raises(RuntimeError, match="do not match their checksum"):
        always.result()
    begin_get(once, key)
    assert once.result() == ([], True)


@pytest.mark.parametrize("node", [0, 1])
def test_memory_that_was_freed_fails_the_reader_and_spares_its_owner(nodes, start, key, node):
    sender, receiver = start(nodes[0]), start(nodes[node])
    offer(sender, key)
    assert sender("ctypes.CDLL(None).mprotect(Pointer(blobs[k][0].dev_ptr - 64 + (4 << 20)), 4096, 0)") == 0
    begin_get(receiver, key)
    with pytest.raises(RuntimeError, match="reading from a process on node n0"):
        receiver.result()
    assert sender("client.dev_delete([k])") == []


def test_a_sender_that_stands_still_costs_the_request_timeout(nodes, start, key):
    sender, receiver = start(nodes[0]), start(nodes[1], req_timeout_ms=1000)
    offer(sender, key)
    sender.pause()
    begin_get(receiver, key)
    with pytest.raises(RuntimeError, match=r"deadline exceeded.*nothing has moved for 1000 ms"):
        receiver.result()
    with pytest.raises(RuntimeError, match=r"deadline exceeded.*stands still"):
        receiver("client.dev_delete([k])")


@strict
def test_what_is_deleted_under_a_reader_is_not_reported_whole(nodes, start, key):
    sender, receiver = start(nodes[0], "cuda", req_timeout_ms=1000), start(nodes[0], "cuda")
    offer(sender, key)
    receiver("fault('cuStreamSynchronize', -signal)", signal=int(signal.SIGSTOP))
    receiver.begin("make(k, [4 << 20]); get(k)", k=key)  # a part, so that it is no location itself
    receiver.await_pause()
    assert f"is receiving: it reads from process {sender.pid}" in nodes[2].yr("why", key)
    with pytest.raises(RuntimeError, match=r"Try again.*still reads it"):
        sender("client.dev_local_delete([k])")
    assert sender("failed = client.dev_delete([k]); fill(k, 2); failed") == []
    receiver.resume()
    with pytest.raises(RuntimeError, match=r"Key not found.*gave it up during the transfer"):
        receiver.result()


@strict
def test_a_subscriber_that_dies_leaves_the_object_to_the_next(nodes, start, key):
    publisher, first, second = (start(node, "cuda") for node in nodes)
    publisher("make(k, [8 << 20], 1); [sent] = call('dev_publish', [k]); None", k=key)
    first("make(k, [8 << 20]); fault('cuStreamSynchronize', -signal, after=2)", k=key, signal=int(signal.SIGSTOP))
    first.begin("call('dev_subscribe', [k])[0].get()")
    first.await_pause()
    second.begin("make(k, [8 << 20]); call('dev_subscribe', [k])[0].get(), has(k, 1)", k=key)
    assert until(lambda: listed(nodes[0], key, "waiting"))[0]["reason"] == "another subscriber is receiving it"
    first.kill()
    assert second.result() == ([], True)
    assert publisher("sent.get()") == []


def test_locations_end_with_their_process_though_its_child_lives(nodes, start, key):
    sender, receiver = start(nodes[1]), start(nodes[1], env=SOON)
    offer(sender, key)
    # The child gets the object with the client that it inherited, and stays until the test lets go of it.
    child = "(get(k), client.dev_local_delete([k]), os.write(w, b'!'), os.read(int(sys.argv[1]), 1), os._exit(0))"
    assert sender(f"r, w = os.pipe(); make(k, [8 << 20]); os.fork() or {child}; os.read(r, 1)") == b"!"
    sender.kill()
    until(lambda: listed(nodes[0], key) == [])
    with pytest.raises(RuntimeError, match="Key not found"):
        receiver("make(k, [8 << 20]); get(k)", k=key)


def test_objects_outlive_crashes_of_daemons(start_own, start, key):
    first, second = start_own(), start_own()
    sender, receiver = start(second, req_timeout_ms=30000), start(first, req_timeout_ms=30000)
    offer(sender, key)
    offer(sender, "gone")
    receiver.begin("make('late', [9]); get('late'), has('late', 1)")
    until(lambda: listed(first, "late"))
    first.crash()  # with the table
    offer(sender, "late", 9)
    assert receiver.result() == ([], True)

    sender.pause()  # so it misses the deletion
    second.crash()
    until(lambda: receiver("client.get_meta_info(['gone', 'late'], True)[0]") == ["gone"])
    assert receiver("client.dev_delete(['gone'])") == []
    sender.resume()
    begin_get(receiver, key)
    assert receiver.result() == ([], True)
    assert receiver("client.get_meta_info(['gone', k], True)[0]") == ["gone"]


@pytest.mark.long  # three masters take long to start
def test_the_table_moves_when_its_node_leaves(start_own, start, key):
    first, second, third = (start_own(votes=True) for _ in range(3))
    sender, receiver = start(second, req_timeout_ms=30000), start(third, req_timeout_ms=30000)
    offer(sender, key)
    receiver.begin("make('late', [9]); get('late'), has('late', 1)")
    until(lambda: listed(first, "late"))
    first.stop("--no-handover")
    offer(sender, "late", 9)
    assert receiver.result() == ([], True)
    begin_get(receiver, key)
    assert receiver.result() == ([], True)


def test_where_a_process_may_not_read_another(nodes, start, key):
    sender, receiver = start(nodes[0]), start(nodes[0], env={"YR_DEVICE_DIRECT": "0"})
    offer(sender, key)
    begin_get(receiver, key)
    assert receiver.result() == ([], True)


def test_inside_tls(start_own, start, key, tmp_path):
    tls = tls_values(tmp_path / "certs")
    receiver, sender = (start(start_own(apart=False, **tls)) for _ in range(2))
    offer(sender, key)
    begin_get(receiver, key)
    assert receiver.result() == ([], True)


def test_a_tenants_token_reaches_its_own_objects(nodes, start, key):
    token = nodes[0].yr("token", "create", "--tenant", "shop", "--role", "developer").strip()
    offer(start(nodes[0], token=token), key)
    receiver = start(nodes[1], env={"YR_TOKEN": token})
    begin_get(receiver, key)
    assert receiver.result() == ([], True)
    assert {view["tenant"] for view in listed(nodes[0], key)} == {"shop"}


def test_another_tenant_sees_nothing(nodes, start, key):
    sender, stranger = start(nodes[0]), start(nodes[0], env={**SOON, "DATASYSTEM_TENANT_ID": "other"})
    offer(sender, key)
    port = sender("engine = TransferEngine(); engine.initialize('here:0'); engine.get_rpc_port()")
    with pytest.raises(RuntimeError, match="Key not found"):
        stranger("make(k, [8 << 20]); client.dev_delete([k]); get(k)", k=key)
    read = f"engine.transfer_sync_read('here:{port}', blobs[k][0].dev_ptr, 4096, 8)"
    assert stranger(f"engine = TransferEngine(); engine.initialize('there:0'); {read}.get_code().name") == "kNotFound"
    assert len(listed(nodes[0], key)) == 1


@pytest.mark.parametrize("vendor", [HARDWARE] if HARDWARE else ["cuda", "ascend"])
def test_the_wrong_device(nodes, start, key, vendor):
    process = start(nodes[0], vendor, 1)
    process("make(k, [64], 1)", k=key)
    with pytest.raises(RuntimeError, match=r"Runtime error.*device 0, and this thread's is 1"):
        process("client.dev_mset([k], [DeviceBlobList(0, blobs[k])])")
    with pytest.raises(RuntimeError, match=r"Runtime error.*not memory of device 0"):
        process("client.mset_d2h([k], [DeviceBlobList(0, blobs[k])])")
    with pytest.raises(RuntimeError, match=r"Runtime error.*not memory of device 1"):
        process("client.dev_mset([k], [DeviceBlobList(1, [Blob(id(k), 8)])])")
    with pytest.raises(RuntimeError, match=r"Runtime error.*no current device"):
        process("threads.submit(client.dev_mset, [k], [DeviceBlobList(-1, blobs[k])]).result()")
    assert process("client.dev_mset([k], [DeviceBlobList(-1, blobs[k])]), has(k, 1)") == ([], True)
    assert listed(nodes[0], key)[0]["device"] == 1


@strict
@pytest.mark.parametrize(
    ("vendor", "function", "result", "error"),
    [
        ("cuda", "cuDevicePrimaryCtxRetain", 2, "Out of memory.*the device's memory is full"),
        ("cuda", "cuStreamSynchronize", 700, "Cuda api error.*CUDA_ERROR_ILLEGAL_ADDRESS"),
        ("ascend", "aclrtSetDevice", 207001, "Out of memory.*the device's memory is full"),
        ("ascend", "aclrtMemcpy", 507899, "Acl api error.*507899"),
    ],
)
def test_a_driver_that_fails_stores_nothing(nodes, start, key, vendor, function, result, error):
    process = start(nodes[0], vendor)
    with pytest.raises(RuntimeError, match=error):
        process(f"make(k, [2 << 20], 1); fault('{function}', {result}); call('mset_d2h', [k])", k=key)
    assert process("client.exist([k])") == [False]
    assert process(f"fault('{function}', 0); call('mset_d2h', [k]); client.exist([k])") == [True]


@strict
def test_cuda_takes_the_fast_ways_and_does_without_them(nodes, start, key):
    sender, receiver = start(nodes[0], "cuda"), start(nodes[0], "cuda", 1)
    sender("make(k, [72 << 10] * 61, 1); call('mset_d2h', [k]); call('dev_mset', [k])", k=key)
    assert (
        sender("[calls(f) for f in ('cuMemHostRegister_v2', 'cuMemHostUnregister', 'cuStreamSynchronize')]") == [1] * 3
    )
    get = "client.dev_local_delete([k]); make(k, [72 << 10] * 61); get(k), has(k, 1), calls('cuMemcpyHtoDAsync_v2') > 0"
    assert receiver(get, k=key) == ([], True, False)
    until(lambda: receiver("calls('cuIpcOpenMemHandle_v2'), calls('cuIpcCloseMemHandle')") == (1, 1))
    receiver("fault('cuIpcOpenMemHandle_v2', 217); fault('cuMemHostRegister_v2', 801)")
    assert receiver(get) == ([], True, True)
    assert receiver(get) == ([], True, True)
    assert receiver("calls('cuIpcOpenMemHandle_v2')") == 2, "a failed open is not repeated"
    receiver("client.dev_local_delete([k])")
    sender("fault('cuIpcGetMemHandle', 1)")
    assert start(nodes[0], "cuda")(get, k=key) == ([], True, True)


@strict
@pytest.mark.parametrize("cache_ms, opened_and_closed", [("600000", (2, 1)), ("0", (6, 6))])
def test_transfers_share_a_mapping_until_its_memory_is_reallocated(nodes, start, key, cache_ms, opened_and_closed):
    sender, receiver = start(nodes[0], "cuda"), start(nodes[0], "cuda", env={"YR_DEVICE_IPC_CACHE_MS": cache_ms})
    for process in sender, receiver:
        process("make(k, [99])", k=key)
    for seed in range(6):
        if seed == 3:
            sender("memory.library.strict_reallocate(Pointer(blobs[k][0].dev_ptr))")
        sender("fill(k, seed); call('dev_mset', [k])", seed=seed)
        assert receiver("get(k), has(k, seed)", seed=seed) == ([], True)
        sender("client.dev_delete([k])")
    assert receiver("calls('cuIpcOpenMemHandle_v2'), calls('cuIpcCloseMemHandle')") == opened_and_closed


@strict
@pytest.mark.parametrize("driver, node", [("cuda", 0), ("cuda", 1), ("ascend", 0)])
def test_a_transfer_does_not_disturb_a_graph_capture(nodes, start, key, driver, node):
    sender, receiver = start(nodes[0], driver), start(nodes[node], driver)
    sender("make(k, [9, 9], 1); memory.library.strict_capture(1); call('dev_mset', [k])", k=key)
    assert receiver("make(k, [9, 9]); memory.library.strict_capture(1); get(k)", k=key) == []
    assert receiver("memory.library.strict_capture(0)") == 0, "the thread has its own mode again"
    assert receiver("has(k, 1), calls('aclrtMemcpyBatch')") == (True, 0)


@strict
def test_ascend_uses_batches_on_request_and_does_without_them(nodes, start, key):
    process = start(nodes[0], "ascend", env={"YR_DEVICE_ACL_BATCH": "1"})
    process("make(k, [9, 9], 1); fault('aclrtMemcpyBatch', 207000); call('mset_d2h', [k])", k=key)
    assert process("fault('aclrtMemcpyBatch', 0); calls('aclrtMemcpyBatch')") == 1
    assert process("make(k, [9, 9]); call('mget_h2d', [k], 0), has(k, 1)") == ([], True)


@strict
def test_without_a_driver_keys_still_work(nodes, start, key):
    process = start(nodes[0], "")
    with pytest.raises(RuntimeError, match=r"Runtime error.*no device driver.*YR_DEVICE=host"):
        process("make(k, [8]); call('dev_mset', [k])", k=key)
    assert process("client.exist([k])") == [False]


def test_limits_and_wrong_arguments(nodes, start, key):
    sender, receiver = start(nodes[1]), start(nodes[2])
    many = "keys = [f'{k}-{i}' for i in range(10_001)]; make(k, [8] * 10_001, seed); "
    many += "each = [DeviceBlobList(0, [b]) for b in blobs[k]]"
    assert sender(f"{many}; client.dev_mset(keys[1:], each[1:])", k=key, seed=1) == []
    assert receiver(f"{many}; client.dev_mget(keys[1:], each[1:], 0)", k=key, seed=2) == []
    assert receiver("content(k)[8:] == pattern(1, 80_008)[8:], client.dev_delete(keys[1:])") == (True, [])
    sender("through = SetParam(); through.write_mode = WriteMode.WRITE_THROUGH_L2_CACHE; None")
    sender("kv = KVClient(); kv.init(); kv.set(k, b'x' * 99)")
    for call, why in {
        "dev_mset(keys, each)": "exceed 10000",
        "mset_d2h(keys, each)": "exceed 10000",
        "dev_delete(keys)": "exceed 10000",
        "dev_mset([], [])": "should not be empty",
        "dev_mset(keys[:2], each[:1])": "2 keys with 1 lists",
        "dev_mset(['a/b'], each[:1])": "key 0 is invalid",
        "dev_mset(['a\\0b'], each[:1])": "NUL",
        "dev_mset([k], [DeviceBlobList(0, [])])": "at least one blob",
        "dev_mset([k], [DeviceBlobList(0, [Blob(4096, 0)])])": "size above 0",
        "dev_mset([k], [DeviceBlobList(0, [Blob(4096, 1)] * 1_000_001)])": "give 1 to 1000000",
        "dev_mget([k], lists(k, offset=-1), 0)": "below 0",
        "mset_d2h(keys[:2], [each[0], DeviceBlobList(1, blobs[k])])": "one device",
        "mset_d2h([k], each[:1], through)": "second level",
        "mget_h2d([k], each[:1], 0)": "not copied from a device",
    }.items():
        with pytest.raises(RuntimeError, match=f"Invalid parameter.*{why}"):
            sender(f"client.{call}")
    with pytest.raises(RuntimeError, match="Out of memory"):
        sender("make('huge', [300 << 20]); call('mset_d2h', ['huge'])")
