"""The layer `interpreter` of tasks, and its limits."""

import ast
import types
from pathlib import Path

import pytest
from yr._workloads.tasks import interpreter
from yr._workloads.tasks.interpreter import blocked

# Outside of the layer `interpreter`, no code uses a private attribute of something with one of these names.
OPAQUE = {"attempt", "asyncio", "futures", "handle", "loop", "thread", "threading", "timer"}


def private_uses(path):
    return [
        ast.unparse(node)
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Attribute) and node.attr.startswith("_") and not node.attr.startswith("__")
        if ast.unparse(node.value).rpartition(".")[2].lstrip("_") in OPAQUE
    ]


def test_only_the_interpreter_uses_private_names_of_asyncio_and_threads():
    layer = Path(interpreter.__file__).parent
    assert {path.parent for path in layer.parent.rglob("*.py") if private_uses(path)} == {layer}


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
