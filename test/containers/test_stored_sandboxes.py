"""Paused sandboxes and snapshots that released versions have stored."""

import gzip
import os
import platform
import sys
from pathlib import Path

import pytest
from container_lab import BINARY, TOKEN, Node, output
from yr_sandbox import ConnectionConfig, Sandbox

STORED = Path(__file__).parents[2] / "testdata" / "stored"


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored sandboxes have an image for x86-64")
@pytest.mark.parametrize("backup", sorted(STORED.glob("*/sandboxes.gz")), ids=lambda path: path.parent.name)
def test_they_start_with_their_files(home, tmp_path, request, backup):
    prefix, unpacked = home / backup.parent.name, tmp_path / "backup"
    unpacked.write_bytes(gzip.decompress(backup.read_bytes()))
    output(BINARY, "restore", unpacked, "--log-dir-prefix", prefix, "-s", f'values.data_dir="{prefix}/data"')
    node = Node(prefix, "127.0.0.9", {})
    request.addfinalizer(node.stop)
    client = {"YR_SERVER_ADDRESS": f"{node.ip}:8888", "YR_TLS": "0", "YR_TOKEN": node.token("default")}
    output(sys.executable, STORED / "sandboxes.py", "read", env={**os.environ, **client})
    if backup.with_name("depot.tar.gz").exists():  # since 0.4.0
        output(sys.executable, STORED / "sandboxes.py", "read_copies", env={**os.environ, **client})


@pytest.mark.long
@pytest.mark.edition("")
@pytest.mark.skipif(not os.environ.get("YR_TEST_RELEASED"), reason="YR_TEST_RELEASED names no released version")
def test_sandboxes_during_an_upgrade(home, busybox, request):
    new = Node(home / "upgraded", "127.0.0.14", {})
    request.addfinalizer(new.stop)
    old = Node(home / "released", "127.0.0.15", {}, join=new, binary=os.environ["YR_TEST_RELEASED"])
    request.addfinalizer(old.stop)
    access = ConnectionConfig(server_address=f"{new.ip}:8888", token=TOKEN, use_tls=False)
    options = {"name": "chat", "runtime": "runc", "memory": 128, "storage_limit_mb": 16, "connection": access}
    with Sandbox(busybox, node_id=old.ip, **options) as box:
        box.files.write("/notes", "from the old node")
        assert box.resume().node_id == old.ip
        box.pause()
        new.yr("cordon", old.ip)
        assert Sandbox(busybox, detached=True, **options).files.read("/notes") == "from the old node"
        assert box.resume().node_id == new.ip
