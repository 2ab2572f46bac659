"""scripts/test.py with real commands: what it counts, when a step fails, and how a step is stopped."""

from __future__ import annotations

import importlib.util
import os
import re
import select
import sys
import tempfile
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
commands, gotests, outcomes, tiers = map(importlib.import_module, ["commands", "gotests", "outcomes", "tiers"])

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
func TestKnown(t *testing.T) { t.Log("3 is not 4"); t.Skip("known fault: wrong-sum") }
func TestHalf(t *testing.T)  { t.Run("first", func(t *testing.T) {}); t.Skip("the rest needs a card") }
"""
PYTHON_TESTS = """
import pytest

def test_passes(): pass
def test_fails(): assert print("7 passed in 0.1s"), "the sum is wrong"
@pytest.mark.parametrize("row", [1, 2])
def test_rows(row): pytest.skip("needs root")
@pytest.mark.xfail(strict=True, reason="known fault: wrong-sum")
@pytest.mark.parametrize("row", ["3 - 1"])
def test_known(row): assert False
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
    with tempfile.TemporaryDirectory() as logs:
        return runner.run_all([step], 1, Path(logs), ci)


def shell(name, script, **more):
    return tiers.Step(name, [commands.Command(name, ["sh", "-c", script], outcomes.read_pytest, **more)])


def test_go_tests_are_counted_by_their_subtests(tmp_path, monkeypatch):
    gotests.build_programs()
    (tmp_path / "go.mod").write_text("module yr\n")
    sources = {"a/sample": GO_TESTS, "b/sample": "package sample\n"}  # one binary must not replace the other
    for package, source in sources.items():
        (tmp_path / package).mkdir(parents=True)
        (tmp_path / package / "sample_test.go").write_text(source)
    monkeypatch.setattr(gotests, "packages", lambda: list(sources))
    for module in gotests, tiers:
        monkeypatch.setattr(module, "ROOT", tmp_path)
    gotests.build("plain", sources)
    outcome = run(tiers.go_test("go", sources))
    assert (outcome.passed, outcome.failed, outcome.known_faults) == (2, 1, {"wrong-sum": 1})
    assert outcome.skips == {"needs root": 2, "no reason given": 1, "the rest needs a card": 1}
    [line] = outcome.failed_tests
    assert line.startswith("go: TestFails - sample_test.go:7: the sum is wrong") and len(line) <= len("go: ") + 500
    assert "the sum is wrong" in "".join(outcome.failure)


@pytest.mark.parametrize("options", [[], ["-vv"]], ids=["quiet", "verbose"])
def test_pytest_tests_are_counted_by_the_closing_line(tmp_path, pytestconfig, options):
    (tmp_path / "pytest.ini").write_text(f"[pytest]\naddopts = {' '.join(pytestconfig.getini('addopts'))}")
    (tmp_path / "test_sample.py").write_text(PYTHON_TESTS)
    outcome = run(tiers.pytest("python", str(tmp_path), *options))
    assert (outcome.passed, outcome.failed, outcome.skips) == (1, 1, {"needs root": 2})
    assert outcome.known_faults == {"wrong-sum": 1}
    [line] = outcome.failed_tests
    assert "test_sample.py::test_fails" in line
    assert "the sum is wrong" in "".join(outcome.failure)


def test_skips_that_pytest_does_not_explain_are_counted_too():
    outcome = outcomes.read_pytest("SKIPPED [2] a.py:1: needs root\n1 passed, 3 skipped, 1 xfailed in 1s")
    assert outcome.skips == {"needs root": 2, "no reason given": 2}


def test_googletest_cases_are_counted():
    outcome = outcomes.read_gtest(CTEST_OUTPUT)
    assert (outcome.passed, outcome.failed, outcome.skips) == (42, 1, {"there is no etcd on the PATH": 1})
    assert outcome.failed_tests == ["Calls.Add"]
    assert outcome.failure[-2:] == ["calls_test.cpp:20: Failure", "[  FAILED  ] Calls.Add (3 ms)"]


@pytest.mark.parametrize(
    ("script", "ci", "failed"),
    [
        ("echo 1 passed in 1s", True, 0),
        ("echo 1 passed in 1s; exit 3", False, 1),
        ("echo 'SKIPPED [2] a.py:1: needs root'; echo 2 skipped in 1s", False, 0),
        ("echo 'SKIPPED [2] a.py:1: needs root'; echo 2 skipped in 1s", True, 1),
        ("true", True, 1),
        ("echo 'XFAIL a.py::test_sum - known fault: wrong-sum'; echo 1 xfailed in 1s", True, 0),
    ],
    ids=["passed", "crashed", "all skipped", "all skipped in CI", "nothing ran in CI", "a known fault in CI"],
)
def test_when_a_step_fails(script, ci, failed):
    assert run(shell("step", script), ci).failed == failed


@pytest.mark.parametrize("prefix", ["", "setsid"], ids=["in its group", "daemon"])
def test_a_stopped_step_leaves_no_process(tmp_path, prefix):
    os.mkfifo(tmp_path / "pipe")
    step = shell("hangs", f"(trap '' INT; exec {prefix} sh -c 'exec sleep 900 > {tmp_path}/pipe') & wait")
    interrupted = threading.Event()
    running = threading.Thread(target=runner.run, args=(step.commands[0], interrupted))
    running.start()
    with open(tmp_path / "pipe") as pipe:  # the child that ignores SIGINT holds the other end while it lives
        interrupted.set()
        running.join()
        assert select.select([pipe], [], [], 60)[0], "the child outlived its step"


