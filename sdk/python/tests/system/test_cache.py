"""Keys as a cache over memory and disk, on a real node."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import pytest
import yr
from node import Node, until
from yr.datasystem import KVClient

MIB = 1 << 20


def client_of(node):
    client = KVClient("127.0.0.1", int(re.search(r"ds-worker:(\d+)", Path(node.master_info).read_text())[1]))
    client.init()
    return client


def tiers_of(node):
    return json.loads(node.http("/yr/v1/overview"))["tiers"]


def warnings_of_stop(node):
    node.running = False
    command = [*node.command, "stop", "--log-dir-prefix", node.prefix]
    return subprocess.run(command, env=node.env, capture_output=True, text=True, check=True).stderr


def test_batches_larger_than_memory_are_served_in_parts_and_outlive_a_stop(tmp_path):
    settings = {"shared_memory_num": 32, "ds_worker.spill_persist": True}
    keys, values = [f"k{i}" for i in range(48)], [bytes([i]) * MIB for i in range(48)]
    absent = [f"absent{i}" for i in range(48)]
    with Node(tmp_path) as node:
        assert client_of(node.start(values=settings)).mset(keys, values) == []
        assert warnings_of_stop(node) == ""
        client = client_of(node.start(values=settings))
        assert client.get(absent + keys) == [None] * 48 + values
        assert re.search(
            r"Tiers:\n +memory: .*, 0 hits, 0 evictions\n +disk: .*, 48 hits, 0 evictions", node.yr("status")
        )
        assert tiers_of(node)["misses"] == 48
        with pytest.raises(RuntimeError, match="do not fit into shared memory together; read fewer"):
            client.get_buffers(keys)


@pytest.mark.long
def test_a_writer_that_outruns_the_disk_leaves_room_for_its_keys(tmp_path):
    with Node(tmp_path).start(values={"shared_memory_num": 128, "ds_worker.spill_persist": True}) as node:
        client, values = client_of(node), [bytes(32 << 10)] * 200
        for first in range(0, 20_000, 200):
            assert client.mset([f"{first + i:0600}" for i in range(200)], values) == []


def test_only_values_of_cache_type_disk_go_to_the_shared_disk_and_a_stop_says_what_it_discards(tmp_path):
    disk = f'-sds_worker.args.shared_disk_directory="{tmp_path}/ssd"', "-sds_worker.args.shared_disk_size_mb=16"
    with Node(tmp_path) as node:
        with node.start(*disk).driver():
            yr.kv_write("memory", b"m" * 2 * MIB)
            yr.kv_write("disk", b"d" * MIB, cache_type=yr.CacheType.DISK)
            until(lambda: "yr_agent_spilled_bytes_total 0" not in node.http("/metrics"))
            assert yr.kv_read(["memory", "disk"]) == [b"m" * 2 * MIB, b"d" * MIB]
        tiers = tiers_of(node)
        assert (tiers["memory"]["hits"], tiers["disk"]["hits"], tiers["disk"]["capacity"]) == (1, 1, 16 * MIB)
        assert sum(file.stat().st_size for file in (tmp_path / "ssd").rglob("spill-*")) // MIB == 1
        assert re.search("2 keys were discarded: .*spill_persist", warnings_of_stop(node))


@pytest.mark.parametrize("directory", ["relative", "/dev/null/ssd"])
def test_a_node_starts_with_an_unusable_shared_disk_as_in_0_3(tmp_path, directory):
    disk = f'-sds_worker.args.shared_disk_directory="{directory}"', "-sds_worker.args.shared_disk_size_mb=16"
    with Node(tmp_path).start(*disk) as node, node.driver():
        yr.kv_write("disk", b"d" * MIB, cache_type=yr.CacheType.DISK)
        assert yr.kv_read("disk") == b"d" * MIB
    assert any("shared_disk_directory is not used" in log.read_text() for log in tmp_path.rglob("*.log"))
