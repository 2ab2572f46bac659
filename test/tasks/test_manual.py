"""Runs the code of the README and the manual as it is printed. docs/docs_test.go checks the links.

In a guide, a Python block that begins with `# NAME.py` is a file. In a `console` block, a line with `$` is a command,
and the lines below it must be in its output. On other pages, every Python block runs that uses no undefined name.
"""

from __future__ import annotations

import ast
import builtins
import json
import re
from pathlib import Path

import pytest
from node import ROOT, Node
from test_new_projects import new_node, run_commands

pytestmark = pytest.mark.long

PLUGIN = "yr._pytest_plugin"  # an installed yr registers it with pytest
GUIDES = ["process-a-dataset.md", "serve-a-model.md", "run-an-order-workflow.md", "use-gpus.md"]
# Programs with these imports need another system, its client or an image.
OTHER_SYSTEMS = re.compile(r"^(import|from) (ray|celery|modal|temporalio|multinode|yr_sandbox)\b", re.M)


def blocks(page: Path, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", page.read_text(), re.S | re.M)


def is_complete(program: str) -> bool:
    """Return whether a program defines every name that it uses, and needs no other system."""
    used, defined = set(), set(dir(builtins))
    for node in ast.walk(ast.parse(program)):
        if isinstance(node, ast.Name):
            (used if isinstance(node.ctx, ast.Load) else defined).add(node.id)
        elif isinstance(node, ast.arg):
            defined.add(node.arg)
        elif name := getattr(node, "asname", None) or getattr(node, "name", None):
            defined.add(name.partition(".")[0])
    return used <= defined and not OTHER_SYSTEMS.search(program)


def programs(page: Path) -> list[str]:
    """Return a page's complete blocks. A block that needs the previous program is appended to that program."""
    found: list[str] = []
    for block in blocks(page, "python"):
        if is_complete(block):
            found.append(block)
        elif found and is_complete(found[-1] + block):
            found[-1] += block
    return found


def follow(node: Node, folder: Path, page: Path) -> None:
    """Run the commands of a page's console blocks, and check their output."""
    steps = re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", "".join(blocks(page, "console")), re.M)
    assert steps
    for command, expected in steps:
        if ":8888" in command:
            address = json.loads(node.yr("status", "-o", "json"))["master"]["frontend_address"]
            command = command.replace("127.0.0.1:8888", address).replace("curl", "curl --fail")
        assert expected.strip() in run_commands(node, folder, command), command


@pytest.mark.parametrize("name", GUIDES)
def test_a_guide(name: str, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    node, page = new_node(tmp_path_factory.mktemp("yr")), ROOT / "docs" / name
    for block in blocks(page, "python"):
        file = re.match(r"# (\w+\.py)\n", block)
        assert file, f"this block names no file:\n{block}"
        (tmp_path / file[1]).write_text(block)
    tool = tmp_path_factory.mktemp("bin") / "nvidia-smi"
    tool.write_text("#!/bin/sh\necho 'NVIDIA L4, 0, GPU-0'\n")
    tool.chmod(0o755)
    node.env.update(PATH=f"{tool.parent}:{node.env['PATH']}", PYTEST_PLUGINS=PLUGIN)
    try:
        follow(node, tmp_path, page)
    finally:
        run_commands(node, tmp_path, "yr stop || true")


def test_the_commands_of_the_readme(node: Node, tmp_path: Path) -> None:
    node.env["YR_MASTER_INFO_PATH"] = str(node.prefix / "yr_current_master_info")
    follow(node, tmp_path, ROOT / "README.md")


PAGES = [page for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md"))] if page.name not in GUIDES]


@pytest.mark.parametrize("page", [page for page in PAGES if programs(page)], ids=lambda page: page.name)
def test_the_programs_of_a_page(node: Node, tmp_path: Path, page: Path) -> None:
    node.env.update(YR_MASTER_INFO_PATH=str(node.prefix / "yr_current_master_info"), PYTEST_PLUGINS=PLUGIN)
    for program in programs(page):
        (tmp_path / "program.py").write_text(program.replace("31501", node.bus.rpartition(":")[2]))
        runner = "-m pytest" if "\ndef test_" in program else ""
        run_commands(node, tmp_path, f"python {runner} program.py")
