"""Limits of plain workers, and workers in images."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

import pytest
import yr
from container_lab import HOST, Node, until

pytestmark = pytest.mark.usefixtures("driver")
RUNTIMES = ["runc", pytest.param("runsc", marks=pytest.mark.long)]


def run(function: Callable[..., Any], *args: Any, **options: Any) -> Any:
    return yr.get(yr.invoke(function).options(yr.InvokeOptions(**options)).invoke(*args), 60)


def test_memory_limit_is_named_and_leaves_out_shared_memory() -> None:
    def put_much() -> int:
        return len([yr.put(b"x" * (16 << 20)) for _ in range(12)])

    assert run(put_much, memory=128, mem_limit=128) == 12
    with pytest.raises(Exception, match="out of memory at its limit of 128 MB"):
        run(lambda: len(b"x" * (256 << 20)), memory=128, mem_limit=128)


def test_cpu_weight_follows_the_reservation(node: Node) -> None:
    @yr.instance
    class Idle:
        def worker(self) -> str:
            return os.environ["YR_RUNTIME_ID"].removeprefix("runtime-")

    idle = Idle.options(yr.InvokeOptions(cpu=2000, cpu_limit=2000)).invoke()
    worker = yr.get(idle.worker.invoke())
    files = [g / name for g in node.cgroups() if g.name.endswith(worker) for name in ("cpu.shares", "cpu.weight")]
    assert [int(file.read_text()) for file in files if file.exists()] in ([4096], [400])


def test_a_function_that_computes_gets_its_weight() -> None:
    def await_weight() -> int:
        while True:
            groups = dict(line.split(":")[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
            v1 = [f"{name}{path}/cpu.shares" for name, path in groups.items() if "cpu" in name.split(",")]
            file = Path(f"/sys/fs/cgroup/{v1[0]}" if v1 else f"/sys/fs/cgroup{groups['']}/cpu.weight")
            if file.parent.name.startswith("yr-") and (weight := int(file.read_text())) not in (1024, 100):
                return weight

    assert run(await_weight, cpu=2000) in (4096, 400)


def test_cpu_limit() -> None:
    def spin() -> float:
        begun, used = time.monotonic(), time.process_time()
        while time.process_time() < used + 0.1:
            pass
        return time.monotonic() - begun

    assert run(spin, cpu=100, custom_extensions={"cpu_limit": "100"}) > 0.6


@pytest.mark.long
def test_child_in_its_own_session_ends_with_the_worker() -> None:
    pid = run(lambda: subprocess.Popen(["sleep", "600"], start_new_session=True).pid)
    until(lambda: not os.path.exists(f"/proc/{pid}"))


@pytest.mark.parametrize("runtime", RUNTIMES)
def test_worker_in_an_image(node: Node, python: str, runtime: str) -> None:
    hidden = [str(node.data), node.socket, f"/proc/{os.getpid()}/cmdline"]

    def look(view: memoryview) -> Any:
        nested = yr.get(yr.invoke(lambda: os.environ["IMAGE"] + os.environ["YR_CONTAINER_RUNTIME"]).invoke())
        maps = Path("/proc/self/maps").read_text()  # gVisor does not name the files of the node
        visible = [path for path in hidden if os.path.exists(path)]
        return nested, visible, "YR_TEST_OFFLINE" in os.environ, "memfd:seg-" in maps or runtime == "runsc", bytes(view)

    data = os.urandom(1 << 20)
    container = {"runtime": runtime, "block_network": True}
    found = run(look, yr.put(memoryview(data)), image=python, runtime_env={"container": container})
    assert found == ("python" + runtime, [], False, True, data)


@pytest.mark.long
def test_contained_worker_is_no_local_user(python: str) -> None:
    def fetch() -> str:
        return subprocess.getoutput(f"wget -O- http://{HOST}:8888/api/jobs/")

    assert "401" in run(fetch, image=python)


@pytest.mark.long
def test_rootfs_with_a_mount(python: str, home: Path) -> None:
    (home / "public" / "note").write_text("hello")
    mount = {"source": str(home / "public"), "target": "/in", "readonly": True}
    rootfs = json.dumps({"type": "image", "imageurl": python, "workdir": "/in", "mounts": [mount]})
    text = run(lambda: subprocess.getoutput("cat note; touch new"), custom_extensions={"rootfs": rootfs})
    assert text == "hellotouch: new: Read-only file system"


@pytest.mark.long
def test_the_sdks_sandbox_needs_no_python(node: Node, busybox: str, home: Path, tmp_path: Path) -> None:
    (home / "public" / "note").write_text("hello")
    box = yr.sandbox.Sandbox(image=busybox, host_dir=str(home / "public"), env={"WHO": "me"})
    (tmp_path / "run.sh").write_text("echo $IMAGE $WHO; cat /mnt/host/note; exit 3")
    (tmp_path / "run.sh").chmod(0o755)
    box.cp(str(tmp_path), "in")
    assert box.exec("./run.sh", "in") == {"returncode": 3, "stdout": "busybox me\nhello", "stderr": ""}
    assert "timed out" in box.exec("sleep 600", timeout=0.01)["stderr"]
    assert [item["name"] for item in box.search_files(".", "*.sh")["items"]] == ["run.sh"]
    data = os.urandom(8 << 20)
    box.write_file("large", data[:10])
    box.write_file("large", data[10:], "ab")
    with pytest.raises(Exception, match="no such file"):
        box.read_file("absent")
    assert node.yr("list", "sandboxes").count(busybox) == 1
    clone = yr.sandbox.restore(box.checkpoint())
    clone.cp(".", str(tmp_path / "out"), yr.sandbox.CpDirection.DOWNLOAD)
    assert (tmp_path / "out" / "large").read_bytes() == data
    yr.get(clone.cleanup())
    assert clone.list_files() == {"items": []}
    clone.terminate()
    until(lambda: busybox not in node.yr("list", "sandboxes"))


@pytest.mark.long
def test_uploaded_code(python: str, tmp_path: Path) -> None:
    (tmp_path / "extra.py").write_text("NAME = 'extra'")
    (tmp_path / "work").mkdir()
    (tmp_path / "work" / "note").write_text(" note")
    env = {"image": python, "py_modules": [str(tmp_path / "extra.py")], "working_dir": str(tmp_path / "work")}
    assert run(lambda: __import__("extra").NAME + Path("note").read_text(), runtime_env=env) == "extra note"


def test_refusals(node: Node, busybox: str, home: Path) -> None:
    (home / "public" / "link").symlink_to(node.data)
    refused: list[tuple[dict[str, Any], str]] = [
        ({"image": busybox + "-missing"}, "no such image"),
        ({}, "python3.*not found"),
        ({"pip": ["polars"]}, "(?s)pip install polars failed.*python3.*not found"),
        ({"container": {"runtime": "kata"}}, "kata"),
        ({"container": {"disk_mb": 1 << 20}}, "disk_mb"),
        ({"container": {"mounts": [{"source": str(home / "public" / "link"), "target": "/in"}]}}, "host_dirs"),
        ({"working_dir": f"file://{node.data}/code.zip"}, "host_dirs"),
        ({"image": f"oci-archive:{node.data}/token"}, "host_dirs"),
    ]
    for env, message in refused:
        with pytest.raises(Exception, match=message):
            run(lambda: 1, runtime_env={"image": busybox, **env}, schedule_timeout_ms=3000)


@pytest.mark.long
def test_work_with_an_image_finds_a_node_with_a_runtime(
    home: Path, python: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def where() -> str:
        return os.environ["NODE_ID"]

    yr.finalize()
    with pytest.raises(AssertionError, match="workers get no cgroups"):
        Node(home / "unable", "127.0.0.4", {"limits.cgroups": False, "containers.isolate_tenants": True})
    with contextlib.ExitStack() as stack:
        plain = Node(home / "plain", "127.0.0.4", {"limits.cgroups": False})
        stack.callback(plain.stop)
        monkeypatch.setenv("YR_AGENT_SOCKET", plain.socket)
        yr.init()
        with pytest.raises(Exception, match=r"sandbox\.runtime"):
            run(where, image=python, schedule_timeout_ms=1000)
        with pytest.raises(AssertionError, match="give all nodes the same value"):
            Node(home / "isolating", "127.0.0.5", {"containers.isolate_tenants": True}, join=plain)
        able = Node(home / "able", "127.0.0.5", {}, join=plain)
        stack.callback(able.stop)
        stack.callback(yr.finalize)
        assert run(where, image=python) == yr.task(image=python)(where).start().result(60) == able.ip
