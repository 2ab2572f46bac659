"""The unmodified client openyuanrong-sandbox, with a busybox image."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from container_lab import BINARY, HOST, Node, output, until
from yr_sandbox import NetworkPolicy, Sandbox

pytestmark = pytest.mark.usefixtures("client")
SMALL = {"memory": 256, "network": NetworkPolicy.block()}


@pytest.fixture(params=["runc", pytest.param("runsc", marks=pytest.mark.long)])
def runtime(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def box(client: None, busybox: str, runtime: str) -> Iterator[Any]:
    with Sandbox(busybox, runtime=runtime, env={"A": "1"}, port_forwardings=[80], **SMALL) as sandbox:
        yield sandbox


def sh(sandbox: Any, command: str) -> str:
    result = sandbox.commands.run(command, timeout=30)
    return str(result.stdout + result.stderr + (result.error_message or ""))


def test_commands(box: Any, busybox: str) -> None:
    result = box.commands.run("echo $A$B $PWD; echo no >&2; exit 3", envs={"B": "2"}, cwd="/tmp")
    assert (result.stdout, result.stderr, result.exit_code) == ("12 /tmp\n", "no\n", 3)
    cat = box.commands.run("cat", background=True, stdin=True, command_id="cat")
    with pytest.raises(Exception, match="another command"):
        box.commands.run("ls", background=True, command_id="cat")
    cat.send_stdin("hello", eof=True)
    again = Sandbox.from_id(box.id)
    assert again.commands.get("cat").wait(60).stdout == "hello"
    assert box.commands.run("sleep 600", background=True, timeout=0.5).wait(60).status.name == "TIMED_OUT"
    assert box.commands.run("sleep 600", background=True).kill()
    assert [c.status.name for c in box.commands.list()] == ["FAILED", "SUCCEEDED", "TIMED_OUT", "KILLED"]
    assert box.get_info().image == busybox
    request = {"action": "process.exec", "args": {"cmd": "echo >> /count; wc -l < /count"}, "requestId": "again"}
    for _ in range(2):
        url = f"http://{HOST}:8888/direct/{box.id}/invoke"
        assert httpx.post(url, json=request, headers=box.get_port_auth_headers()).json()["stdout"] == "1\n"


def test_files(box: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    data = os.urandom(3 << 20)
    assert box.files.write("/a/b/data", data).size == len(data)
    box.files.rename("/a/b/data", "/a/b/moved")
    assert [(e.path, e.type) for e in box.files.list("/a", depth=2)] == [("/a/b", "dir"), ("/a/b/moved", "file")]
    box.files.copy_to_local("/a", str(tmp_path))
    box.files.copy_from_local(str(tmp_path), "/copy")
    monkeypatch.setenv("YR_RESUME_MIN_SIZE", "1")
    monkeypatch.setenv("YR_RESUME_CHUNK_SIZE", "2000000")
    again = Sandbox.from_id(box.id)
    again.files.copy_from_local(str(tmp_path / "b" / "moved"), "/resumed")
    assert box.files.read("/copy/b/moved", "bytes") == box.files.read("/resumed", "bytes") == data
    box.files.remove("/a")
    assert box.files.make_dir("/a")
    with pytest.raises(Exception, match="no such file"):
        box.files.read("/a/b")


def test_shell_and_terminal(box: Any) -> None:
    async def converse() -> list[Any]:
        shell = await box.shells.create(cwd="/tmp")
        return [await shell.run(line) for line in ("X='a b'", "if", "echo $X $PWD; false", "exit 4")]

    assert [(r.stdout, r.exit_code) for r in asyncio.run(converse())] == [("", 0), ("", 2), ("a b /tmp", 1), ("", 4)]
    screen = bytearray()
    terminal = box.pty.create(on_data=screen.extend)
    terminal.resize(rows=30, cols=99)
    terminal.send_stdin(b"stty size; exit 5\n")
    assert terminal.wait(60) == 5
    assert b"30 99" in screen


@pytest.mark.long
def test_a_timeout_ends_all_processes_and_returns_the_output(box: Any) -> None:
    async def converse() -> list[Any]:
        shell = await box.shells.create()
        lines = "setsid sleep 500 &", "exec 2>&1", "echo merged >&2"
        return [await shell.run(line) for line in lines] + [await shell.run(hanging, timeout=3)]

    hanging = "echo Overwrite?; (setsid sleep 601 &); sleep 601"
    command = box.commands.run(hanging, background=True, timeout=3)
    results = asyncio.run(converse())
    assert [(r.stdout, r.exit_code) for r in results] == [("", 0), ("", 0), ("merged", 0), ("Overwrite?", -1)]
    assert command.wait(60).stdout == "Overwrite?\n"
    assert sh(box, "ps -o args | grep -o 'sleep [56]0.'") == "sleep 500\n"


@pytest.mark.long
def test_kept_output_is_bounded() -> None:
    with Sandbox(runtime="runc", memory=128) as box:
        box.commands.run("sleep 600", background=True, command_id="witness")
        box.files.write("/log", "übersetzt\n" * 350_000)
        for _ in range(30):
            assert sh(box, "cat /log") == "übersetzt\n" * 350_000
        assert sh(box, "head -c 9000000 /dev/zero") == "\0" * (4 << 20)
        assert box.commands.kill("witness")


def test_directories_of_the_image(box: Any) -> None:
    assert "directory /absent does not exist" in box.commands.run("true", cwd="/absent", timeout=30).stderr
    box.files.rename("/bin", "/moved")
    assert (box.files.exists("/bin"), box.files.exists("/moved/sh")) == (False, True)


def test_outbound_network(runtime: str) -> None:
    try:
        box = Sandbox(runtime=runtime, memory=256)
    except RuntimeError as error:
        if "on this kernel; pass runtime='runc'" in str(error):
            pytest.skip("this runsc cannot set up a network on this kernel")
        raise
    with box:
        assert "200 OK" in sh(box, f"wget -S -O- http://{HOST}:8888/health")
        assert "401" in sh(box, f"wget -O- http://{HOST}:8888/api/jobs/")
        assert "OK" not in sh(box, "timeout 5 wget -S -O- http://198.19.254.2:8888/health")  # the namespace's loopback


def test_blocked_network_has_published_ports(box: Any) -> None:
    assert "can't connect" in sh(box, f"wget -O- http://{HOST}:8888/health")
    sh(box, "echo hello > /tmp/page; httpd -h /tmp")
    url, headers = box.get_port_url(80), box.get_port_auth_headers()
    assert httpx.get(url + "/page", headers=headers).text == "hello\n"
    assert httpx.get(url + "/page").status_code == 401
    assert "not published" in httpx.get(url + "80/page", headers=headers).text


def test_snapshot_pause_and_resume(box: Any, runtime: str) -> None:
    sh(box, "head -c 5000000 /dev/urandom > /tmp/big; rm /bin/vi; ln -s big /tmp/link; chown 5 /tmp/big")
    probe = "md5sum /tmp/link; ls /bin/vi; stat -c %u /tmp/big; echo $A"
    before, snapshot = sh(box, probe), box.create_snapshot(name=box.id)
    assert Sandbox.list_snapshots(name=box.id) == ([snapshot], "")
    first, second = sorted([snapshot, further := box.create_snapshot(name=box.id)], key=lambda s: s.snapshot_id)
    assert Sandbox.list_snapshots(name=box.id, page_size=1) == ([first], second.snapshot_id)
    assert Sandbox.list_snapshots(name=box.id, page_size=1, page_token=second.snapshot_id) == ([second], "")
    Sandbox.delete_snapshot(further.snapshot_id)
    with Sandbox.create(snapshot, runtime=runtime) as clone:
        assert sh(clone, probe) == before
    Sandbox.delete_snapshot(snapshot.snapshot_id)
    with pytest.raises(Exception, match="no snapshot"):
        Sandbox.create(snapshot)
    assert box.pause().size < 5_100_000  # the image is not part of it
    assert not box.is_running()
    box.resume()
    assert sh(box, probe) == before


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("dd if=/dev/zero of=/dev/null bs=400M count=1", "limit of 256 MB"),
        ("dd if=/dev/zero of=/full bs=1M count=32", "No space left"),
        ("for i in $(seq 250); do sleep 600 & done", "can't fork|limit of 200 processes|limit of 256 MB"),
    ],
)
def test_exhaustion_harms_no_other_sandbox(box: Any, runtime: str, command: str, message: str) -> None:
    with Sandbox(runtime=runtime, storage_limit_mb=16, **SMALL) as greedy:
        with pytest.raises(Exception, match=message):  # under gVisor, the whole sandbox may end
            raise RuntimeError(sh(greedy, command))
        assert runtime == "runsc" or greedy.files.exists("/tmp")
        assert sh(box, "echo fine > /file; cat /file") == "fine\n"


def test_entrypoint_and_idle_timeout(busybox: str) -> None:
    with Sandbox(busybox, runtime="runc", memory=128, inherit_entrypoint=True, idle_timeout=2) as sandbox:
        assert sandbox.wait_entrypoint() == 7
        until(lambda: not sandbox.is_running())


def test_refusals() -> None:
    refused: dict[str, dict[str, Any]] = {
        "dnsBlacklist": {"network": NetworkPolicy.deny_dns("a.test")},
        "xpu": {"xpu": "gpu:a:1"},
        "failover": {"failover": True},
        "tunnel": {"upstream": "127.0.0.1:1"},
    }
    for name, options in refused.items():
        with pytest.raises(Exception, match=name):
            Sandbox(**options)


def test_yrcli(node: Node, busybox: str, tmp_path: Path) -> None:
    (tmp_path / "yrcli").symlink_to(BINARY)
    yrcli = tmp_path / "yrcli", "--server-address", f"{HOST}:8888"
    output(*yrcli, "sandbox", "create", "--name", "box", "--image", busybox)
    assert output(*yrcli, "exec", "-i", "box", "cat; echo $IMAGE", stdin="in ") == "in busybox\n"
    assert "sb-box-" in output(*yrcli, "sandbox", "list")
    output(*yrcli, "sandbox", "delete", "box")
    assert "runc ran a container" in output("sh", "-c", f"{BINARY} --log-dir-prefix {node.home} doctor; true")


@pytest.mark.long
def test_example(python: str) -> None:
    lines = output(sys.executable, Path(__file__).parents[2] / "examples/sandboxes/untrusted.py", python).splitlines()
    assert lines[0] == "4950"
    assert "timed out" in lines[1]
    assert "limit of 256 MB" in lines[2]
