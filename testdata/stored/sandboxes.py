"""Stores a paused sandbox and a snapshot with a released version, and starts both with today's.

python sandboxes.py write|read|write_disks|read_disks|write_copies|read_copies|read_handles

Run it in a private network namespace, with the variables of openyuanrong-sandbox.

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import io
import os
import sys
import tarfile
from typing import Any

import httpx
from container_lab import Registry, files_layer
from yr_sandbox import Sandbox

TEN_YEARS = 10 * 365 * 86400
PAUSED = "sb-desk-3005111cefd86f1d"
SECRET = "q7Zk2xVb9LmT4wRc8NhJ5yGd3PfS"
PORT = 5000  # a snapshot names its image by address and digest, so both are the same on every machine


def layer() -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for name in "kept", "removed":
            tar.addfile(tarfile.TarInfo(name))
    return content.getvalue()


def write(image: str) -> None:
    box = Sandbox(image, runtime="runc", name="desk", cpu=300, memory=128, detached=True)
    box.files.remove("/removed")
    box.files.write("/notes", "before the snapshot")
    box.create_snapshot(name="prepared")
    box.files.write("/notes", "before the pause")
    box.pause(ttl_seconds=TEN_YEARS)
    assert box.id == PAUSED, box.id


def read(_: str) -> None:
    url = f"http://{os.environ['YR_SERVER_ADDRESS']}/api/sandbox/v1/sandboxes/{PAUSED}/resume"
    httpx.post(url, headers={"Authorization": f"Bearer {os.environ['YR_TOKEN']}"}, timeout=60).raise_for_status()
    (snapshot,), _ = Sandbox.list_snapshots(name="prepared")
    with Sandbox.create(snapshot, runtime="runc") as clone:
        for box, notes in (Sandbox.from_id(PAUSED), "before the pause"), (clone, "before the snapshot"):
            assert box.files.read("/notes") == notes
            assert [box.files.exists(path) for path in ("/kept", "/removed")] == [True, False]


def named(image: str, name: str) -> Sandbox:
    options = {"cpu": 300, "memory": 128, "storage_limit_mb": 16, "idle_timeout": 0, "env": {"WORD": SECRET}}
    return Sandbox(image, runtime="runc", name=name, detached=True, **options)


def write_disks(image: str) -> None:
    """Store what 0.3.0 has added. The files of the sandbox that keeps running are only in the data directory."""
    running = named(image, "running")
    running.files.write("/notes", "running")
    box = named(image, "paused")
    box.files.write("/notes", "snapshot")
    box.create_snapshot(name="with-variables")
    box.files.write("/notes", "paused")
    box.pause(ttl_seconds=TEN_YEARS)


def read_disks(image: str) -> None:
    (snapshot,), _ = Sandbox.list_snapshots(name="with-variables")
    boxes = {name: named(image, name) for name in ("running", "paused")}
    boxes["snapshot"] = Sandbox.create(snapshot, runtime="runc")
    for notes, box in boxes.items():
        assert box.files.read("/notes") == notes
        assert f"WORD={SECRET}" in box.files.read("/proc/self/environ")


def request(method: str, path: str, body: Any = None) -> httpx.Response:
    url = f"http://{os.environ['YR_SERVER_ADDRESS']}/api/sandbox/v1/sandboxes{path}"
    return httpx.request(method, url, json=body, headers={"X-Auth": os.environ["YR_TOKEN"]}, timeout=60)


def write_copies(image: str) -> None:
    """Store what 0.4.0 has added: a copy that follows another, an image that no registry keeps, and a handle."""
    box = named(Registry(PORT + 1).push("withdrawn", layer(), files_layer({"motto": "of the image"})), "copied")
    for name in "first", "second":
        box.files.write(f"/{name}", f"the {name} copy")
        box.pause(ttl_seconds=TEN_YEARS)
        box.resume()
    box.files.write("/third", "only on the disk")
    spec = {"image": image, "rootfs": {"runtime": "runc"}, "cpu": 300, "memory": 128, "storage_limit_mb": 16}
    request("POST", "", {**spec, "name": "held", "handle": "first", "workingDir": "/desk"}).raise_for_status()


def read_copies(_: str) -> None:
    """Read a backup, which lacks the disk of the running sandbox and has its last copy."""
    box = named(f"127.0.0.1:{PORT + 1}/test:withdrawn", "copied")
    texts = [box.files.read(path) for path in ("/motto", "/first", "/second")]
    assert texts == ["of the image", "the first copy", "the second copy"], texts
    assert not box.files.exists("/third")


def read_handles(_: str) -> None:
    path = "/" + request("GET", "/held").json()["name"]
    holding = request("PUT", f"{path}/handles/second").json()
    assert holding == {"held": True, "workingDir": "/desk"}, holding
    for handle, status in ("second", 200), ("first", 404):
        request("DELETE", f"{path}/handles/{handle}").raise_for_status()
        assert request("GET", path).status_code == status, handle


globals()[sys.argv[1]](Registry(PORT).push("stored", layer()))
