"""Service discovery: who is eligible, who is chosen, and how a client is given the choice."""

from __future__ import annotations

import base64
import http.client
import json
import shutil
import socket
import subprocess
import time

import pytest
from yr.datasystem import (
    CoordinatorServiceDiscovery,
    CoordinatorServiceDiscoveryOptions,
    DsClient,
    KVClient,
    ServiceAffinityPolicy,
    ServiceDiscovery,
    ServiceDiscoveryOptions,
)
from yr.datasystem.lib import libds_client_py as ds

SAME, REQUIRED, RANDOM = (
    ServiceAffinityPolicy.PREFERRED_SAME_NODE,
    ServiceAffinityPolicy.REQUIRED_SAME_NODE,
    ServiceAffinityPolicy.RANDOM,
)


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Registry:
    """An etcd, and what workers write into it."""

    def __init__(self, port):
        self.address = f"127.0.0.1:{port}"

    def ask(self, path, **fields):
        body = {name: base64.b64encode(value.encode()).decode() for name, value in fields.items()}
        connection = http.client.HTTPConnection(self.address, timeout=5)
        try:
            connection.request("POST", path, json.dumps(body))
            response = connection.getresponse()
            response.read()
            assert response.status == 200
        finally:
            connection.close()

    def worker(self, cluster, address, state="ready", host=""):
        value = json.dumps({"state": state, "host_id": host})
        self.ask("/v3/kv/put", key=f"/{cluster}/datasystem/cluster/{address}", value=value)


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not installed")
    client, peer = free_port(), free_port()
    url = f"http://127.0.0.1:{client}"
    command = ["etcd", "--data-dir", tmp_path_factory.mktemp("etcd"), "--listen-client-urls", url]
    command += ["--advertise-client-urls", url, "--listen-peer-urls", f"http://127.0.0.1:{peer}"]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    registry = Registry(client)
    deadline = time.monotonic() + 20
    while True:
        try:
            registry.ask("/v3/kv/range", key="/")
            break
        except (OSError, AssertionError):
            assert time.monotonic() < deadline, "etcd does not answer"
            time.sleep(0.05)
    yield registry
    process.terminate()
    process.wait()


@pytest.fixture
def discover(registry, name, monkeypatch):
    """Return ``discover(policy, workers)``: a discovery in a cluster of those workers, on host "here"."""
    cluster = name()

    def discover(policy, *workers, host="here"):
        monkeypatch.setenv("TEST_HOST", host)
        for worker in workers:
            registry.worker(cluster, *worker)
        options = ServiceDiscoveryOptions()
        options.etcd_address, options.cluster_name = registry.address, cluster
        options.host_id_env_name, options.affinity_policy = "TEST_HOST", policy
        discovery = ServiceDiscovery(options)
        assert not discovery.initialized
        discovery.init()
        assert discovery.initialized
        assert discovery.get_affinity_policy() is policy
        return discovery

    return discover


NEAR, FAR, LEAVING = (
    ("10.0.0.1:1", "ready", "here"),
    ("10.0.0.2:2", "ready", "there"),
    ("10.0.0.3:3", "exiting", "here"),
)


def chosen(discovery):
    return {discovery.select_worker()[1:] for _ in range(50)}


def test_a_ready_worker_of_this_machine_is_preferred(discover):
    discovery = discover(SAME, NEAR, FAR, LEAVING)
    assert chosen(discovery) == {("10.0.0.1", 1, True)}
    assert discovery.select_same_node_worker()[1:] == ("10.0.0.1", 1)
    assert discovery.get_all_workers()[1:] == (["10.0.0.1:1"], ["10.0.0.2:2"])
    assert discovery.has_host_affinity()


def test_without_one_any_ready_worker_will_do_unless_it_is_required(discover):
    assert chosen(discover(SAME, FAR, LEAVING)) == {("10.0.0.2", 2, False)}
    status, *_ = discover(REQUIRED).select_worker()
    assert status.to_string().startswith("code: [Try again]")


