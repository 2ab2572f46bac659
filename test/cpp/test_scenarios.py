"""What needs somebody outside the C++ program: killed processes, a second node, a caller in Python."""

import os
import re
import shutil
import signal
import sys
from pathlib import Path

import pytest
from cpp_programs import BUILD, passes, start_case
from node import pause, until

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


@pytest.mark.parametrize("case", ["DaemonIsKilled", "GeneratorsOutliveTheDaemon"])
def test_calls_resume_after_the_daemon_is_killed(start_node, tmp_path, case):
    with start_node() as node:
        driver = start_case(node, f"Scenario.{case}", tmp_path)
        written(tmp_path / "loaded")
        node.crash()
        (tmp_path / "killed").write_text(".")
        passes(driver)


@pytest.mark.long
def test_a_paused_daemon_does_not_apply_a_deletion_that_timed_out(start_node, tmp_path):
    with start_node() as node:
        driver = start_case(node, "Scenario.DaemonIsPaused", tmp_path)
        written(tmp_path / "written")
        daemon = pause(node.daemon())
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


@pytest.mark.parametrize("remote", [False, True], ids=["socket", "without a node"])
def test_the_output_of_another_node_arrives_once_through_a_crash(start_node, tmp_path, remote):
    with start_node() as first, start_node("--resource=far=1", join=first):
        env = {"YR_SERVER_ADDRESS": f"http://{first.server_address}", "YR_TOKEN": first.token} if remote else {}
        driver = start_case(first, "Scenario.WorkersPrint", tmp_path, **env)
        written(tmp_path / "loaded")
        first.crash()
        (tmp_path / "killed").write_text(".")
        output = passes(driver)
    lines = re.findall(r"^\(pid=\d+, node=\S+\) (.*)", output, re.MULTILINE)
    assert sorted(lines) == ["err after", "err before", "out after", "out before"], output


def test_no_log_is_left_in_the_working_directory(node, tmp_path):
    passes(start_case(node, "Scenario.NothingHappens", tmp_path, YR_EDITION="0.5"))
    assert not list(tmp_path.iterdir())


def test_without_an_edition_a_log_is_left_in_the_working_directory(node, tmp_path):
    passes(start_case(node, "Scenario.NothingHappens", tmp_path))
    assert len(list(tmp_path.glob("job-*-driver.log"))) == 1


def test_a_restarted_stream_node_has_the_code_of_the_edition(start_node, tmp_path):
    with start_node() as first, start_node(join=first) as home:
        drivers = [start_case(home, "Scenario.StreamHome", tmp_path)]
        written(tmp_path / "home")
        for edition, code in (("", "4299"), ("0.5", "423005")):
            drivers.append(start_case(first, "Scenario.StreamHomeIsRestarted", tmp_path, YR_EDITION=edition, CODE=code))
            written(tmp_path / code)
        home.crash()
        (tmp_path / "killed").write_text(".")
        for driver in drivers:
            passes(driver)
