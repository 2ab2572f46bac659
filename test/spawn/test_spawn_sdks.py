"""Programs for Spawn's own SDKs run unchanged."""

import re
import socket
from pathlib import Path

import pytest
from node import BRIEF_JVM, TIMEOUT, Node, run, until

PROGRAMS = Path(__file__).parent / "testdata"
WORD = '{"@type": "google.protobuf.StringValue", "value": "json"}'


@pytest.mark.parametrize("proxy_port", [[], ["9003"]], ids=["its default port", "the port of its guide"])
def test_python(node, installed, background, proxy_port):
    program = [installed("python/bin/python"), PROGRAMS / "spawn_app.py"]
    host = background(*program, "host", *proxy_port)
    until(lambda: node.yr("actors", "types").count(":8091") == 3)
    run(*program, "call")

    host.kill()
    background(*node.command, "actors", "run", "--log-dir-prefix", node.prefix, "--", *program, "host", env=node.env)
    assert '"value":"one json"' in node.yr("actors", "call", "mike", "add", WORD)


def test_node(node, installed):
    modules = installed("node_modules/@eigr/spawn-sdk").parents[1]
    node.run("node", PROGRAMS / "app.js", env={"NODE_PATH": str(modules)}, timeout=TIMEOUT)


def test_spring_boot(node, installed, tmp_path):
    classes = f"{tmp_path}:{installed('jars')}/*"
    # The SDK's Spring 5 cannot read the class files of Java 25.
    run("javac", "--release", "17", "-proc:none", "-cp", classes, "-d", tmp_path, PROGRAMS / "Shop.java")
    output = node.run("java", *BRIEF_JVM, "-cp", classes, "shop.Shop", timeout=TIMEOUT)
    assert re.findall("result of (.*)", output) == ["clerk: one", "clerk: one two", "ada: tea"]
    assert '"value":"one two"' in node.yr("actors", "call", "clerk", "get")


def test_a_busy_default_port_is_left_out(tmp_path_factory):
    with socket.create_server(("127.0.0.1", 9002)), Node(tmp_path_factory.mktemp("yr")).start() as node:
        assert re.findall(r":(900\d) \(calls back", node.yr("status")) == ["9001", "9003"]
