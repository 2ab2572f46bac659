"""How clients find their node, and what they survive."""

from __future__ import annotations

import gc
import os
import socket
import subprocess
import sys
import threading

import pytest
import yr.datasystem
from node import until
from yr.datasystem import DsClient, KVClient, ObjectClient, WriteMode
from yr.datasystem.lib import libds_client_py as ds


@pytest.fixture(scope="module")
def cluster(own_cluster):
    return own_cluster


def test_importing_does_no_work():
    program = (
        "import sys, threading, yr\n"
        "of_yr = set(sys.modules)\n"  # tests/api/test_imports.py says what those may be
        "import yr.datasystem\n"
        "loaded = [m for m in sys.modules if m.startswith('yr') and m not in of_yr]\n"
        "assert loaded == ['yr.datasystem'], loaded\n"
    )
    subprocess.run([sys.executable, "-c", program], check=True, timeout=30)


@pytest.mark.parametrize("name", sorted(yr.datasystem.__all__))
def test_every_public_name_is_there_and_documented(name):
    assert getattr(yr.datasystem, name).__doc__


@pytest.mark.parametrize("name", ds.__all__)
def test_every_name_of_the_native_module_is_there(name):
    assert getattr(ds, name)


@pytest.mark.parametrize("module", [yr.datasystem, ds])
def test_a_name_that_does_not_exist_raises_attribute_error(module):
    with pytest.raises(AttributeError, match="no_such_name"):
        _ = module.no_such_name


def test_one_client_has_all_the_others(connect, name):
    first, second = connect(DsClient), connect(DsClient)
    key = name()
    first.kv().set(key, "x", WriteMode.NONE_L2_CACHE)
    assert second.kv().get([key]) == [b"x"]
    assert second.object().get([key], 5)[0].immutable_data() == b"x"
    first.kv().delete([key])
    with pytest.raises(RuntimeError, match="Key not found"):
        second.kv().get([key])
    assert second.hetero().exist([key]) == [False]


def test_the_address_may_come_from_the_environment(address, monkeypatch, name):
    monkeypatch.setenv("DATASYSTEM_HOST", address[0])
    monkeypatch.setenv("DATASYSTEM_PORT", str(address[1]))
    client = KVClient(host="", port=0, connect_timeout_ms=5000)
    client.init()
    client.set(name(), "x")


def test_without_any_address_it_is_the_node_of_this_machine(cluster, monkeypatch, name):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", cluster.master_info)
    client = KVClient()
    client.init()
    client.set(name(), "x")


def test_a_client_is_healthy_once_it_is_connected(address):
    client = KVClient(*address)
    assert not client.health_check().is_ok()
    with pytest.raises(RuntimeError, match=r"Not ready.*call init\(\) first"):
        client.set("k", "v")
    client.init()
    assert client.health_check().is_ok()


@pytest.mark.parametrize(("timeout", "restart"), [(300, 3600), (3_600_000, 0.3)])
def test_a_dead_port_fails_after_the_connect_timeout_or_the_time_of_a_restart(timeout, restart, monkeypatch):
    monkeypatch.setattr("yr.datasystem.lib.connection.RESTART_SECONDS", restart)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        client = ObjectClient("127.0.0.1", unused.getsockname()[1], timeout, "")
        with pytest.raises(RuntimeError, match=r"RPC unavailable.*nobody answers"):
            client.init()


def test_a_port_that_never_answers_fails_within_the_connect_timeout(monkeypatch):
    monkeypatch.setenv("DATASYSTEM_CONNECT_TIME_MS", "300")
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        client = KVClient(*silent.getsockname(), connect_timeout_ms=3_600_000)
        with pytest.raises(RuntimeError, match="RPC unavailable"):
            client.init()


def test_a_forked_child_has_a_session_of_its_own(client, objects, name):
    key, value = name(), bytes(range(256)) * 4096
    client.set(key, value)
    [view] = [b.immutable_data() for b in client.get_read_only_buffers([key])]
    objects.g_increase_ref([key])
    pid = os.fork()
    if pid == 0:
        try:
            client.set(key + "-child", "x")
            good = client.get([key]) == [value] and view == value and objects.query_global_ref_num(key) == 1
            os._exit(0 if good else 1)
        finally:
            os._exit(2)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 0
    assert client.get([key + "-child"]) == [b"x"]
    assert view == value
    assert objects.query_global_ref_num(key) == 1


def test_threads_may_share_a_client(client, name):
    def work():
        for k in range(200):
            key = name()
            client.set(key, str(k))
            assert client.get([key], True) == [str(k)]
        done.append(True)

    done: list = []
    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(done) == 8


def test_a_client_that_is_gone_leaves_no_thread_and_no_descriptor(connect, name):
    def descriptors():
        return len(os.listdir("/proc/self/fd"))

    def io_threads():
        gc.collect()  # what other tests raised refers to their clients
        return {t for t in threading.enumerate() if t.name == "yr-io"} - others

    others: set = set()
    others = io_threads()
    before = descriptors()
    for _ in range(5):
        client = connect(KVClient)
        client.set(name(), bytes(1 << 20))
        del client
    until(lambda: not io_threads())
    until(lambda: descriptors() <= before)


def test_a_program_may_end_without_a_word(address):
    program = (
        "from yr.datasystem import KVClient\n"
        f"client = KVClient(*{address!r}); client.init()\n"
        "client.set('last', bytes(1 << 20)); held = client.get_read_only_buffers(['last'])\n"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30)
    assert (done.returncode, done.stderr) == (0, "")


def test_keys_buffers_and_clients_outlive_the_daemon(cluster, client, objects, name):
    small, large, value = name(), name(), bytes(range(256)) * 8192
    client.mset([small, large], ["x", value])
    [held] = client.get_read_only_buffers([large])
    objects.g_increase_ref([small])
    cluster.crash()
    assert client.get([small, large], sub_timeout_ms=5000) == [b"x", value]
    client.set(small, "y")
    client.set(large, value[::-1])
    assert held.immutable_data() == value
    assert client.get([small, large]) == [b"y", value[::-1]]
    until(lambda: objects.query_global_ref_num(small) == 1)
    objects.g_decrease_ref([small])
    assert client.exist([small, large]) == [False, True]
