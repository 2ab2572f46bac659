"""Runs the last two releases' own end-to-end tests, taken from git, against today's binary and Python SDK.

    pytest -m long test/released -k "0.5.0 and tasks"

A released test that fails shows a break, unless differences.py lists it. A release's files and the whole output stay in
pytest's temporary folder, where a failed test can be run again alone.
"""

from __future__ import annotations

import collections
import dataclasses
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
from differences import DIFFERENCES, SETTINGS, Difference, Setting

# The released suites have their own timeouts.
pytestmark = [pytest.mark.long, pytest.mark.timeout(0)]

ROOT = Path(__file__).resolve().parents[2]
RELEASES = {"0.4.0": "6a98b5f3", "0.5.0": "db4bfe20"}
PYTEST_SUITES = {
    # test_install.py builds a wheel from the release's sources, so it tests nothing of today.
    "sdk": ["sdk/python/tests/system", "--ignore=sdk/python/tests/system/test_install.py"],
    "data": ["sdk/python/tests/datasystem"],
    "conformance": ["test/conformance"],
    "tasks": ["test/tasks"],
}
SERVICE_FILES = ["serv*_test.go", "deploy_test.go", "releases_test.go", "app*_test.go"]  # in test/
SHOWN = 3000  # characters of one failure


@dataclasses.dataclass
class Results:
    """The outcomes of a suite's tests, by their names."""

    passed: set[str] = dataclasses.field(default_factory=set)
    skipped: set[str] = dataclasses.field(default_factory=set)
    failed: dict[str, str] = dataclasses.field(default_factory=dict)  # with their messages


