"""scripts/gate.py as a program, in a small repository whose steps are shell commands."""

import json
import os
import select
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).resolve().parents[1]
PASS, FAIL = "echo 2 passed in 1s", "echo FAILED a.py::test_sum; echo 1 failed in 1s; exit 1"
SKIP = "echo 'SKIPPED [3] a.py:1: needs a card: none found'"
# Replaces the real steps with those of build/steps.json. Each step adds its name to build/ran.
FAKE_STAGES = """
def stages():
    import json, pathlib
    def step(name, script, needs=(), skip=""):
        command = Command(name, ["sh", "-c", f"echo {name} >> build/ran; {script}"], read_pytest)
        return Step(name, [command], list(needs), skip=skip)
    listed = json.loads(pathlib.Path("build/steps.json").read_text())
    return [Stage(name, part, 7, [step(*each) for each in steps], 1) for name, part, steps in listed]
"""


class Checkout:
    def __init__(self, root):
        self.root = root
        shutil.copytree(SCRIPTS, root / "scripts", ignore=shutil.ignore_patterns("tests", "generate", "docs"))
        self.append("scripts/gate_steps.py", FAKE_STAGES)
        self.append(".gitignore", "/build/\n__pycache__/\n")
        self.append("test/allowed-skips.txt", "# No machine of ours has one.\ncards: needs a card: *\n")
        self.append("test/failed-seeds.txt", "TestFaults 84\n")
        self.append("build/ran", "")
        self.git("init", "-q")
        self.commit("main.go")

    def git(self, *arguments):
        settings = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *settings, *arguments], cwd=self.root, text=True).strip()

    def append(self, file, text="more\n"):
        (self.root / file).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / file).open("a") as opened:
            opened.write(text)

    def commit(self, file):
        self.append(file)
        self.git("add", ".")
        self.git("commit", "-qm", file)

    def stages(self, *stages):
        (self.root / "build/steps.json").write_text(json.dumps(stages))

    def steps(self, *steps):
        self.stages(("all", 1, steps))

    def start(self, *arguments, **env):
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        argv = [sys.executable, "scripts/gate.py", *arguments]
        return subprocess.Popen(argv, cwd=self.root, env={**os.environ, **env}, **output)

    def gate(self, *arguments, status, **env):
        process = self.start(*arguments, **env)
        printed = process.communicate()[0]
        assert process.returncode == status and "Traceback" not in printed, printed
        return printed

    def ran(self):
        """Returns the steps that have started since the last call."""
        names = (self.root / "build/ran").read_text().split()
        (self.root / "build/ran").write_text("")
        return names

    @property
    def folder(self):
        return self.root / "build/gate" / self.git("rev-parse", "HEAD")


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_the_summary_has_counts_skips_faults_reports_and_minutes(checkout):
    known = "echo 'XFAIL a.py::test_sum - known fault: wrong-sum'; echo 1 xfailed in 1s"
    coverage = f"printf 'agent 71\\nstore 80\\n' > $TEST_STEP_REPORT; {PASS}"
    checkout.stages(("one", 1, [("cards", f"{SKIP}; {PASS}"), ("sums", known)]), ("two", 2, [("programs", coverage)]))
    printed = checkout.gate(status=0)
    summary = checkout.gate("--summary", status=0)
    assert checkout.ran() == ["cards", "sums", "programs"]
    assert printed.endswith(summary) and summary.endswith(f"The gate of {checkout.folder.name[:12]} has passed.\n")
    for text in (
        "\nSkipped:\n  cards: 3 x needs a card: none found\n",
        "\nKnown faults:\n  sums: 1 x wrong-sum\n",
        "\nReports:\n  programs:\n    agent 71\n    store 80\n",
        "\n4 passed, 0 failed, 3 skipped, 1 failed as expected;",
    ):
        assert text in summary
    assert (checkout.folder / "programs.log").read_text() == "2 passed in 1s\n"


def test_the_minutes_of_a_part_add_up_over_its_runs(checkout):
    checkout.stages(("one", 1, [("a", PASS), ("b", PASS)]), ("two", 2, [("c", PASS)]), ("three", 2, [("d", PASS)]))
    checkout.gate("a", "c", "d", status=0)
    record = json.loads((checkout.folder / "record.json").read_text())
    assert all(seconds > 0 for seconds in record["seconds"].values())
    record["seconds"] = {"one": 6000, "two": 90, "three": 60}
    (checkout.folder / "record.json").write_text(json.dumps(record))
    printed = checkout.gate(status=0)
    assert "Part 1 took 10" in printed and "Part 2 took 2.5 minutes (expected 14, budget 150)." in printed


