"""test/known-faults.txt and the tests that are expected to fail name the same faults."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
EFFECTS = {"loss", "wrong", "repeat", "hang", "exposure", "error", "leak"}
LINES = [line.split(maxsplit=2) for line in (ROOT / "test/known-faults.txt").read_text().splitlines() if line[0] != "#"]


def search(pattern):
    files = ["*.py", "*.go", ":!scripts/tests", ":!conftest.py"]
    command = ["git", "grep", "--untracked", "-hE", pattern, "--", *files]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout


def test_each_line_has_a_new_name_an_effect_and_a_sentence():
    assert len({name for name, _, _ in LINES}) == len(LINES)
    assert [name for name, effect, text in LINES if effect not in EFFECTS or not text.endswith(".")] == []


def test_each_fault_has_a_test_and_each_such_test_a_line():
    marks = re.findall(r'(?:known_fault\(|known\.Fault\(\w+, )"([^"]+)"', search(r"known_fault\(|known\.Fault\("))
    programs = [path.stem.partition(".")[0] for path in (ROOT / "test/mixed/known").glob("*.json")]
    assert {*marks, *programs} == {name for name, _, _ in LINES}


def test_no_test_is_expected_to_fail_in_another_way():
    assert search(r"pytest\.(mark\.)?xfail") == ""
