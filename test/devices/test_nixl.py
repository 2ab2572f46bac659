"""The hazards of the real NIXL, between network namespaces. YR_TEST_TRANSPORT=nixl runs the other files on it."""

import re
import signal

import pytest
from device_lab import HARDWARE, HERE, MB, NIXL, NIXL_FOLDER, STRICT, listed, offer, path_of_get, received_bytes
from device_network import ip
from inside import pattern
from node import ROOT, build, run, until

pytestmark = pytest.mark.skipif(not NIXL_FOLDER.exists(), reason="NIXL is missing; `scripts/setup.sh nixl` installs it")
HOOKED = {**NIXL, "YR_NIXL_LIBRARY": str(STRICT / "nixl_hooks.so")}


@pytest.fixture(scope="module", autouse=True)
def hooks():
    build("nixl")


def stop_in_a_read(receiver, key, size=MB):
    """Leaves the receiver stopped between the holder's message and NIXL's read."""
    receiver.begin("make(k, [size]); hooks().hooks_stop_before_read(); get(k), has(k, 1)", k=key, size=size)
    receiver.await_pause()


def test_bytes_that_arrive_after_a_timeout_touch_nothing(apart, start, key):
    slow, other = (start(apart[0], env=NIXL) for _ in range(2))
    receiver = start(apart[1], env=HOOKED, req_timeout_ms=1500)
    for process, name, seed in (slow, key, 1), (slow, key + "a", 2), (other, key + "b", 3):
        offer(process, name, MB, seed)
    assert path_of_get(receiver, key + "a", MB, 2) == "nixl"
    stop_in_a_read(receiver, key)
    slow.pause()
    receiver.resume()
    with pytest.raises(RuntimeError, match="deadline exceeded"):
        receiver.result()
    destination = "hooks().hooks_last_destination()"
    late = receiver(f"fill(k, 9); {destination}")
    assert path_of_get(receiver, key + "b", MB, 3) == "nixl"
    assert receiver(destination) != late, "another transfer uses the buffer"

    slow.resume()
    until(lambda: receiver("memory.read(late, size) == pattern(1, size)", late=late))
    assert receiver("has(k, 9)", k=key)
    until(lambda: path_of_get(receiver, key + "b", MB, 3) and receiver(destination) == late)


def test_withdrawn_memory_is_not_delivered_and_may_be_freed(apart, start, key):
    sender, receiver = start(apart[0], env=NIXL, req_timeout_ms=1500), start(apart[1], env=HOOKED)
    offer(sender, key)
    stop_in_a_read(receiver, key)  # of a part, so that the deletion does not wait for the receiver
    assert sender("client.dev_delete([k])") == []
    assert sender("ctypes.CDLL(None).mprotect(Pointer(blobs[k][0].dev_ptr - 64), size, 0)") == 0
    receiver.resume()
    with pytest.raises(RuntimeError, match=r"Key not found.*gave it up during the transfer"):
        receiver.result()
    offer(sender, key, seed=2)
    assert path_of_get(receiver, key, seed=2) == "nixl"
    assert (sender.end(), receiver.end()) == (0, 0)


def test_a_killed_holder_is_replaced_by_another(apart, start, key):
    sender, other, receiver = start(apart[0], env=NIXL), start(apart[0], env=NIXL), start(apart[1], env=HOOKED)
    offer(sender, key)
    assert path_of_get(other, key) in ("direct", "socket")
    assert path_of_get(receiver, key) == "nixl"
    receiver("client.dev_local_delete([k])")
    stop_in_a_read(receiver, key, 8 * MB)
    sender.kill()
    receiver.resume()
    assert receiver.result() == ([], True)
    until(lambda: (other.pid, "nixl") in [(view["from_pid"], view.get("path")) for view in listed(apart[0], key)])
    assert {"PATH", "nixl"} <= set(apart[0].yr("list", "devices").split())