def test_a_part_or_a_step_can_pass_while_the_gate_is_incomplete(checkout):
    checkout.stages(("one", 1, [("a", PASS), ("b", PASS)]), ("two", 2, [("c", PASS), ("d", PASS)]))
    assert "Not run:\n  a b c d\n" in checkout.gate("--summary", status=1)
    assert checkout.gate("--part", "2", status=0).endswith("is incomplete.\n")
    assert checkout.ran() == ["c", "d"]
    assert "Not run:\n  a\n" in checkout.gate("b", status=0)
    checkout.gate("--check", status=1)
    assert checkout.gate("one", status=0).endswith("has passed.\n")
    assert checkout.ran() == ["b", "a"]
    assert "There is no step c. The steps are one, a, b." in checkout.gate("--part", "1", "c", status=1)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP], ids=lambda number: number.name)
@pytest.mark.parametrize("in_build", [False, True], ids=["in a test", "in a build"])
def test_an_interrupted_gate_ends_its_step_and_resumes_with_it(checkout, number, in_build):
    os.mkfifo(checkout.root / "build/pipe")
    checkout.append("build/hang", "exec sleep 900 > build/pipe")
    hanging = ("b", PASS, ["sh build/hang"]) if in_build else ("b", ". build/hang")
    checkout.stages(("one", 1, [("a", PASS)]), ("two", 1, [hanging, ("c", PASS)]))
    process = checkout.start()
    with open(checkout.root / "build/pipe") as pipe:  # the step holds the other end while it lives
        assert "Another gate is running" in checkout.gate(status=1)
        process.send_signal(number)
        assert "The same command resumes it" in process.communicate()[0]
        assert select.select([pipe], [], [], 60)[0], "the step outlived the gate"
    assert process.returncode == 130
    checkout.ran()
    checkout.stages(("one", 1, [("a", PASS)]), ("two", 1, [("b", PASS), ("c", PASS)]))
    checkout.gate(status=0)
    assert checkout.ran() == ["b", "c"]


def test_a_killed_gate_has_recorded_each_step_that_had_ended(checkout):
    recorded = f"until grep -qs passed {checkout.folder}/record.json; do sleep 0.05; done"
    checkout.steps(("a", PASS), ("b", f"{recorded}; kill -KILL $PPID"))
    checkout.gate(status=-signal.SIGKILL)
    checkout.steps(("a", PASS), ("b", PASS))
    checkout.gate(status=0)
    assert checkout.ran() == ["a", "b", "b"]


def test_a_failure_stays_after_a_repeat_has_passed(checkout):
    checkout.steps(("a", FAIL), ("b", PASS))
    assert "make gate ONLY=a" in checkout.gate(status=1)
    checkout.steps(("a", PASS), ("b", PASS))
    checkout.gate(status=1)
    printed = checkout.gate(status=1)
    assert checkout.ran() == ["a", "b", "a"]
    assert "\nFailed:\n  a: a.py::test_sum\n  a: a repeat has passed" in printed and printed.endswith("has FAILED.\n")
    assert "1 failed" in (checkout.folder / "a.log").read_text()
    assert "2 passed" in (checkout.folder / "run-2/a.log").read_text()
    assert "has failed" in checkout.gate("--check", status=1)


def test_a_failed_build_fails_only_the_steps_that_need_it(checkout):
    checkout.append("build/broken", "echo broken >> build/ran; echo no compiler; exit 1")
    needs = ["true", "sh build/broken"]
    checkout.stages(("one", 1, [("a", PASS, needs), ("b", PASS, ["true"])]), ("two", 2, [("c", PASS, needs)]))
    printed = checkout.gate(status=1)
    assert checkout.ran() == ["broken", "b"]
    failures = "".join(f"  {name}: `sh build/broken` ended with status 1\n" for name in "ac")
    assert f"\nFailed:\n{failures}\n" in printed
    assert "no compiler" in (checkout.folder / "c.log").read_text()


@pytest.mark.parametrize(
    ("step", "problem"),
    [
        (("cards", f"{SKIP}; {PASS}"), None),
        (("other", f"{SKIP}; {PASS}"), "does not allow this skip: needs a card: none found"),
        (("cards", f"echo 'SKIPPED [1] a.py:1: needs root'; {PASS}"), "does not allow this skip: needs root"),
        (("cards", "echo 1 passed, 1 skipped in 1s"), "does not allow this skip: no reason given"),
        (("cards", "echo 'XFAIL a.py::a - flaky'; echo 1 passed, 1 xfailed in 1s"), "does not allow this skip: flaky"),
        (("cards", FAIL, ["false"], "needs a card: none found"), None),
        (("cards", PASS, [], "needs root"), "does not allow this skip: needs root"),
        (("cards", f"{SKIP}; echo 3 skipped in 1s"), "no test of this step ran"),
        (("cards", "true"), "no test of this step ran"),
        (("cards", f"{PASS}; exit 3"), "ended with status 3"),
    ],
    ids=[
        *("listed", "listed for another step", "unlisted", "unexplained", "expected to fail without a known fault"),
        *("whole step, listed", "whole step, unlisted", "only listed skips", "nothing ran", "crashed"),
    ],
)
def test_skips_and_empty_steps(checkout, step, problem):
    checkout.steps(step)
    printed = checkout.gate(status=int(bool(problem)))
    assert problem in printed.partition("\nFailed:\n")[2] if problem else "Failed:" not in printed