def test_random_means_any(discover):
    discovery = discover(RANDOM, NEAR, FAR)
    assert {port for _, port, _ in chosen(discovery)} == {1, 2}
    assert discovery.get_all_workers()[1] == []
    assert not discovery.has_host_affinity()


def test_a_machine_without_a_name_has_no_workers_of_its_own(discover):
    discovery = discover(REQUIRED, NEAR, host="")
    status, *_ = discovery.select_worker()
    assert status.to_string().startswith("code: [Invalid parameter]")
    assert not discovery.has_host_affinity()


def test_a_worker_of_this_machine_tells_its_name(discover):
    discovery = discover(REQUIRED, ("127.0.0.1:7", "ready", "here"), FAR, host="")
    assert chosen(discovery) == {("127.0.0.1", 7, True)}


def test_an_empty_cluster_says_so(discover):
    status, *_ = discover(SAME).select_worker()
    assert status.to_string() == "code: [Try again], msg: [No available worker is detected.]"


def test_an_etcd_that_does_not_answer_is_named():
    options = ServiceDiscoveryOptions()
    options.etcd_address = f"127.0.0.1:{free_port()}"
    with pytest.raises(RuntimeError, match=rf"RPC unavailable.*{options.etcd_address}"):
        ServiceDiscovery(options).init()


def test_a_client_talks_to_the_worker_that_was_chosen(discover, address, name):
    discovery = discover(SAME, ("{}:{}".format(*address), "ready", "here"))
    clients = [KVClient(service_discovery=discovery, enable_cross_node_connection=True)]
    clients.append(DsClient(service_discovery=discovery).kv())
    for client in clients:
        key = name()
        client.init()
        client.set(key, "x")
        assert client.get([key]) == [b"x"]


def test_any_node_knows_the_others(cluster, address, monkeypatch, name):
    options = CoordinatorServiceDiscoveryOptions()
    options.service_address = cluster.server_address
    with pytest.raises(RuntimeError, match="set YR_TOKEN"):
        CoordinatorServiceDiscovery(options).init()
    with open(cluster.data / "token") as file:
        monkeypatch.setenv("YR_TOKEN", file.read().strip())
    discovery = CoordinatorServiceDiscovery(options)
    discovery.init()
    assert discovery.select_worker()[1:] == (*address, True)


# ---- what the native client is told


@pytest.fixture
def told(monkeypatch):
    """The arguments with which native key-value clients are made."""
    made: list = []
    monkeypatch.setattr(ds, "KVClient", lambda *args: made.append(args))
    return made


class Found(ServiceDiscovery):
    """A discovery that has found its cluster."""

    def __init__(self):
        self._discovery, self._initialized = object(), True


def test_host_and_port_are_the_first_of_thirteen_arguments(told):
    KVClient(host="worker", port=1234)
    [arguments] = told
    assert (arguments[:2], len(arguments)) == (("worker", 1234), 13)


def test_the_native_discovery_is_the_last_argument(told):
    discovery = Found()
    KVClient(service_discovery=discovery, enable_cross_node_connection=True)
    assert told[0][13:] == (discovery.native_discovery,)


def test_host_and_port_go_together():
    for half in ({"host": "worker"}, {"port": 1234}):
        for client in (KVClient, DsClient):
            with pytest.raises(RuntimeError, match="host and port must be provided together"):
                client(**half)


def test_a_discovery_has_to_be_initialised_first():
    with pytest.raises(RuntimeError, match=r"call init\(\) before creating KVClient"):
        KVClient(service_discovery=ServiceDiscovery(ServiceDiscoveryOptions()))


def test_what_is_ignored_is_warned_about(told):
    with pytest.warns(UserWarning, match="host and port are ignored"):
        KVClient("worker", 1234, service_discovery=Found(), enable_cross_node_connection=True)
    with pytest.warns(RuntimeWarning, match="enable_cross_node_connection is False"):
        KVClient(service_discovery=Found())


@pytest.mark.parametrize("options", [ds.ServiceDiscoveryOptions, ds.CoordinatorServiceDiscoveryOptions])
def test_a_misspelt_option_is_refused(options):
    with pytest.raises(AttributeError):
        options().etcd_adress = "x"
