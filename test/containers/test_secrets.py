"""A secret that work gets as a variable appears nowhere else, also if a released version has stored it."""

from __future__ import annotations

import base64
import gzip
import os
import platform
import secrets
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
import yr
from container_lab import BINARY, TOKEN, Node, output, sh
from yr import actors
from yr_sandbox import ConnectionConfig, Sandbox

STORED = Path(__file__).parents[2] / "testdata" / "stored"
PROJECT = """
[tool.yr]
name = "shop"
modules = ["shop"]
secrets = ["WORD"]
[tool.yr.services.till]
entry = "shop:handler"
public = true
"""
CODE = """
import os, yr

def handler(event, context):
    return len(os.environ["WORD"])

def site(environ, start_response):
    raise RuntimeError(os.environ["WORD"])

def connect(context):
    if os.path.exists(os.environ["OUTAGE"]):
        raise RuntimeError(os.environ["WORD"])

@yr.task(cron="0 3 * * *")
def report():
    return len(os.environ["WORD"])
"""
LISTS = "actors calls functions groups instances jobs nodes objects sandboxes services streams tasks workers"


def shows(content: bytes, secret: str) -> bool:
    """Look for pieces of a secret, since compression may break it up, and for their base64 at each alignment."""
    pieces = [secret[start : start + 12].encode() for start in (0, 1, 2, 14)]
    return any(piece in content or base64.b64encode(piece) in content for piece in pieces)


def backup(node: Node, path: Path) -> bytes:
    node.yr("backup", path)
    return path.read_bytes()


def access(node: Node) -> ConnectionConfig:
    return ConnectionConfig(server_address=f"{node.ip}:8888", token=TOKEN, use_tls=False)


def run_work_of_the_sdk(env: dict[str, str], image: str) -> None:
    def length() -> int:
        return len(os.environ["WORD"])

    class Kept:
        def measure(self) -> int:
            return length()

    class Teller(actors.Actor[dict]):
        def measure(self) -> int:
            return length()

    detached = {"lifecycle": "detached"}
    options = yr.InvokeOptions(name="kept", recover_retry_times=1, custom_extensions=detached, env_vars=env)
    kept = yr.instance(Kept).options(options).invoke()
    kept.snapshot(leave_running=True)
    actors.register(Teller, env=env)
    lengths = yr.get([yr.invoke(env=env)(length).invoke(), kept.measure.invoke()])
    lengths += [yr.task(env=env, name="length")(length).start().result(), Teller.named("ada").measure()]
    lengths.append(yr.tasks.find("report", project="shop").start().result())
    assert set(lengths) == {len(env["WORD"])}
    yr.sandbox.Sandbox(image=image, env=env, block_network=True).pause()


