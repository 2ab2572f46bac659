"""scripts/test.py with real commands: what it counts, when a step fails, and how a step is stopped."""

from __future__ import annotations

import importlib.util
import os
import select
import shutil
import sys
import threading
from collections import Counter
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).resolve().parents[1]
sys.path.append(str(SCRIPTS))
# By path, because `test` is also a package of the standard library.
spec = importlib.util.spec_from_file_location("runner", SCRIPTS / "test.py")
runner = sys.modules["runner"] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(runner)

GO_TESTS = """package sample

import "testing"

func TestPasses(t *testing.T) {}
func TestFails(t *testing.T)  {
	t.Error("the sum is wrong")
	for i := 0; i < 500; i++ { t.Log("a stack frame") }
}
func TestRows(t *testing.T) {
	t.Run("a/b", func(t *testing.T) { t.Log("starting"); t.Skip("needs root") })
	t.Run("c", func(t *testing.T) { t.Skip("needs root") })
	t.Run("d", func(t *testing.T) { t.SkipNow() })
}
"""
PYTHON_TESTS = """
import pytest

def test_passes(): pass
def test_fails(): assert print("7 passed in 0.1s"), "the sum is wrong"
@pytest.mark.parametrize("row", [1, 2])
def test_rows(row): pytest.skip("needs root")
"""
CTEST_OUTPUT = """\
1: Test command: core-test "--gtest_brief=1"
1: calls_test.cpp:20: Failure
1: [  FAILED  ] Calls.Add (3 ms)
1: [==========] 31 tests from 6 test suites ran. (900 ms total)
1: [  PASSED  ] 30 tests.
2: servers_test.cpp:65: Skipped
2: there is no etcd on the PATH
2: [  PASSED  ] 12 tests.
2: [  SKIPPED ] 1 test.
"""


def run(step, ci=False):
    return runner.run(step, threading.Event(), ci)


def shell(name, script, **more):
    return runner.Step(name, ["sh", "-c", script], runner.read_pytest, **more)


@pytest.mark.skipif(not shutil.which("go"), reason="Go is not installed; type `make build`")
def test_go_tests_are_counted_by_their_subtests(tmp_path):
    (tmp_path / "go.mod").write_text("module sample\n")
    (tmp_path / "sample_test.go").write_text(GO_TESTS)
    step = runner.go_test("go", ".")
    step.command[1:1] = ["-C", str(tmp_path)]
    outcome = run(step)
    assert (outcome.passed, outcome.failed, outcome.skips) == (1, 1, {"needs root": 2, "no reason given": 1})
    [line] = outcome.failed_tests
    assert line.startswith("TestFails - sample_test.go:7: the sum is wrong") and len(line) <= 500
    assert "the sum is wrong" in "".join(outcome.failure)


def test_pytest_tests_are_counted_by_the_closing_line(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -rfEs")
    (tmp_path / "test_sample.py").write_text(PYTHON_TESTS)
    outcome = run(runner.pytest("python", str(tmp_path)))
    assert (outcome.passed, outcome.failed, outcome.skips) == (1, 1, {"needs root": 2})
    [line] = outcome.failed_tests
    assert "test_sample.py::test_fails" in line
    assert "the sum is wrong" in "".join(outcome.failure)


def test_googletest_cases_are_counted():
    outcome = runner.read_gtest(CTEST_OUTPUT)
    assert (outcome.passed, outcome.failed, outcome.skips) == (42, 1, {"there is no etcd on the PATH": 1})
    assert outcome.failed_tests == ["Calls.Add"]


@pytest.mark.parametrize(
    ("script", "ci", "failed"),
    [
        ("echo 1 passed in 1s", True, 0),
        ("echo 1 passed in 1s; exit 3", False, 1),
        ("echo 'SKIPPED [2] a.py:1: needs root'; echo 2 skipped in 1s", False, 0),
        ("echo 'SKIPPED [2] a.py:1: needs root'; echo 2 skipped in 1s", True, 1),
        ("true", True, 1),
    ],
    ids=["passed", "crashed", "all skipped", "all skipped in CI", "nothing ran in CI"],
)
def test_when_a_step_fails(script, ci, failed):
    assert run(shell("step", script), ci).failed == failed


@pytest.mark.parametrize("prefix", ["", "setsid"], ids=["in its group", "daemon"])
def test_a_stopped_step_leaves_no_process(tmp_path, prefix):
    os.mkfifo(tmp_path / "pipe")
    step = shell("hangs", f"(trap '' INT; exec {prefix} sh -c 'exec sleep 900 > {tmp_path}/pipe') & wait")
    interrupted = threading.Event()
    running = threading.Thread(target=runner.run, args=(step, interrupted, False))
    running.start()
    with open(tmp_path / "pipe") as pipe:  # the child that ignores SIGINT holds the other end while it lives
        interrupted.set()
        running.join()
        assert select.select([pipe], [], [], 60)[0], "the child outlived its step"


@pytest.mark.parametrize("ci", [False, True])
def test_containers_count_as_skipped_without_root(monkeypatch, ci):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    [step] = [step for step in runner.daily_steps([]) if step.name == "containers"]
    outcome = run(step, ci)
    assert (outcome.failed, outcome.skips) == (0, {"containers need root and writable cgroups": 1})


def test_a_step_that_times_out_fails():
    outcome = run(shell("hangs", "exec sleep 900", seconds=0))
    assert outcome.failed == 1
    assert "the step was stopped" in outcome.log


def test_steps_run_side_by_side_and_are_summed_up(tmp_path, capsys):
    os.mkfifo(tmp_path / "pipe")  # neither step ends without the other
    summary = "echo FAILED a.py::test_sum; echo 1 failed, 1 passed in 1s"
    writer = shell("writer", f"echo 2 passed in 1s > {tmp_path}/pipe; {summary}; exit 1")
    reader = shell("reader", f"echo 'SKIPPED [3] a.py:1: needs root'; cat {tmp_path}/pipe")
    assert runner.run_all([writer, reader], 2, "test", tmp_path, ci=True) == 1
    printed = capsys.readouterr().out
    assert "  3 skipped: needs root\n" in printed
    assert "make test ONLY=writer" in printed
    assert printed.endswith("\nFailed:\n  writer: a.py::test_sum\n\n3 passed, 1 failed, 3 skipped\n")
    assert "2 passed" in (tmp_path / "reader.log").read_text()


def collected_files(config):
    """The files that a plain `pytest` collects, relative to the root."""
    files = [file for path in config.getini("testpaths") for file in (config.rootpath / path).rglob("test_*.py")]
    left_out = config.getini("norecursedirs")
    return [file.relative_to(config.rootpath) for file in files if not any(map(file.parent.match, left_out))]


def test_every_pytest_file_belongs_to_a_step(pytestconfig):
    paths = {Path(word) for step in runner.daily_steps([]) + runner.long_steps([]) for word in step.command}
    assert [file for file in collected_files(pytestconfig) if not paths & set(file.parents)] == []


def test_pytest_files_outside_packages_have_distinct_names(pytestconfig):
    """Otherwise the steps pass, but a plain `pytest` cannot import both files."""
    files = collected_files(pytestconfig)
    names = Counter(file.name for file in files if not (pytestconfig.rootpath / file.parent / "__init__.py").exists())
    assert [name for name, count in names.items() if count > 1] == []
