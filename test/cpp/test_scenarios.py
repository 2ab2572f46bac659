"""What needs somebody outside the C++ program: killed processes, a second node, a caller in Python."""

import os
import shutil
import signal
import sys
from pathlib import Path

import pytest
from cpp_programs import BUILD, passes, start_case
from node import until

CALLER = """
import sys, yr
yr.init(yr.Config(load_paths=sys.argv[1:]))
cube = yr.cpp_function("Cube", "sn:cn:yrk:default:function:0-defaultservice-cpp:$latest")
for argument in ("two", 1 << 40, yr.put([2]), yr.put(2)):
    try:
        print("got", yr.get(cube.invoke(argument)))
    except Exception as error:
        print(error)
"""


def written(path: Path) -> str:
    return until(lambda: path.exists() and path.read_text())


def test_workers_end_with_a_killed_driver(node, tmp_path):
    with start_case(node, "Scenario.DriverIsKilled", tmp_path) as driver:
        try:
            workers = [Path("/proc", written(tmp_path / name)) for name in ("instance", "function")]
            assert all(worker.exists() for worker in workers)
        finally:
            driver.kill()
    until(lambda: not any(worker.exists() for worker in workers))


def test_calls_resume_after_the_daemon_is_killed(start_node, tmp_path):
    with start_node() as node:
        driver = start_case(node, "Scenario.DaemonIsKilled", tmp_path)
        written(tmp_path / "loaded")
        node.crash()
        (tmp_path / "killed").touch()
        passes(driver)


@pytest.mark.long
def test_a_paused_daemon_does_not_apply_a_deletion_that_timed_out(start_node, tmp_path):
    with start_node() as node:
        driver = start_case(node, "Scenario.DaemonIsPaused", tmp_path)
        written(tmp_path / "written")
        daemon = node.daemon()
        os.kill(daemon, signal.SIGSTOP)
        try:
            (tmp_path / "paused").write_text("yes")
            written(tmp_path / "timed-out")
        finally:
            os.kill(daemon, signal.SIGCONT)
        passes(driver)


def test_two_nodes(start_node, tmp_path):
    with start_node() as first:
        label = """function_agent.env.INIT_LABELS='{"zone":"far"}'"""
        with start_node("-s", label, join=first):
            passes(start_case(first, "Scenario.TwoNodes", tmp_path))


def test_python_passes_the_wrong_types(node, tmp_path):
    shutil.copy(BUILD / "plugin" / "libplugin.so", tmp_path)
    (tmp_path / "extension.so").write_text("only Python could load it")
    output = node.run(sys.executable, "-c", CALLER, tmp_path, cwd=tmp_path)
    for kind in ("str", "int", "list"):
        assert f"std::bad_cast (argument 1: expected int, got {kind})" in output
    assert "got 8" in output
