"""make lint: checks that the modules of yr._tasks import in one direction, also inside functions and for types."""

from __future__ import annotations

import ast
import importlib.util
import sys
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent.parent / "sdk/python/yr/_tasks"
# From the bottom up. A module imports only from its own layer and those before it. A subpackage counts as one module.
LAYERS = {
    "data": """
        __init__ client door errors journal nesting outbox output protocol references schedules step_keys
        classes exceptions fingerprint histories json_arguments modules values
        move_check rematch rows shapes stored_fields
        databases transactions
        database_nesting database_results database_slots
    """,
    "interpreter": "interpreter",
    "steps": """
        attempt branches calls futures jobs loops nondeterminism sequencer stops variables
        legacy_steps operations outputs plain_steps replies steps streams undo waits
        database_steps repeated_writes
    """,
    "worker": "execution host runners worker",
    "handles": "commits messages origin run task",
}
# Outside of the layer "interpreter", no code uses a private attribute of something with one of these names.
OPAQUE = {"attempt", "asyncio", "futures", "handle", "loop", "thread", "threading", "timer"}


def imports(tree: ast.AST, package: str) -> Iterator[str]:
    """Yield the modules of yr._tasks that a file imports."""
    for node in ast.walk(tree):
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            base = ""
            if isinstance(node, ast.ImportFrom):
                base = importlib.util.resolve_name("." * node.level + (node.module or ""), package) + "."
            names = (base + alias.name for alias in node.names)
            yield from (name.split(".")[2] for name in names if name.startswith("yr._tasks."))


def private_uses(tree: ast.AST) -> Iterator[ast.Attribute]:
    """Yield the uses of private attributes of attempts, asyncio and threads."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and node.attr.startswith("_") and not node.attr.startswith("__"):
            owner = ast.unparse(node.value).rpartition(".")[2].lstrip("_")
            if owner in OPAQUE:
                yield node


def problems(root: Path) -> Iterator[str]:
    """Yield a message for each violation in a package."""
    level = {module: at for at, modules in enumerate(LAYERS.values()) for module in modules.split()}
    graph: dict[str, set[str]] = {}
    for path in sorted(one.relative_to(root) for one in root.rglob("*.py")):
        module, tree = path.parts[0].removesuffix(".py"), ast.parse((root / path).read_text())
        if module not in level:
            yield f"{path} is in no layer; add it to scripts/task_layers.py"
            continue
        needs = set(imports(tree, ".".join(("yr._tasks", *path.parts[:-1])))) - {module}
        graph.setdefault(module, set()).update(needs)
        for other in sorted(needs):
            if level.get(other, 0) > level[module]:
                yield f"{path} imports {other}, which is in a higher layer"
        if module != "interpreter":
            yield from (f"{path}:{node.lineno} uses the private name {node.attr}" for node in private_uses(tree))
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as e:
        yield "a cycle: " + " is imported by ".join(e.args[1])


if __name__ == "__main__":
    sys.exit("\n".join(problems(PACKAGE)) or 0)
