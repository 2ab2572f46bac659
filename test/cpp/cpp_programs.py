"""Runs the C++ programs that test/Makefile builds."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from subprocess import PIPE, STDOUT

from node import ROOT, TIMEOUT, Node

HERE = Path(__file__).resolve().parent
SANITIZE = os.environ.get("YR_CPP_SANITIZE", "")  # what to pass to -fsanitize=
OUT = ROOT / "build" / SANITIZE.partition(",")[0]
SDK = OUT / "cpp" / "sdk"
BUILD = OUT / "cpp-tests"


def urn(name: str) -> str:
    return f"sn:cn:yrk:default:function:0-test-{name}:$latest"


def start_case(node: Node, name: str, cwd: Path, **variables: str) -> subprocess.Popen:
    """Starts one test of the driver."""
    command, env = [BUILD / "driver", f"--gtest_filter={name}"], {**node.env, "YRFUNCID": urn("cpp"), **variables}
    return subprocess.Popen(command, env=env, cwd=cwd, stdout=PIPE, stderr=STDOUT, errors="replace")


def passes(test: subprocess.Popen) -> str:
    try:
        output = test.communicate(timeout=2 * TIMEOUT)[0]
    finally:
        test.kill()
    assert test.returncode == 0 and "[  PASSED  ] 1 test" in output, f"status {test.returncode}\n{output}"
    return output