@pytest.mark.parametrize("ci", [False, True])
def test_containers_count_as_skipped_without_root(monkeypatch, ci):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    [step] = [step for step in tiers.more_steps() if step.name == "containers"]
    outcome = run(step, ci)
    assert (outcome.failed, outcome.skips) == (0, {"containers need root and writable cgroups": 1})


def test_a_step_that_times_out_fails():
    outcome = run(shell("hangs", "exec sleep 900", seconds=0))
    assert outcome.failed == 1
    assert "hangs was stopped" in outcome.log


def test_steps_run_side_by_side_and_are_summed_up(tmp_path, capsys):
    os.mkfifo(tmp_path / "pipe")  # neither step ends without the other
    summary = "echo FAILED a.py::test_sum; echo 1 failed, 1 passed in 1s"
    writer = shell("writer", f"echo 2 passed in 1s > {tmp_path}/pipe; {summary}; exit 1")
    reader = shell("reader", f"echo 'SKIPPED [3] a.py:1: needs root'; cat {tmp_path}/pipe")
    total = runner.run_all([writer, reader], 2, tmp_path, ci=True)
    by_tier = {"test": [writer, reader], "test-long": [shell("faults", ""), shell("installs", "")]}
    print(runner.summary(total, by_tier, [writer, reader]))
    printed = capsys.readouterr().out
    assert "):\n  make test-long: faults installs\n" in printed
    assert "  3 skipped: needs root\n" in printed
    assert "make test ONLY=writer" in printed
    assert printed.endswith(
        "\nFailed:\n  writer: a.py::test_sum\n\n3 passed, 1 failed, 3 skipped, 0 failed as expected\n"
    )
    assert "2 passed" in (tmp_path / "reader.log").read_text()


def test_a_step_that_compiles_runs_after_all_others(tmp_path):
    names = ["compiler", "first", "second"]
    steps = [shell(name, f"echo {name} >> {tmp_path}/order") for name in names]
    runner.run_all([steps[0].alone(), *steps[1:]], 3, tmp_path, ci=False)
    assert (tmp_path / "order").read_text().split()[2:] == ["compiler"]


def test_a_crash_of_one_command_fails_its_step():
    outcome = run(tiers.joined("both", shell("good", "echo 2 passed in 1s"), shell("bad", "exit 3")))
    assert (outcome.passed, outcome.failed_tests) == (2, ["both: bad ended with status 3"])


def test_progress_names_what_still_runs(tmp_path, monkeypatch):
    def release(line, **_):
        if line.endswith("1 of 2 done] slow"):
            (tmp_path / "shown").touch()

    monkeypatch.setattr(runner, "PROGRESS_SECONDS", 0)
    monkeypatch.setattr(runner, "print", release, raising=False)
    slow = shell("slow", f"until test -e {tmp_path}/shown; do sleep 0.05; done; echo 1 passed in 1s", seconds=120)
    assert runner.run_all([slow, shell("quick", "true")], 2, tmp_path, ci=False).passed == 1


def all_steps():
    return [step for steps in tiers.tiers().values() for step in steps]


def go_tests(package):
    sources = "".join(file.read_text() for file in (outcomes.ROOT / package).glob("*_test.go"))
    return re.findall(r"(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)", sources)


def test_every_go_package_with_tests_runs_whole_in_some_step():
    every = [command for step in all_steps() for command in step.commands]
    whole = {command.label for command in every if not re.search(r"-test\.(run|short)", " ".join(command.argv))}
    assert [package for package in gotests.packages() if package not in whole and go_tests(package)] == []


def test_the_go_tests_that_are_chosen_by_name_exist():
    """Go passes if a name matches no test. pytest fails."""
    assert set(tiers.GO_PROGRAMS) <= set(go_tests("test"))
    assert set(tiers.SLOW_UNDER_RACE) <= {test for package in gotests.packages() for test in go_tests(package)}
    assert tiers.UPGRADE.strip("^$") in go_tests("test/several")
    assert tiers.LOST_NODE.strip("^$") in go_tests("sdk/go/tests")


def collected_files(config):
    """The files that a plain `pytest` collects, relative to the root."""
    files = [file for path in config.getini("testpaths") for file in (config.rootpath / path).rglob("test_*.py")]
    left_out = config.getini("norecursedirs")
    return [file.relative_to(config.rootpath) for file in files if not any(map(file.parent.match, left_out))]


def test_every_pytest_file_belongs_to_a_step(pytestconfig):
    paths = {Path(word) for step in all_steps() for command in step.commands for word in command.argv}
    assert [file for file in collected_files(pytestconfig) if not paths & set(file.parents)] == []


def test_pytest_files_outside_packages_have_distinct_names(pytestconfig):
    """Otherwise the steps pass, but a plain `pytest` cannot import both files."""
    files = collected_files(pytestconfig)
    names = Counter(file.name for file in files if not (pytestconfig.rootpath / file.parent / "__init__.py").exists())
    assert [name for name, count in names.items() if count > 1] == []
