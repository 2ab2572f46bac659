"""The gate's real steps: that they leave nothing out and fit their budget, and how their output is read."""

import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "scripts"))
gate_skips, gate_steps, gotests, tiers = map(importlib.import_module, ["gate_skips", "gate_steps", "gotests", "tiers"])

GO_OUTPUT = """\
scripts/build.sh
=== RUN   TestFaults
=== RUN   TestFaults/seed=1
=== RUN   TestFaults/seed=2
    faults_test.go:7: a write was lost
=== RUN   TestFaults/seed=3
    known.go:29: known fault: lost-write
--- FAIL: TestFaults (0.00s)
    --- PASS: TestFaults/seed=1 (0.00s)
    --- FAIL: TestFaults/seed=2 (0.00s)
    --- SKIP: TestFaults/seed=3 (0.00s)
FAIL
FAIL	yr/test/sim	0.003s
=== RUN   TestDisk
    disk_test.go:9: needs root
--- SKIP: TestDisk (0.00s)
PASS
ok  	yr/store	0.003s
"""
# Stands for `go test PACKAGE -run ^$ -fuzz ^TARGET$`.
FAKE_GO = """#!/bin/sh
case $2 in
./pkg/wire) echo 'fuzz: elapsed: 0s'; echo 'Failing input written to testdata'; exit 1 ;;
./store) echo 'testing: warning: no fuzz tests to fuzz' ;;
*) echo 'fuzz: elapsed: 5s' ;;
esac
"""


@pytest.fixture(scope="module")
def stages():
    return gate_steps.stages()


@pytest.fixture(scope="module")
def steps(stages):
    return {step.name: step for stage in stages for step in stage.steps}


def make(*arguments):
    env = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "ONLY", "PART")}
    return subprocess.run(["make", *arguments], cwd=ROOT, env=env, capture_output=True, text=True, check=True).stdout


def test_every_test_target_and_every_step_of_a_tier_is_in_the_gate(steps):
    targets = set(re.findall(r"(?m)^(test-[\w-]+):", make("--print-data-base", "--dry-run", "help")))
    faults = re.search(r"(?m)^soak-faults:.*\n(.*)", (ROOT / "test/soak/Makefile").read_text())[1]
    assert "test-s3" in targets and "soak-sim" in faults
    for target in {"lint", "docs", "fuzz", *targets, *re.findall(r"soak-\w+", faults)} - tiers.tiers().keys():
        assert target in steps, f"add {target} to scripts/gate_steps.py"
        assert target in steps[target].commands[0].argv
    for step in (step for tier in tiers.tiers().values() for step in tier):
        assert steps[step.name].commands == step.commands
        assert set(step.needs) <= set(steps[step.name].needs)


def test_a_target_needs_what_the_gate_keeps_make_from_building(steps):
    lines = {"build": ["scripts/build.sh"], "cpp": ["scripts/cpp.sh build"], "sdks": tiers.SDKS}
    for target, prerequisites in re.findall(r"(?m)^([\w-]+): (.*)", make("--print-data-base", "--dry-run", "help")):
        if target in steps and "make" in steps[target].commands[0].argv:
            wanted = {line for name in prerequisites.split() for line in lines.get(name, [])}
            assert wanted <= set(steps[target].needs), target


