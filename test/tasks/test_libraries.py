"""Tasks that use uvloop and MCP, which are installed in an environment of their own."""

from pathlib import Path

import pytest
from node import ROOT, Node
from test_agents import pytestmark  # noqa: F401

PYTHON = ROOT / "build" / "tools" / "task-libraries" / "bin" / "python"


@pytest.mark.timeout(600)
@pytest.mark.parametrize("check", ["sleeps_under_uvloop", "chats_share_an_mcp_server"])
def test_with_a_library(check, tmp_path_factory, tmp_path):
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=str(PYTHON)).start(cpu=2000) as node:
        program = Path(__file__).with_name("with_libraries.py")
        node.run(PYTHON, program, check, tmp_path, env={"YR_MASTER_INFO_PATH": node.master_info})
