"""What a new team and its operator meet when they follow the manual."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest
from node import Node, until
from teams import Team, two_nodes

SCRIPT = "import yr\n@yr.task\ndef one():\n    return 1\nyr.init()\nprint(one.start().result())\n"
WRITE_KEYS = """
from yr.datasystem import KVClient, WriteMode
client = KVClient()
client.init()
for i in range(20):
    client.set(f"key{i}", "v" * (1 << 20 if i == 0 else 1), WriteMode.DURABLE)
"""


def test_an_application_may_have_its_tenants_name(shared_nodes: dict[str, Node], tmp_path: Path) -> None:
    node = shared_nodes["first"]
    team = Team("bakery", node)
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nname = "bakery"\nmodules = ["oven"]\n')
    (tmp_path / "oven.py").write_text("import yr\n@yr.task\ndef bake():\n    return 'bread'\n")

    def run_script() -> str:
        return node.run(sys.executable, "-c", SCRIPT, env=team.variables(node, remote=False)).split()[-1]

    assert run_script() == "1"
    assert "`yr tasks undeploy bakery`" in team.yr("deploy", tmp_path, fails=True)
    team.yr("tasks", "undeploy", "bakery")
    until(lambda: "bakery" not in team.yr("tasks", "projects"))
    team.yr("deploy", tmp_path)
    assert run_script() == "1"
    (tmp_path / "oven.py").write_text("import yr\n@yr.task\ndef bake():\n    return 'cake'\n")
    team.yr("deploy", tmp_path)
    assert "cake" in team.yr("tasks", "start", "bakery/bake", "--wait")


@pytest.mark.edition("")
def test_after_tls_is_turned_on_a_tenant_is_told_how_to_log_in(tmp_path: Path) -> None:
    with Node(tmp_path).start() as node:
        team = Team("lab", node)
        node.stop()
        node.start("--tls")
        advice = f"`yr login https://{node.server_address} --ca ca.crt`"
        for scheme in "http", "https":
            assert advice in team.yr("job", "list", "--address", f"{scheme}://{node.server_address}", fails=True)
        login = "login", f"https://{node.server_address}", "--ca", node.data / "tls/ca.crt"
        assert "of tenant lab" in node.run(*node.command, *login, env={"YR_TOKEN": team.token})
        node.run(*node.command, "logout")


def test_a_node_on_loopback_prints_a_command_for_this_machine(tmp_path: Path) -> None:
    with Node(tmp_path / "node") as node, Node(tmp_path / "node-2") as second:
        ports = [f"-svalues.{name}=0" for name in node.free_ports]
        printed = node.yr("start", "--master", "--host", "127.0.0.1", *ports)
        node.running = True
        [command] = re.findall(r"second node on this machine.*\n\n  yr (.*)", printed)
        second.run(*second.command, *command.split(), *ports)
        second.running = True
        assert node.yr("nodes").count("ready") == 2


def test_the_last_node_warns_only_of_keys_that_are_not_durable(tmp_path: Path) -> None:
    def stop() -> str:
        first.running = False
        return first.run("sh", "-c", '"$@" 2>&1', "sh", *first.command, "stop", "--log-dir-prefix", first.prefix)

    with two_nodes(tmp_path) as nodes:
        first, second = nodes.values()
        second.power_off()
        until(lambda: "unreachable" in first.yr("nodes"))
        first.run(sys.executable, "-c", WRITE_KEYS + "client.set('cached', 'v', WriteMode.NONE_L2_CACHE)")
        assert re.findall(r"(\d+) keys and (\d+) large", stop()) == [("1", "0")]