def test_reads_are_not_emulated_by_default(apart, start, key, capfd):
    sender, receiver = (start(node, env={**NIXL, "UCX_PROTO_EMULATION_ENABLE": None}) for node in apart)
    offer(sender, key)
    assert path_of_get(receiver, key) == "fallback"
    assert "it needs RDMA" in capfd.readouterr().err


@pytest.mark.long
def test_ucx_aborts_a_holder_whose_reader_dies_in_an_emulated_read(apart, start, key):
    """This is the reason for the default, which can go when a new NIXL makes this test fail."""
    sender, receiver = start(apart[0], env=NIXL), start(apart[1], env=HOOKED)
    offer(sender, key)
    assert path_of_get(receiver, key) == "nixl"
    receiver("client.dev_local_delete([k])")
    stop_in_a_read(receiver, key)
    sender.pause()
    receiver.resume()
    unread_request = rf"ESTAB +[1-9].*pid={sender.pid},"
    until(lambda: re.search(unread_request, run(*apart[0].enter, "ss", "--tcp", "--numeric", "--processes")))
    receiver.kill()
    sender.resume()
    until(lambda: listed(apart[0], key) == [])
    assert sender.end() == -signal.SIGABRT


@pytest.mark.long
def test_a_reader_outlives_more_killed_holders_than_it_has_buffers(apart, start, key):
    survivor = start(apart[0], env={**NIXL, "YR_DEVICE_WAIT_MS": "100"})
    for i in range(20):
        victim = start(apart[1], env=NIXL)
        offer(victim, f"{key}-{i}")
        assert path_of_get(survivor, f"{key}-{i}") == "nixl"
        survivor("rounds = []; reads = threads.submit(read_for_ever, k, rounds); None")
        until(lambda: survivor("len(rounds) > 3"))
        victim.kill()
        assert re.search("no other process holds it|nobody has set it", survivor("str(reads.exception())"))
    assert survivor.end() == 0


def test_no_port_opens_in_a_cluster_with_tls(start_own, start, key, capfd):
    sender, receiver = (start(start_own(apart=True, tls=True), env=NIXL) for _ in range(2))
    offer(sender, key)
    assert path_of_get(receiver, key) == "fallback"
    assert "would bypass the cluster's TLS" in capfd.readouterr().err
    for process in sender, receiver:
        assert f"pid={process.pid}," not in run(*process.node.enter, "ss", "--listening", "--tcp", "--processes")


@pytest.mark.long
def test_ports_that_drop_packets_lead_to_the_socket(apart, start, key, capfd):
    ip(apart[0].enter, "link add closed type veth peer name end", "address add 10.85.0.200/32 dev closed")
    ip(apart[0].enter, "link set closed up", "link set end up")
    ip(apart[1].enter, "neighbor add 10.85.0.200 lladdr 02:00:00:00:00:01 dev eth0")  # no interface has this address
    sender = start(apart[0], env={**NIXL, "UCX_NET_DEVICES": "closed"})
    receiver = start(apart[1], env=NIXL, req_timeout_ms=2000)
    offer(sender, key)
    assert [path_of_get(receiver, key) for _ in range(2)] == ["fallback"] * 2
    assert "a read has not ended within 2000 ms" in capfd.readouterr().err
    assert receiver.end() == 0


@pytest.mark.long
@pytest.mark.parametrize("side", [0, 1], ids=["holder", "reader"])
@pytest.mark.parametrize(
    ("wrong", "warning"),
    [
        ({"YR_NIXL_LIBRARY": "/missing.so"}, "install the package nixl"),
        ({"UCX_TLS": "none"}, "starting UCX failed"),
        ({"YR_DEVICE_TRANSPORT": "hixl"}, "a holder has not turned it on"),
    ],
)
def test_one_side_without_nixl_leads_to_the_socket(apart, start, key, side, wrong, warning, capfd):
    sender, receiver = (start(apart[i], env={**NIXL, **(wrong if i == side else {})}) for i in range(2))
    offer(sender, key)
    assert [path_of_get(receiver, key) for _ in range(2)] == ["fallback"] * 2
    assert capfd.readouterr().err.count(warning) == 1


