"""Paused sandboxes and snapshots that released versions have stored."""

import gzip
import os
import platform
import sys
from pathlib import Path

import pytest
from container_lab import BINARY, Node, output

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
