"""The first programs of the pages on C++ and Java build and run by the commands that follow them."""

import re
from pathlib import Path
from typing import Any

import pytest
from node import ROOT


@pytest.mark.long
@pytest.mark.parametrize("language, file, output", [("cpp", "app.cpp", "81\n"), ("java", "Demo.java", "9\n")])
def test_the_first_program_of_a_page(node: Any, tmp_path: Path, language: str, file: str, output: str) -> None:
    page = (ROOT / "docs" / f"{language}.md").read_text()
    program, commands = (re.findall(f"```{kind}\n(.*?)```", page, re.S)[0] for kind in (language, "sh"))
    (tmp_path / file).write_text(program)
    (tmp_path / "build").mkdir()
    (tmp_path / "build" / "java").symlink_to(ROOT / "build" / "java")
    commands = commands.removeprefix("make build java\n")  # the suite has done that
    assert node.run("env", f"SDK={ROOT}/build/cpp/sdk", "sh", "-ec", commands, cwd=tmp_path).endswith(output)
