"""Boolean environment variables."""

import re
from pathlib import Path

import pytest
from yr._base.booleans import variable_is_on
from yr._workloads.tasks.steps import variables
from yr.ray import _strict

ROOT = Path(__file__).resolve().parents[4]
ROWS = map(str.split, (ROOT / "testdata/values/booleans.txt").read_text().splitlines())
WORDS = {row[0]: row[1:] for row in ROWS}


@pytest.mark.parametrize("meaning", ["on", "off"])
def test_both_strict_modes_take_the_same_words(monkeypatch, meaning):
    for word in WORDS[meaning]:
        monkeypatch.setenv("YR_STRICT", word)
        monkeypatch.setenv("YR_RAY_STRICT", f" {word}\r")
        assert variables.is_strict() == _strict.is_strict() == (meaning == "on"), word


@pytest.mark.parametrize("default", [True, False])
def test_an_unknown_word_gives_the_default_and_one_warning(capsys, default):
    for word in ["", *WORDS["default"]]:
        assert variable_is_on("SWITCH", default, {"SWITCH": word}) is default
    assert capsys.readouterr().err.count("SWITCH is neither true nor false") == 1


def test_an_unknown_word_keeps_tasks_strict(monkeypatch):
    monkeypatch.setenv("YR_STRICT", "enabled")
    assert variables.is_strict()


def test_no_source_compares_a_variable_with_a_boolean_word():
    read = r"(environ\.get|[Gg]etenv|Env|Variable)\([^()]*\)(\.\w+\(\))*|\b(Env|env|Environment)\[[^]]*\]"
    comparison = re.compile(rf'({read}) (==|!=|in|not in) \(?"(0|1|true|false)"')
    numbers = ("sequenceVariable", "_THREAD_COUNTS")
    folders = "agent cli cmd daemon gateway master pkg scheduler sdk store workloads"
    found = [
        f"{path}: {line}"
        for folder in folders.split()
        for path in (ROOT / folder).rglob("*")
        if path.suffix in (".go", ".py", ".cpp") and not re.search("test|node_modules", str(path.relative_to(ROOT)))
        for line in path.read_text().splitlines()
        if '"' in line and comparison.search(line) and not any(name in line for name in numbers)
    ]
    assert not found, "use variable_is_on, yr.IsOn or core::VariableIsOn"
