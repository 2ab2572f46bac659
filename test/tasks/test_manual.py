"""Runs the code of the README and the manual as it is printed. docs/docs_test.go checks the links.

Every Python block runs that uses no undefined name, alone or appended to the previous program of its page. Each comment
`# prints: TEXT` must be a whole line of that program's output, in order.

The pages and sections in GUIDES and WALKTHROUGHS are also followed from top to bottom. A block that begins with
`# PATH` is written to that file.
In a `console` block, a line with `$` is a command, and the lines below it must be in its output, where
`...` stands for any text. A command must succeed, unless it ends with `# fails`.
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
# Guides start and stop a cluster of their own. Walkthroughs share one node.
# "PAGE#HEADING" is the section with that heading of the second level.
GUIDES = [
    "getting-started.md",
    "functions.md#Example: process a dataset",
    "placement.md#How do I use a GPU?",
    "services.md#Example: serve a model",
    "tasks.md#Undo steps: an order workflow",
]
OWN_TEST = "deploy-an-existing-project.md"  # see test_existing_project.py
WALKTHROUGHS = ["jobs.md", "tasks.md#Schedules", "services.md"]
FILE = re.compile(r"# ([\w/]+\.\w+)\n")
APP_PORT = re.compile(r":(1800\d)")
PRINTS = re.compile(r"# prints: (.*)")
# Programs with these imports need another system, its client or an image.
OTHER_SYSTEMS = re.compile(r"^(import|from) (ray|celery|modal|temporalio|multinode|yr_sandbox)\b", re.M)
# These programs would pull from a public registry. test/containers runs them with a registry on loopback.
NAMES_AN_IMAGE = re.compile(r"\bimage=")
# On these pages, test/llm runs the programs with these imports, because only it installs the packages.
LLM_PAGES = ["datasystem.md", "llm-cache.md"]
LLM_PACKAGES = re.compile(r"^(import|from) (torch|fsspec|pandas|pyarrow)\b", re.M)


def read(name: str) -> str:
    """Return the text of a page or a section. A page's text leaves out the sections that are followed separately."""
    page, _, heading = name.partition("#")
    text = (ROOT / "docs" / page).read_text()
    if heading:
        section = re.search(rf"^## {re.escape(heading)}\n.*?(?=^## |\Z)", text, re.S | re.M)
        assert section, f"{page} has no heading {heading!r}"
        return section[0]
    for other in GUIDES + WALKTHROUGHS:
        if other.startswith(f"{page}#"):
            text = text.replace(read(other), "")
    return text


def blocks(name: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", read(name), re.S | re.M)


def is_complete(program: str) -> bool:
    """Return whether a program defines every name that it uses, and needs no other system and no image."""
    used, defined = set(), set(dir(builtins))
    for node in ast.walk(ast.parse(program)):
        if isinstance(node, ast.Name):
            (used if isinstance(node.ctx, ast.Load) else defined).add(node.id)
        elif isinstance(node, ast.arg):
            defined.add(node.arg)
        elif name := getattr(node, "asname", None) or getattr(node, "name", None):
            defined.add(name.partition(".")[0])
    return used <= defined and not OTHER_SYSTEMS.search(program) and not NAMES_AN_IMAGE.search(program)


def runs_in_test_llm(page: str, block: str) -> bool:
    return page in LLM_PAGES and bool(LLM_PACKAGES.search(block))


def programs(page: str) -> list[str]:
    """Return a page's complete blocks. A block that needs the previous program is appended to that program."""
    found: list[str] = []
    for block in blocks(page, "python"):
        if (page in WALKTHROUGHS and FILE.match(block)) or runs_in_test_llm(page, block):
            continue
        if is_complete(block):
            found.append(block)
        elif found and is_complete(found[-1] + block):
            found[-1] += block
    return found


def follow(node: Node, folder: Path, page: str, before=lambda command, run: None) -> None:
    """Write a page's files and run its commands in the order of the page, and check their output.

    ``before`` gets each command first, and a function that runs others.
    """
    assert blocks(page, "console")
    ports: dict[str, str] = {}  # the page's ports, and those that this node uses instead
    for language, block in re.findall(r"^```(\w*)\n(.*?)^```", read(page), re.S | re.M):
        if file := FILE.match(block):
            (folder / file[1]).parent.mkdir(parents=True, exist_ok=True)
            (folder / file[1]).write_text(block)
        elif language == "console":
            for command, expected in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.M):
                before(command, lambda other: run_command(node, folder, other, ports))
                output = run_command(node, folder, command, ports)
                pattern = ".*".join(re.escape(part.strip()) for part in expected.split("..."))
                found = re.search(APP_PORT.sub(r":(\\d+)", pattern), output, re.S)
                assert found, f"$ {command}\nThe page shows:\n{expected}The output is:\n{output}"
                ports.update(zip(APP_PORT.findall(expected), found.groups()))


def run_command(node: Node, folder: Path, command: str, ports: dict[str, str]) -> str:
    """Run one command of a console block against the node's real ports, and return what a terminal would show."""
    if ":8888" in command:
        ports["8888"] = json.loads(node.yr("status", "-o", "json"))["master"]["frontend_address"].rpartition(":")[2]
    command = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: ports[port[0]], command)
    command = command.replace("curl", "curl --fail --silent --show-error")
    if command.startswith("yr start"):
        # In the default range, another test's node could take an application's port while this node restarts.
        command += """ -s 'values.frontend.app_ports="17300-17399"'"""
    if command.endswith("# fails"):
        command = f"! {command}"
    return run_commands(node, folder, f"exec 2>&1\n{command}")


@pytest.mark.parametrize("page", GUIDES)
def test_a_guide(page: str, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    node = new_node(tmp_path_factory.mktemp("yr"))
    for block in blocks(page, "python"):
        assert FILE.match(block), f"this block names no file:\n{block}"
    tool = tmp_path_factory.mktemp("bin") / "nvidia-smi"
    tool.write_text("#!/bin/sh\necho 'NVIDIA L4, 0, GPU-0'\n")
    tool.chmod(0o755)
    node.env.update(PATH=f"{tool.parent}:{node.env['PATH']}", PYTEST_PLUGINS=PLUGIN)
    try:
        follow(node, tmp_path, page)
    finally:
        run_commands(node, tmp_path, "yr stop || true")


@pytest.mark.parametrize("page", WALKTHROUGHS)
def test_a_walkthrough(node: Node, tmp_path: Path, page: str) -> None:
    follow(node, tmp_path, page)


PAGES = ["../README.md", *sorted({page.name for page in ROOT.glob("docs/*.md")} - {*GUIDES, OWN_TEST})]


@pytest.mark.parametrize("page", [page for page in PAGES if programs(page)])
def test_the_programs_of_a_page(node: Node, tmp_path: Path, page: str) -> None:
    node.env.update(PYTEST_PLUGINS=PLUGIN)
    for program in programs(page):
        (tmp_path / "program.py").write_text(program.replace("31501", node.bus.rpartition(":")[2]))
        runner = "-m pytest" if "\ndef test_" in program else ""
        output = run_commands(node, tmp_path, f"python {runner} program.py")
        remaining = iter(output.splitlines())
        for expected in PRINTS.findall(program):
            assert expected in remaining, f"{program}\nshould print {expected!r}, and printed:\n{output}"


def test_every_block_with_a_printed_value_is_run() -> None:
    for page in PAGES:
        for block in filter(PRINTS.search, blocks(page, "python")):
            if runs_in_test_llm(page, block):
                continue
            assert block in "".join(programs(page)), f"this block of {page} uses an undefined name:\n{block}"
