"""The GoogleTest cases in api/, each in a process and a directory of its own."""

import re

import pytest
from cpp_programs import HERE, passes, start_case

CASES = [
    pytest.param(f"{suite}.{name}", id=f"{file.stem}.{suite}.{name}")
    for file in sorted(HERE.glob("api/*_test.cpp"))
    for suite, name in re.findall(r"^TEST(?:_F)?\((\w+),\s*(\w+)\)", file.read_text(), re.MULTILINE)
    if suite != "Scenario"
]


@pytest.mark.parametrize("name", CASES)
def test_case(node, tmp_path, name):
    passes(start_case(node, name, tmp_path))
