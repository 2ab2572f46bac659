"""examples/cpp, built and run as its README says."""

import os
from pathlib import Path

import pytest
from cpp_programs import OUT
from node import YR, run

OUTPUT = {
    "counter": "counters: 1 2 3\ntotal: 6\n",
    "resources": "on a node with an ssd: 1\n",
    "pass_handle": "after 4 functions have each added 100: 400\n",
}


@pytest.fixture(scope="module")
def examples(start_node):
    return OUT / "cpp-examples"


@pytest.mark.parametrize("name", OUTPUT)
def test_example(examples, node, tmp_path, name):
    assert run(examples / name, f"--codePath={examples}/lib{name}.so", env=node.env, cwd=tmp_path) == OUTPUT[name]


def test_without_a_cluster_a_temporary_one_is_started(examples, tmp_path):
    env = {"PATH": f"{Path(YR).parent}:{os.defpath}", "YR_MASTER_INFO_PATH": str(tmp_path / "none")}
    output = run(examples / "counter", f"--codePath={examples}/libcounter.so", env=env, cwd=tmp_path)
    assert OUTPUT["counter"] in output