def check_out(commit: str, tree: Path, binary: Path) -> None:
    """Write a release's files, with today's binary and SDK in the places where its tests look for their own."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True)
    assert archive.returncode == 0, f"git lacks the release {commit}; run `git fetch --unshallow`: {archive.stderr!r}"
    subprocess.run(["tar", "-xC", tree], input=archive.stdout, check=True)
    for package in "sdk/python/yr", "sdk/python/datasystem":
        shutil.rmtree(tree / package)
        shutil.copytree(ROOT / package, tree / package, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / "VERSION", tree)
    (tree / "build").mkdir()
    shutil.copy(binary, tree / "build/yr")
    (tree / "build/tools").symlink_to(ROOT / "build/tools")


def insert(setting: Setting, tree: Path) -> None:
    text = (tree / setting.file).read_text()
    assert text.count(setting.after) == 1, f"{setting.file} must have {setting.after!r} once; correct differences.py"
    (tree / setting.file).write_text(text.replace(setting.after, setting.after + setting.inserted))


def run(tree: Path, *command: str) -> str:
    """Run a suite at its everyday length, and return its output. The status 1 means that tests have failed."""
    env = {name: value for name, value in os.environ.items() if name not in ("YR_LONG", "PYTHONPATH", "PYTEST_ADDOPTS")}
    env.pop("YR_EDITION", None)  # a release's tests name their own edition, or none
    env.update(YR_BIN=str(tree / "build/yr"), YR_TEST_PYTHON=sys.executable, CGO_ENABLED="0")
    with open(tree / "output.log", "w") as log:
        status = subprocess.run(command, cwd=tree, env=env, stdout=log, stderr=log).returncode
    output = (tree / "output.log").read_text(errors="replace")
    assert status in (0, 1), f"the suite in {tree} ended with the status {status}:\n{output[-SHOWN:]}"
    return output


def run_pytest(tree: Path, arguments: list[str]) -> Results:
    options = ["-v", "--tb=short", "--continue-on-collection-errors", "--junit-xml=results.xml"]
    run(tree, sys.executable, "-m", "pytest", *options, *arguments)
    results = Results()
    for case in ElementTree.parse(tree / "results.xml").iter("testcase"):
        name = f"{case.attrib['classname'].rpartition('.')[2]}::{case.attrib['name']}"
        if failures := [*case.iter("failure"), *case.iter("error")]:
            results.failed[name] = results.failed.get(name, "") + "".join(one.text or "" for one in failures)
        elif case.find("skipped") is not None:
            results.skipped.add(name)
        else:
            results.passed.add(name)
    return results


def service_tests(tree: Path) -> list[str]:
    sources = "".join(file.read_text() for pattern in SERVICE_FILES for file in (tree / "test").glob(pattern))
    return re.findall(r"(?m)^func (Test\w+)", sources)


def run_go(tree: Path, tests: list[str]) -> Results:
    options = ["-json", "-trimpath", "-vet=off", "-count=1", "-timeout=40m", f"-run=^({'|'.join(tests)})$"]
    output = run(tree, "go", "test", *options, "./test")
    outcomes = dict.fromkeys(tests, "run")  # a test that never ends has failed, as after a panic
    printed: dict[str, str] = collections.defaultdict(str)
    for event in (json.loads(line) for line in output.splitlines() if line.startswith("{")):
        name = event.get("Test", "")
        printed[name] += event.get("Output", "")
        if name and event["Action"] in ("run", "pass", "skip", "fail"):
            outcomes[name] = event["Action"]
    results = Results()
    for name, outcome in outcomes.items():
        subtest_failed = any(other.startswith(f"{name}/") and outcomes[other] == "fail" for other in outcomes)
        if outcome == "pass":
            results.passed.add(name)
        elif outcome == "skip":
            results.skipped.add(name)
        elif outcome == "run" or not subtest_failed or "Error Trace:" in printed[name]:
            results.failed[name] = printed[name] or printed[""]
    return results


def unexpected(results: Results, differences: list[Difference]) -> list[str]:
    """Describe the failures that are not listed, and the listed differences that did not occur."""
    listed = {one.test: one for one in differences}
    problems = [
        f"{name} fails, and differences.py does not list this failure:\n{message[:SHOWN]}"
        for name, message in results.failed.items()
        if name not in listed or listed[name].message not in message
    ]
    gone = listed.keys() - results.failed.keys() - results.skipped
    return problems + [f"{name} does not fail; remove it from differences.py" for name in sorted(gone)]


@pytest.mark.parametrize("suite", ["services", *PYTEST_SUITES])
@pytest.mark.parametrize("release", RELEASES)
def test_suite(release: str, suite: str, binary: Path, tmp_path: Path) -> None:
    check_out(RELEASES[release], tmp_path, binary)
    for setting in SETTINGS.get(release, []):
        insert(setting, tmp_path)
    differences = DIFFERENCES.get((release, suite), [])
    is_go = suite == "services"
    results = run_go(tmp_path, service_tests(tmp_path)) if is_go else run_pytest(tmp_path, PYTEST_SUITES[suite])
    print(f"{len(results.passed)} passed, {len(results.failed)} failed; skipped: {sorted(results.skipped)}")
    if problems := unexpected(results, differences):
        pytest.fail("\n\n".join([*problems, f"The logs are in {tmp_path}."]), pytrace=False)
    assert results.passed, f"no test has passed; see {tmp_path}/output.log"


def test_a_difference_excuses_only_its_own_failure() -> None:
    listed = [Difference("a", "no attribute '_x'", "It uses a private name.")]
    assert not unexpected(Results(failed={"a": "yr has no attribute '_x'"}), listed)
    assert "does not list" in unexpected(Results(failed={"a": "1 != 2"}), listed)[0]
    assert "does not list" in unexpected(Results(failed={"b": "yr has no attribute '_x'"}), listed)[0]
    assert "remove it" in unexpected(Results(passed={"a"}), listed)[0]


def test_every_difference_belongs_to_a_suite_that_runs() -> None:
    assert all(release in RELEASES and suite in ("services", *PYTEST_SUITES) for release, suite in DIFFERENCES)
    assert SETTINGS.keys() <= RELEASES.keys()