@pytest.mark.parametrize("file", ["main.go", "new.go", "test/allowed-skips.txt"])
@pytest.mark.parametrize("staged", [False, True])
def test_a_dirty_tree_is_refused(checkout, file, staged):
    checkout.steps(("a", PASS), ("b", PASS))
    checkout.append(file)
    if staged:
        checkout.git("add", file)
    assert f"differ from it: {file}\n" in checkout.gate(status=1)
    assert checkout.ran() == []


@pytest.mark.parametrize("then", ["true", "git -c user.name=a -c user.email=a@localhost commit -qam other"])
def test_nothing_is_recorded_after_the_code_has_changed_during_a_run(checkout, then):
    folder = checkout.folder
    checkout.steps(("a", f"echo more >> main.go; {then}; {PASS}"))
    assert "differ from it: main.go\n" in checkout.gate(status=1)
    assert json.loads((folder / "record.json").read_text())["runs"] == {}


def test_what_failed_seeds_and_fuzz_targets_save_does_not_prevent_resuming(checkout):
    checkout.steps(("seeds", f"echo TestFaults 99 >> test/failed-seeds.txt; {FAIL}"), ("b", PASS))
    checkout.gate("seeds", status=1)
    checkout.append("pkg/wire/testdata/fuzz/FuzzFrames/582528ddfad69eb5")
    checkout.gate("b", status=0)
    assert checkout.ran() == ["seeds", "b"]
    (checkout.root / "test/failed-seeds.txt").write_text("TestFaults 99\n")  # a seed of the commit is gone
    assert "differ from it: test/failed-seeds.txt" in checkout.gate("b", status=1)


def test_another_commit_starts_afresh(checkout):
    checkout.steps(("a", FAIL), ("b", PASS))
    checkout.gate(status=1)
    checkout.commit("main.go")
    checkout.steps(("a", PASS), ("b", PASS))
    checkout.gate(status=0)
    assert checkout.ran() == ["a", "b", "a", "b"]


def test_the_environment_cannot_narrow_the_steps(checkout):
    checkout.steps(("a", f"env > build/env; {PASS}"))
    names = ["ONLY", "MAKEFLAGS", "SEED", "YR_SEED", "YR_BIN", "PYTEST_ADDOPTS", "GTEST_FILTER", "YR_TEST_JAVA"]
    checkout.gate(status=0, **dict.fromkeys(names, "inherited"))
    lines = (checkout.root / "build/env").read_text().splitlines()
    assert [line for line in lines if line.endswith("=inherited")] == ["YR_TEST_JAVA=inherited"]


@pytest.mark.parametrize(
    ("files", "status"),
    [
        ([], 0),
        (["CHANGELOG.md", "docs/install.md"], 0),
        (["main.go", "CHANGELOG.md"], 1),
        (["docs/links_test.go"], 1),
        (["VERSION"], 1),
        (["configs/datasystem/README.md"], 1),
        (["test/testdata/input.md"], 1),
    ],
)
def test_a_release_needs_a_pass_of_the_same_code(checkout, files, status):
    checkout.steps(("a", PASS))
    assert "Run `make gate`" in checkout.gate("--check", status=1)
    checkout.gate(status=0)
    for file in files:
        checkout.commit(file)
    checkout.gate("--check", status=status)


def test_a_release_needs_a_clean_tree_and_a_pass_of_an_ancestor(checkout):
    checkout.steps(("a", PASS))
    checkout.commit("CHANGELOG.md")
    checkout.gate(status=0)
    checkout.append("main.go")
    checkout.gate("--check", status=1)
    checkout.git("reset", "-q", "--hard", "HEAD~")
    checkout.gate("--check", status=1)


def test_a_failure_after_a_change_of_documents_outweighs_the_older_pass(checkout):
    checkout.steps(("docs", PASS), ("b", PASS))
    checkout.gate(status=0)
    checkout.commit("README.md")
    checkout.gate("b", status=0)
    checkout.gate("--check", status=0)
    checkout.steps(("docs", FAIL), ("b", PASS))
    checkout.gate("docs", status=1)
    checkout.gate("--check", status=1)
