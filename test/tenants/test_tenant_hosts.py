"""Host names and the port of Ray Serve belong to a tenant."""

from __future__ import annotations

import socket
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from node import Node, until
from yr.ray import _serve_ports

SERVER = """
import os, wsgiref.simple_server as server
def app(request, respond):
    respond("200 OK", [])
    return [os.environ["YR_TENANT_ID"].encode()]
server.make_server("127.0.0.1", int(os.environ["PORT"]), app).serve_forever()
"""


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with Node(tmp_path) as node:
        node.cwd = tmp_path / "site"
        node.cwd.mkdir()
        (node.cwd / "web.py").write_text(SERVER)
        yield node.start(values={"frontend.public_port": 0})


def deploy(node: Node, tenant: str, host: str, as_admin: bool = False, fails: bool = False) -> str:
    token = "" if as_admin else node.yr("token", "create", "--tenant", tenant, "--role", "developer").strip()
    options = "--name", "demo/web", "--tenant", tenant, "--host", host, "--public"
    return node.yr("deploy", "--command", f"{sys.executable} web.py", *options, env={"YR_TOKEN": token}, fails=fails)


def visit(node: Node, host: str, path: str = "/") -> str | int:
    at = node.session()["public_url"].partition("://")[2]
    status, text = node.ask("GET" if path == "/" else "POST", path, headers={"Host": host}, at=at)
    return text if status == 200 else status


def test_a_wildcard_needs_an_administrator(node: Node) -> None:
    assert "needs an administrator" in deploy(node, "lab", "*", fails=True)
    deploy(node, "lab", "*", as_admin=True)
    deploy(node, "lab", "*")
    deploy(node, "shop", "shop.test")
    assert [visit(node, "shop.test"), visit(node, "any.test"), visit(node, "any.test", "/a/b/c/")] == [
        "shop",
        "lab",
        "lab",
    ]
    for path in "/invocations/shop/demo/web/", "/shop/demo/web/", "/apps/shop@demo/web/", "/invocations/shop/a/gone/":
        assert visit(node, "any.test", path) == 401, path

    node.yr("undeploy", "demo/web", "--tenant", "shop")
    assert "was another tenant's" in deploy(node, "lab", "shop.test", fails=True)
    until(lambda: visit(node, "shop.test") == 404)
    deploy(node, "shop", "shop.test")
    assert visit(node, "shop.test") == "shop"


@pytest.mark.edition("")
def test_without_an_edition_a_tenant_takes_a_wildcard(node: Node) -> None:
    deploy(node, "lab", "*")
    assert visit(node, "any.test") == "lab"


def test_only_one_tenants_proxies_share_a_port(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as reserved:
        port = reserved.getsockname()[1]
        monkeypatch.setenv("YR_TENANT_ID", "shop")
        _serve_ports.claim(port)
        _serve_ports.claim(port)
        monkeypatch.setenv("YR_TENANT_ID", "lab")
        with pytest.raises(OSError, match=f"port {port} .* another tenant"):
            _serve_ports.claim(port)
        while _serve_ports._claims:
            _serve_ports._claims.pop().close()
        _serve_ports.claim(port)
        _serve_ports._claims.pop().close()
