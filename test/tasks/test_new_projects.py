"""The Python projects of `yr new` run by the commands that it prints, and so do the README's first commands."""

import json
import re
import sys

import pytest
from node import ROOT, YR, Node

ANY_PORT = "values.frontend.port=0"  # the default port is left to other tests


def new_node(prefix):
    return Node(prefix, YR_PYTHON=sys.executable)


def run_commands(node, folder, commands):
    """Runs shell commands in which `yr` acts on this node."""
    script = f"""cd "$1"; binary=$2; prefix=$3
yr() {{
    case $1 in
    new | ray) "$binary" "$@" ;;
    start) "$binary" "$@" --log-dir-prefix "$prefix" -s {ANY_PORT} ;;
    *) "$binary" --log-dir-prefix "$prefix" "$@" ;;
    esac
}}
{commands}"""
    return node.run("sh", "-ec", script, "sh", folder, YR, node.prefix, env={"YR_EDITION": ""})


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("yr")
    node = new_node(prefix)
    options = f"--host 127.0.0.1 --cpus 2 --memory 4G --shared-memory 256M --resource ssd=3 -s {ANY_PORT}"
    try:
        node.greeting = node.yr("start", "--master", *options.split(), "--data-dir", str(prefix / "kept"))
        yield node
    finally:
        node.stop()


def test_the_options_of_start_take_effect(node):
    assert node.greeting.splitlines()[0].endswith(" is ready.")
    assert "listens at 127.0.0.1," in node.greeting
    (listed,) = json.loads(node.yr("list", "nodes", "-o", "json"))
    assert listed["capacity"] == {"CPU": 2000, "Memory": 4096, "ssd": 3}
    assert (node.prefix / "kept" / "token").exists()


@pytest.mark.parametrize(
    "kind, expected",
    [
        ("app", ["my-project", "charged 30 EUR", "0 6 * * *", "2 passed"]),
        ("service", ['"hello Ada"']),
        ("task", ["order 7 shipped with receipt 7, approved by Ada", "succeeded", "2 passed"]),
        ("actor", ["visits: 1\n11\n", "Counter"]),
    ],
)
def test_a_new_project_runs(node, tmp_path, kind, expected):
    folder = tmp_path / "my project"
    _, commands = node.run(YR, "new", kind, folder).split("\n", 1)
    output = run_commands(node, folder, commands)
    for text in expected:
        assert text in output


def test_the_first_commands_of_the_readme(tmp_path_factory):
    readme = (ROOT / "README.md").read_text()
    commands, program = (re.search(f"```{kind}\n(.*?)```", readme, re.S)[1] for kind in ("sh", "python"))
    assert len(commands.splitlines()) <= 10 and " -s " not in commands
    node, folder = new_node(tmp_path_factory.mktemp("yr")), tmp_path_factory.mktemp("home")
    assert (ROOT / "examples/first.py").read_text().endswith(program)
    (folder / "examples").symlink_to(ROOT / "examples")
    output = run_commands(node, folder, f"trap 'yr stop || true' EXIT\n{commands}")
    for text in ("[0, 1, 4, 9, 16]", "/invocations/default/demo/hello/", '"hello Ada"', "order 7 shipped", " stopped"):
        assert text in output


def test_the_readmes_program_for_ray(node, tmp_path):
    readme = (ROOT / "README.md").read_text()
    program, command = re.search(r"```python\n(import ray\n.*?)```\s+`(.*?)`", readme, re.S).groups()
    (tmp_path / "program.py").write_text(program)
    assert "[0, 1, 4, 9, 16]" in run_commands(node, tmp_path, command)
