"""Which holders a reader uses: the one that it remembers, several at once, and those of the last release."""

import os
import shutil
from pathlib import Path

import pytest
from device_lab import MB, NIXL, TRANSPORT, listed, offer, path_of_get, received_bytes
from node import run, until


def remember(sender, receiver, key):
    """Makes the sender the receiver's usual holder. The receiver keeps no copy."""
    offer(sender, key, MB)
    for _ in range(3):
        assert receiver("make(k, [1 << 20]); get(k), has(k, 1), client.dev_local_delete([k])", k=key) == ([], True, [])


@pytest.mark.parametrize("node", [0, 1])
def test_a_usual_holder_delivers_nothing_that_is_deleted_or_replaced(nodes, start, key, node):
    sender, other, receiver = start(nodes[0]), start(nodes[0]), start(nodes[node], env={"YR_DEVICE_WAIT_MS": "100"})
    remember(sender, receiver, key)
    offer(sender, key, MB, 2)
    assert receiver("get(k), has(k, 2)") == ([], True)
    offer(sender, key, 5)
    with pytest.raises(RuntimeError, match=r"Invalid parameter.*blob 0 has 5"):
        receiver("get(k)")
    assert receiver("has(k, 2)")

    remember(sender, receiver, key)
    other("client.dev_delete([k])", k=key)
    with pytest.raises(RuntimeError, match="Key not found"):
        receiver("fill(k, 9); get(k)")
    assert receiver("has(k, 9)")

    remember(sender, receiver, key)
    other("client.dev_delete([k])")
    offer(other, key, MB, 3)
    sender.pause()
    assert receiver("get(k), has(k, 3)") == ([], True)


def test_a_usual_holder_that_has_missed_a_deletion_is_not_believed(start_own, start, key):
    first, second = start_own(), start_own()
    sender, other, receiver = start(second), start(first), start(first)
    remember(sender, receiver, key)
    second.power_off()  # the sender and its connection to the receiver live on
    assert other("client.dev_delete([k])", k=key) == []
    receiver("fill(k, 9); got = threads.submit(get, k); None")
    far = TRANSPORT or "socket"
    until(lambda: received_bytes(first) == {far: 4 * MB})  # it has read the deleted object
    offer(other, key, MB, 2)
    assert receiver("got.result(), has(k, 2)") == ([], True)


def test_a_copy_that_was_read_ahead_serves_others(nodes, start, key):
    sender, receiver = start(nodes[0]), start(nodes[1])
    remember(sender, receiver, key)
    offer(sender, key + "b", MB, 2)
    assert path_of_get(receiver, key + "b", MB, 2) == (TRANSPORT or "socket")
    sender("client.dev_local_delete([k])")
    assert path_of_get(sender, key + "b", MB, 2) == (TRANSPORT or "socket")


@pytest.mark.parametrize("paused", [0, 1])
def test_a_call_reads_from_all_holders_at_once(nodes, start, key, paused):
    keys = [f"{key}-{i}" for i in range(4)]
    *holders, receiver = (start(node, req_timeout_ms=600_000) for node in nodes)
    holders[0]("[make(k, [3 << 20], k) for k in keys]; call('dev_mset', keys)", keys=keys)
    holders[1]("[make(k, [3 << 20]) for k in keys]; get(*keys)", keys=keys)
    until(lambda: listed(nodes[0], keys[-1], "copied"))
    holders[paused].pause()
    receiver("[make(k, [3 << 20]) for k in keys]; got = threads.submit(get, *keys); None", keys=keys)
    until(lambda: receiver("sum(has(k, k) for k in keys)") == 2)
    holders[paused].resume()
    assert receiver("got.result(), all(has(k, k) for k in keys)") == ([], True)


@pytest.mark.parametrize("name", ["YR_DEVICE_TRANSPORT", "YR_DEVICE_BUFFER_MB"])
def test_a_wrong_setting_is_an_error(nodes, start, key, name):
    with pytest.raises(RuntimeError, match=f'Invalid parameter.*{name} is "4097"'):
        offer(start(nodes[0], env={name: "4097"}), key, 1)


@pytest.fixture(scope="module")
def released_sdk(tmp_path_factory):
    """The Python SDK of the last release, with its own library."""
    source, root = Path(os.environ["YR_TEST_RELEASED"]).parents[1], tmp_path_factory.mktemp("released")
    shutil.copytree(source, root, ignore=shutil.ignore_patterns("build", ".venv"), dirs_exist_ok=True)
    quickly = "env", "YR_CPP_BUILD_TYPE=None", "CXXFLAGS=-w"  # without optimization, GCC 12 has false warnings
    run(*quickly, root / "scripts/cpp.sh", "build", "yr-devices-shared", timeout=None)
    return str(root / "sdk/python")


@pytest.mark.long
@pytest.mark.edition("")
@pytest.mark.skipif(not os.environ.get("YR_TEST_RELEASED"), reason="YR_TEST_RELEASED names no released version")
@pytest.mark.parametrize("old_node", [0, 1], ids=["old table", "new table"])
def test_old_and_new_clients_and_daemons_exchange_objects(start_own, start, key, released_sdk, old_node):
    both = [start_own(apart=True, binary=os.environ["YR_TEST_RELEASED"] if i == old_node else None) for i in range(2)]
    processes = [start(node, env=env) for node in both for env in ({"PYTHONPATH": released_sdk}, NIXL)]
    for sender in processes:
        for receiver in processes:
            if receiver is not sender:
                remember(sender, receiver, key)
                assert receiver("client.dev_delete([k])") == []
    assert released_sdk.removesuffix("sdk/python") + "build" in processes[0]("open('/proc/self/maps').read()")
