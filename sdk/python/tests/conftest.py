"""What tests of several directories need: a real cluster of one node."""

from __future__ import annotations

import json
import os
import subprocess

import pytest


@pytest.fixture(scope="module")
def cluster(binary, tmp_path_factory):
    """What `yr start -o json` says of a cluster with plenty of declared CPU."""
    prefix = tmp_path_factory.mktemp("yr")
    command = [binary, "start", "--master", "--temporary", "--owner-pid", str(os.getpid()), "-o", "json"]
    command += ["--log-dir-prefix", prefix, "--cpu_num", "16000", "--memory_num", "32000"]
    command += ["-s", "function_agent.args.custom_resources='{\"ssd\":1}'"]
    started = subprocess.run(command, capture_output=True, text=True, timeout=30)
    assert started.returncode == 0, started.stderr
    yield {**json.loads(started.stdout), "prefix": str(prefix)}
    subprocess.run([binary, "stop", "--log-dir-prefix", prefix], check=True, timeout=30, capture_output=True)