def test_the_long_tests_of_all_folders_can_be_collected_together(steps):
    """Other steps collect one folder each, and miss helper modules of two folders that have the same name."""
    # Without its options that leave folders out, the first command collects what a bare `pytest -m long` does.
    argv = [word for word in steps["python-long"].commands[0].argv if not word.startswith("--ignore")]
    collection = subprocess.run([*argv, "--collect-only"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert collection.returncode == 0, collection.stdout


def test_steps_have_distinct_names(stages, steps):
    assert len(steps) == sum(len(stage.steps) for stage in stages)


@pytest.mark.parametrize("part", [1, 2])
def test_a_part_fits_its_budget(stages, part):
    assert all(stage.minutes > 0 and stage.part in (1, 2) for stage in stages)
    assert sum(stage.minutes for stage in stages if stage.part == part) <= gate_steps.PART_MINUTES


@pytest.mark.parametrize(("minutes", "expected"), [((10, 70, 20), 70), ((20, 30, 30), 50)])
def test_steps_side_by_side_take_as_long_as_the_busier_core(minutes, expected):
    stage = gate_steps.side_by_side("long", 2, *((each, tiers.Step(str(each), [])) for each in minutes))
    assert (stage.minutes, stage.steps[0].name) == (expected, str(max(minutes)))


def test_every_fuzz_target_runs_also_after_a_failure(tmp_path):
    search = ["git", "grep", "--untracked", "-oE", r"\bFuzz\w*\(\w+ \*testing\.F\)", "--", "*.go"]
    found = re.findall(r"(?m)^(.*)/[^/]*:(\w+)", subprocess.check_output(search, cwd=ROOT, text=True))
    targets = {f"./{package} {name}" for package, name in found}
    (tmp_path / "go").write_text(FAKE_GO)
    (tmp_path / "go").chmod(0o755)
    env = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    ended = subprocess.run([ROOT / "scripts/fuzz.sh"], env=env, capture_output=True, text=True, check=False)
    outcome = gate_steps.read_fuzzing(ended.stdout)
    assert ended.returncode == 1 and outcome.passed + outcome.failed == len(targets)
    assert set(outcome.failed_tests) == {target for target in targets if target.startswith(("./pkg/wire ", "./store "))}


def test_a_release_asks_the_gate_first():
    assert make("--dry-run", "-s", "release").splitlines() == ["python3 scripts/gate.py --check", "scripts/release.sh"]


def test_the_text_of_go_test_is_counted():
    gotests.build_programs()
    outcome = gate_steps.read_go_text(GO_OUTPUT)
    assert (outcome.passed, outcome.skips, outcome.known_faults) == (1, {"needs root": 1}, {"lost-write": 1})
    assert outcome.failed_tests == ["TestFaults/seed=2 - faults_test.go:7: a write was lost"]


def test_the_output_of_an_emulated_console_is_counted():
    gotests.build_programs()
    assert gate_steps.read_go_text(GO_OUTPUT.replace("\n", "\r\n")).skips == {"needs root": 1}
    outcome = gate_steps.read_pytest("SKIPPED [1] a.py:1: needs root\r\n=== 4 passed, 1 skipped in 9.1s ===\r\n")
    assert (outcome.passed, outcome.skips) == (4, {"needs root": 1})


def test_several_runs_of_pytest_are_added_up():
    run = "= short test summary info =\nSKIPPED [1] a.py:1: needs a card\n4 passed, 1 skipped in 9.1s\n"
    outcome = gate_steps.read_pytest_runs(f"{run}3 passed in 1s\n{run}")
    assert (outcome.passed, outcome.skips) == (11, {"needs a card": 2})
    assert gate_steps.read_pytest(f"{run}3 passed in 1s\n").skips == {}, "the first run is only quoted"


def test_allowed_skips_name_real_steps_and_reasons(steps):
    for line in gate_skips.allowed_skips():
        assert set(line.steps) <= steps.keys()
        text = max(line.reason.split("*"), key=len).strip()
        assert len(text) >= 15, f"{line.reason} allows too much"
        search = ["git", "grep", "-qF", text, "--", "*.py", "*.go", "*.cpp", ":!scripts/tests"]
        assert subprocess.call(search, cwd=ROOT) == 0, f"no test skips with {line.reason}"


@pytest.mark.parametrize("text", ["# Why.\ngo: a\n\ngo: b\n", "# Why.\nneeds root\n"], ids=["no why", "no step"])
def test_an_allowed_skip_has_its_steps_and_an_explanation(tmp_path, monkeypatch, text):
    (tmp_path / "skips").write_text(text)
    monkeypatch.setattr(gate_skips, "FILE", tmp_path / "skips")
    with pytest.raises(ValueError, match="below a comment that says why"):
        gate_skips.allowed_skips()