def test_no_kind_of_work_reveals_its_secret(home, busybox, tmp_path, request, monkeypatch):
    node = Node(home / "marked", "127.0.0.41", {"frontend.public_port": 8041})
    request.addfinalizer(node.stop)
    secret, control = secrets.token_hex(16), secrets.token_hex(16)
    project, public = tmp_path / "shop", f"http://{node.ip}:8041"
    project.mkdir()
    (project / "pyproject.toml").write_text(PROJECT)
    (project / "shop.py").write_text(CODE)
    (tmp_path / "env").write_text(f"WORD={secret}\nOUTAGE={tmp_path}/outage")
    given = "--env-file", tmp_path / "env"

    seen = {
        "secrets set": node.yr("secrets", "set", "--app", "shop", *given),
        "application": node.yr("deploy", project),
        "service": node.yr("deploy", f"{project}/shop.py:site", "--name", "site", "--public", *given),
        "job": node.job(busybox, 'test -n "$WORD"', *given),
    }
    assert httpx.post(f"{public}/invocations/default/shop/till/", json={}, timeout=None).json() == len(secret)
    box = Sandbox(busybox, runtime="runc", memory=128, env={"WORD": secret}, detached=True, connection=access(node))
    box.create_snapshot()
    assert sh(box, "echo -n $WORD") == secret
    monkeypatch.setenv("YR_AGENT_SOCKET", node.socket)
    yr.init()
    request.addfinalizer(yr.finalize)
    run_work_of_the_sdk({"WORD": secret}, busybox)
    yr.kv_write("control", control.encode(), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)

    viewer = "--token", node.yr("token", "create", "--tenant", "default", "--role", "viewer").strip()
    commands = [f"list {kind}" for kind in LISTS.split()]
    commands += ["job list", "apps list", "apps show shop", "apps history shop", "secrets list --app shop"]
    for command in *commands, "schedules list", "audit", "status":
        # Those who may deploy a single service or a job may also read its variables.
        role = viewer if command in ("list functions", "list jobs", "job list") else ()
        seen[command] = node.yr(*command.split(), "-o", "json", *role)
    places = {name: text.encode() for name, text in seen.items()}
    places["backup"] = backup(node, tmp_path / "backup")
    for folder in node.data / "records", node.data / "etcd", node.home / "latest" / "logs":
        # tar leaves out the holes of files that are allocated ahead, and tolerates files that change meanwhile.
        places[folder.name] = subprocess.run(["tar", "-cS", "."], cwd=folder, capture_output=True, check=False).stdout
    assert [name for name, content in places.items() if shows(content, secret)] == []
    assert all(shows(places[name], control) for name in ("backup", "records")), "the search finds what is plain"

    # From here on the code raises its secret, which belongs in the logs and not in a visitor's response.
    options = "--name", "down", "--initializer", "shop.connect", "--public"
    node.yr("deploy", f"{project}/shop.py:site", *options, *given)
    (tmp_path / "outage").touch()
    node.yr("publish", "down", "v1")  # this version has no instance yet
    for path, status in {"site": 500, "down:v1": 502}.items():
        response = httpx.get(f"{public}/apps/{path}/", timeout=None)
        assert response.status_code == status
        assert not shows(response.content + str(response.headers).encode(), secret)
    assert secret in node.yr("why", response.json()["trace_id"])


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored sandboxes have an image for x86-64")
@pytest.mark.parametrize("archive", sorted(STORED.glob("*/sandboxes.tar.gz")), ids=lambda path: path.parent.name)
def test_stored_sandboxes_are_encrypted_and_keep_their_variables(home, tmp_path, request, archive):
    prefix = home / f"disks-{archive.parent.name}"
    (prefix / "data").mkdir(0o700, parents=True)
    output("tar", "-xzf", archive, "-C", prefix / "data", "--strip-components=1")
    node = Node(prefix, "127.0.0.42", {"node_id": "shop"})
    request.addfinalizer(node.stop)
    stored_secret = "q7Zk2xVb9LmT4wRc8NhJ5yGd3PfS"
    assert shows(gzip.decompress((STORED / "9f2d69f5" / "sandboxes.gz").read_bytes()), stored_secret)
    assert not shows(backup(node, tmp_path / "backup"), stored_secret)
    client = {"YR_SERVER_ADDRESS": f"{node.ip}:8888", "YR_TLS": "0", "YR_TOKEN": TOKEN}
    output(sys.executable, STORED / "sandboxes.py", "read_disks", env={**os.environ, **client})
    if archive.with_name("depot.tar.gz").exists():  # since 0.4.0
        output(sys.executable, STORED / "sandboxes.py", "read_handles", env={**os.environ, **client})


@pytest.mark.long
@pytest.mark.edition("")
@pytest.mark.skipif(not os.environ.get("YR_TEST_RELEASED"), reason="YR_TEST_RELEASED names no released version")
def test_sandboxes_stay_encrypted_during_an_upgrade_node_by_node(home, busybox, tmp_path, request):
    nodes: dict[int, Node] = {}
    request.addfinalizer(lambda: [nodes[number].stop() for number in sorted(nodes, reverse=True)])

    def start(number: int, binary: str) -> Node:
        if number in nodes:
            nodes.pop(number).stop()
        nodes[number] = Node(home / f"rolling{number}", f"127.0.0.{43 + number}", {}, join=nodes.get(0), binary=binary)
        return nodes[number]

    secret = secrets.token_hex(16)
    options = {"runtime": "runc", "memory": 128, "env": {"WORD": secret}, "detached": True}
    start(0, os.environ["YR_TEST_RELEASED"])
    old = start(1, os.environ["YR_TEST_RELEASED"])
    before = Sandbox(busybox, node_id=old.ip, connection=access(old), **options)
    before.pause()
    master = start(0, BINARY)
    during = Sandbox(busybox, node_id=master.ip, connection=access(master), **options)
    snapshot = during.create_snapshot()
    assert not shows(backup(master, tmp_path / "mixed"), secret)
    clone = Sandbox.create(snapshot, runtime="runc", detached=True, connection=access(old))
    assert [sh(box, "echo -n $WORD") for box in (before, during, clone)] == [secret] * 3
    start(1, BINARY)
    assert not shows(backup(master, tmp_path / "upgraded"), secret)
    assert all(secret in sh(box, "echo $WORD") for box in (before, during, clone))