@pytest.mark.long
@pytest.mark.skipif(bool(HARDWARE), reason="the strict driver counts the copies")
@pytest.mark.parametrize("registers", [True, False])
def test_buffers_are_on_the_card_if_nixl_takes_it(apart, start, key, registers, capfd):
    env = {**HOOKED, "STRICT_CARD": "1"} if registers else NIXL
    sender, receiver = (start(apart[i], "cuda", i, env) for i in range(2))
    offer(sender, key)
    assert path_of_get(receiver, key) == "nixl"
    host_copies = sender("calls('cuMemcpyDtoHAsync_v2')"), receiver("calls('cuMemcpyHtoDAsync_v2')")
    assert host_copies == ((0, 0) if registers else (8, 8))
    assert ("tries host memory" in capfd.readouterr().err) != registers


@pytest.mark.long
def test_more_transfers_than_buffers_in_both_directions(apart, start, key):
    pair = [start(node, env=NIXL) for node in apart]
    for own, process in enumerate(pair):
        mine, other = ([f"{key}-{side}-{i}" for i in range(24)] for side in (own, 1 - own))
        process("[make(k, [5 << 20], k) for k in mine]; call('dev_mset', mine)", mine=mine)
        process("[make(k, [5 << 20]) for k in other]", other=other)
    for process in pair:
        process.begin("list(ThreadPoolExecutor(24).map(get, other)), all(has(k, k) for k in other)")
    assert [process.result() for process in pair] == [([[]] * 24, True)] * 2
    assert path_of_get(pair[1], other[0], 5 * MB, other[0]) == "nixl"


@pytest.mark.long
def test_the_metric_counts_the_bytes_of_an_engine(start_own, start):
    sender, receiver = (start(start_own(apart=True), env=NIXL) for _ in range(2))
    begin = "engine = TransferEngine(); engine.initialize(name); make('e', [999], name); at = blobs['e'][0].dev_ptr"
    source = sender(f"{begin}; engine.register_memory(at, 999); at", name="a:1")
    assert receiver(f"{begin}; engine.transfer_sync_read('a:1', at, {source}, 999); has('e', 'a:1')", name="b:1")
    assert until(lambda: received_bytes(receiver.node)) == {"nixl": 999}


@pytest.mark.long
def test_the_child_of_a_fork_takes_the_socket(apart, start, key, capfd):
    sender, receiver = (start(node, env=NIXL) for node in apart)
    offer(sender, key)
    assert path_of_get(receiver, key) == "nixl"
    child = "sys.exit(get(k) != [] or not has(k, 1))"
    assert receiver(f"client.dev_local_delete([k]); fill(k, 0); os.waitpid(os.fork() or {child}, 0)[1]") == 0
    assert "does not survive a fork" in capfd.readouterr().err
    assert path_of_get(receiver, key) == "nixl"


@pytest.mark.long
def test_a_cpp_program_reads_from_python(start_own, start, key, tmp_path):
    sdk, program = ROOT / "build/cpp/sdk", tmp_path / "reader"
    linking = f"-L{sdk}/lib", f"-Wl,-rpath,{sdk}/lib", "-ldatasystem"
    run("c++", "-std=c++17", f"-I{sdk}/include", HERE / "reader.cpp", *linking, "-o", program)
    first, second = (start_own(apart=True) for _ in range(2))
    offer(start(first, env=NIXL), key, MB)
    env = {**NIXL, "YR_DEVICE": "host", "YR_NIXL_LIBRARY": str(next(NIXL_FOLDER.glob(".*/libnixl_capi.so")))}
    printed = second.run(*second.enter, program, *second.server_address.split(":"), key, MB, env=env)
    assert bytes.fromhex(printed) == pattern(1, MB)
    assert until(lambda: received_bytes(second)) == {"nixl": MB}
