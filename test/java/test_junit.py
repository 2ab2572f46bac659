"""Runs the JUnit tests of src in one JVM. `scripts/java.sh test -k InstancesTest` selects some."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import pytest

TESTS = [
    f"{file.stem}.{method}"
    for file in sorted(Path(__file__).parent.glob("src/org/yuanrong/test/*Test.java"))
    for method in re.findall(r"@Test\b.*?\bvoid\s+(\w+)\(", file.read_text(), re.DOTALL)
]
TESTS.sort(key=lambda name: "Daemon" in name)  # last: for a while, a restarted daemon waits for unknown objects


@pytest.fixture(scope="module")
def junit(node):
    command = node.java(f"-Dtestdata={Path(__file__).resolve().parents[2]}/testdata", "org.yuanrong.test.Runner")
    with subprocess.Popen(
        command, env=node.env, cwd=node.prefix, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
    ) as jvm:
        yield jvm
        jvm.communicate(timeout=120)


@pytest.mark.parametrize("name", TESTS)
def test(junit, name):
    print(name, file=junit.stdin)
    for line in junit.stdout:
        if line.startswith("failures: "):
            if failures := json.loads(line.removeprefix("failures: ")):
                pytest.fail("\n".join(failures), pytrace=False)
            return
        print(line, end="")
    pytest.fail(f"the JVM ended with status {junit.wait()}")
