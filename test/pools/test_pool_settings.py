"""Pools that need a master of their own."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import ROOT, tls_values, until
from pooled import master

pytestmark = pytest.mark.long


def test_a_node_joins_a_cluster_with_tls_and_has_its_pools_resources(tmp_path):
    tls = [f"values.{key}={json.dumps(value)}" for key, value in tls_values(tmp_path / "c").items()]
    options = [f"--set={setting}" for setting in (*tls, 'values.actors.ports=""', "values.frontend.port=0")]
    command = [f"{ROOT}/examples/pools/local.sh", f"{tmp_path}/m", *options]
    with master(tmp_path, *tls, provider="command", command=command, max=1, **{"resources.SSD": 2}) as cluster:
        assert yr.get(yr.invoke(lambda: 7).with_options(custom_resources={"SSD": 2}).invoke(), 90) == 7
        cluster.await_zero()


def test_sandboxes_ask_a_pool_with_a_runtime_for_nodes(tmp_path):
    spec = json.dumps({"image": "oci-archive:/absent.tar", "memory": 1000, "createTimeoutSeconds": 80}).encode()
    queue = ["sh", "-c", 'echo "$2" >>~/pending; cat ~/pending', "provider"]  # no machine ever boots
    label = {'labels."sandbox.runtime"': ["runc", "runsc"]}
    with ThreadPoolExecutor() as requests, master(tmp_path, provider="command", command=queue, max=5, **label) as m:
        for _ in range(2):
            requests.submit(m.http, "/api/sandbox/v1/sandboxes", spec)
        until(lambda: m.waiting() == {"sandbox": 2} and len(m.machines("starting")) == 2)


def test_instances_are_packed_so_that_the_pool_shrinks(tmp_path):
    class Counter:
        count = 0

        def add(self):
            self.count += 1
            return self.count, os.environ["NODE_ID"]

    rebalance = ["values.rebalance.enable=true", "values.rebalance.interval_seconds=1"]
    options = [f"--set={setting}" for setting in (*rebalance, 'values.actors.ports=""', "values.frontend.port=0")]
    command = [f"{ROOT}/examples/pools/local.sh", f"{tmp_path}/m", *options]
    with master(tmp_path, *rebalance, provider="command", command=command, max=2) as cluster:
        counters = [yr.instance(Counter).with_options(cpu=500, recover_retry_times=1).invoke() for _ in range(4)]
        one_of_each_node = {yr.get(counter.add.invoke(), 90)[1]: counter for counter in counters}
        first, second = one_of_each_node.values()
        for counter in counters:
            if counter is not first and counter is not second:
                counter.terminate()
        until(lambda: len(cluster.machines()) == 1)
        assert yr.get([first.add.invoke(), second.add.invoke()], 90) == [(2, cluster.machines()[0])] * 2
        first.terminate()
        second.terminate()
        cluster.await_zero()
