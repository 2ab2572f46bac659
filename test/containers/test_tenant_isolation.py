"""Two nodes with values.containers.isolate_tenants, and two tenants with developers' tokens."""

from __future__ import annotations

import contextlib
import json
import os
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Callable

import pytest
import yr
from container_lab import Node, until
from yr._core.process.current import require
from yr._core.protocol import wire
from yr._core.transport import connection, http
from yr_sandbox import ConnectionConfig, NetworkPolicy, Sandbox

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def nodes(home: Path, python: str, node: Node) -> Iterator[list[Node]]:
    settings = {"containers.isolate_tenants": True, "containers.default_image": python}
    settings["limits.enforce_reservations"] = True
    with contextlib.ExitStack() as stack:
        first = Node(home / "first", "127.0.0.2", settings)
        stack.callback(first.stop)
        second = Node(home / "second", "127.0.0.3", settings, join=first)
        stack.callback(second.stop)
        yield [first, second]


@pytest.fixture
def shop(nodes: list[Node], monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("YR_AGENT_SOCKET", nodes[0].socket)
    yr.init(yr.Config(auth_token=nodes[0].token("shop")))
    yield
    yr.finalize()


def worker(on: Node, **options: Any) -> Callable[..., Any]:
    """Start an instance, and return what runs a function in it."""

    @yr.instance
    class Runner:
        def run(self, function: Callable[..., Any], *args: Any) -> Any:
            return function(*args)

    test = yr.LabelOperator(yr.OperatorType.LABEL_IN, "NODE_ID", [on.ip])
    rule = yr.Affinity(yr.AffinityKind.RESOURCE, yr.AffinityType.REQUIRED, [test])
    instance = Runner.options(yr.InvokeOptions(schedule_affinities=[rule], **options)).invoke()
    return lambda *args: yr.get(instance.run.invoke(*args), 60)


def access(node: Node, tenant: str) -> Any:
    return ConnectionConfig(server_address=f"{node.ip}:8888", token=node.token(tenant), use_tls=False)


def container_socket(node: Node, worker_id: str) -> socket.socket:
    return connection.connect_socket(str(node.data / "containers" / worker_id / "run" / "yr.sock"))


@pytest.mark.usefixtures("shop")
def test_containers_survive_a_crash(nodes: list[Node], busybox: str) -> None:
    run, data = worker(nodes[0]), os.urandom(100_000)
    yr.kv_write("large", data)
    run(lambda: setattr(os, "kept", (yr.put(data), yr.kv_read("large"))))
    block = NetworkPolicy.block()
    options = {"memory": 256, "node_id": nodes[0].ip, "connection": access(nodes[0], "shop")}
    with Sandbox(busybox, runtime="runc", **options) as one, Sandbox(busybox, network=block, **options) as two:
        commands = [box.commands.run("cat", background=True, stdin=True) for box in (one, two)]
        nodes[0].crash()
        for command in commands:
            command.send_stdin("alive", eof=True)
            assert command.wait(60).stdout == "alive"
    assert run(lambda: yr.get(vars(os)["kept"][0])) == data
    with pytest.raises(Exception, match="limit of 500 MB"):
        run(lambda: len(b"x" * (600 << 20)))


@pytest.mark.usefixtures("shop")
def test_a_tenant_works_across_nodes(nodes: list[Node]) -> None:
    data, run = os.urandom(100_000), worker(nodes[1])
    assert run(lambda refs: (os.environ["IMAGE"], yr.get(refs)), [yr.put(data)]) == ("python", [data])

    def status(path: str) -> int:
        api = http.Connection(os.environ["YR_AGENT_SOCKET"], 60)
        api.request("GET", path)
        return api.getresponse().status

    paths = ["/api/instances", "/api/instances?tenant_id=bank", "/metrics"]
    assert [run(status, path) for path in paths] == [200, 403, 403]

    @yr.task
    def inner() -> str:
        return os.environ["IMAGE"]

    @yr.task
    def outer() -> str:
        return str(inner.start().result())

    assert outer.start().result(60) == "python"


@pytest.mark.usefixtures("shop")
def test_keys_of_another_tenant_are_not_found(nodes: list[Node]) -> None:
    yr.kv_write("secret", b"of shop")
    assert worker(nodes[0])(lambda: yr.kv_read("secret", 1)) == b"of shop"
    yr.finalize()
    yr.init(yr.Config(auth_token=nodes[0].token("bank")))
    with pytest.raises(Exception, match=r"Failed objects: \[ secret"):
        worker(nodes[0])(lambda: yr.kv_read("secret", 1))


@pytest.mark.usefixtures("shop")
def test_a_containers_socket_is_bound(nodes: list[Node]) -> None:
    run = worker(nodes[0])
    own, welcome = run(lambda: (require().session.hello["worker_id"], require().session.welcome))
    resumed = {"role": 2, "worker_id": own, "prefix": welcome["prefix"], "resume_token": welcome["resume_token"]}
    hellos: dict[str, dict[str, Any]] = {
        "bound to tenant shop": {"role": 3, "tenant": "bank"},
        "belongs to tenant bank": {"role": 1, "function": "sn:cn:yrk:bank:function:0-a-b:$latest"},
        "is for worker": {"role": 2, "worker_id": b"x" * 20},
        "not the one": {**resumed, "worker": {"assignment": welcome["assignment"].replace(b"shop", b"bank")}},
    }
    for message, hello in hellos.items():
        with pytest.raises(connection.ConnectError, match=message):
            connection.handshake(container_socket(nodes[0], own.decode()), hello, -1)


def test_a_sandbox_is_its_tenants_and_moves(nodes: list[Node], busybox: str) -> None:
    shop = access(nodes[0], "shop")
    with Sandbox(busybox, runtime="runc", memory=128, node_id=nodes[1].ip, connection=shop) as box:
        assert box.pty.create(["touch", "/moved"]).wait(60) == 0
        Sandbox.delete(box.id, connection=access(nodes[0], "bank"))
        listed = json.loads(nodes[0].yr("list", "instances", "-o", "json"))
        own = next(item["worker"] for item in listed if item.get("name") == box.id)
        with pytest.raises(connection.ConnectError, match="cannot open sessions"):
            connection.handshake(container_socket(nodes[1], own), {"role": 1}, -1)
        with container_socket(nodes[1], own) as sock:
            sock.sendall(wire.frame(wire.MAP, b""))
            assert b"no access to shared memory" in connection.read_frame(sock)[3]
        box.pause()
        until(lambda: not (nodes[1].data / "containers" / own).exists())
        nodes[0].yr("cordon", nodes[1].ip)
        assert box.resume().node_id == nodes[0].ip
        assert box.files.exists("/moved")
