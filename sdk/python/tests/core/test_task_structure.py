"""The linter of the layers of yr._tasks, and the limits of its layer `interpreter`."""

import runpy
import types
from pathlib import Path

import pytest
from yr._tasks import interpreter
from yr._tasks.interpreter import blocked


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"journal": "if TYPE_CHECKING:\n from .attempt import Attempt"}, "journal.py imports attempt"),
        ({"steps": "def f():\n import yr._tasks.worker"}, "steps.py imports worker"),
        ({"steps": "from . import undo", "undo": "from yr._tasks import steps"}, "a cycle"),
        ({"steps": "self._loop._ready"}, "steps.py:1 uses the private name _ready"),
        ({"new": ""}, "new.py is in no layer"),
    ],
)
def test_the_linter_finds_a_violation(tmp_path, files, expected):
    for name, source in files.items():
        (tmp_path / f"{name}.py").write_text(source)
    (found,) = runpy.run_path(str(Path(__file__).parents[4] / "scripts/task_layers.py"))["problems"](tmp_path)
    assert found.startswith(expected)


def test_an_untested_python_is_accepted_only_if_its_waits_are_recognized(monkeypatch):
    monkeypatch.setattr(blocked, "_NEWEST_TESTED", (3, 0))
    blocked.check_version()
    monkeypatch.setattr(blocked, "_frames", lambda _: [])
    with pytest.raises(RuntimeError, match="cannot inspect the asyncio of Python 3"):
        blocked.check_version()


@pytest.mark.parametrize(("items", "depth", "is_found"), [(1000, 1, True), (1001, 1, False), (1, 20_000, False)])
def test_the_search_for_the_tasks_of_clients_is_bounded(items, depth, is_found):
    task = held = Exception()
    for _ in range(depth):
        held = (held,) * items
    assert bool(interpreter.retained([task], types.SimpleNamespace(__globals__={"client": held}))) == is_found
