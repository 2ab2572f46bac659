"""The commands and the required Python of an application with an image."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest
from container_lab import Node

pytestmark = pytest.mark.long


def test_commands_run_in_the_image(node: Node, python: str, tmp_path: Path) -> None:
    project = f"""[tool.yr]
name = "built"
image = "{python}"
build = "printf $IMAGE >made"
release = "test -s made"
services.api.entry = "built:handler"
"""
    (tmp_path / "pyproject.toml").write_text(project)
    (tmp_path / "built.py").write_text("def handler(event, context): return open('made').read()")
    node.yr("deploy", tmp_path)
    assert json.loads(node.yr("invoke", "built/api")) == "python"

    text = os.urandom(200_000).hex()
    assert node.yr("apps", "run", "--app", "built", "--", "cat made -; exit 5", stdin=text, status=5) == "python" + text
    check = "import built, os; exit(os.get_terminal_size().columns)"
    command = {"argv": ["python", "-c", check], "terminal": "xterm", "rows": 9, "columns": 77}
    assert '"exit_code":77' in node.http("/yr/v1/applications/built/commands", json.dumps(command))

    (tmp_path / "pyproject.toml").write_text(project + '[project]\nrequires-python = ">=3.40"')
    assert "needs Python >=3.40, and its image has 3." in node.yr("deploy", tmp_path, status=1)
    node.yr("apps", "remove", "built")
