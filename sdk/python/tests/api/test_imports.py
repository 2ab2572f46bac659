"""Who needs whom: no module needs itself by way of others, and workers and programs load what is theirs."""

from __future__ import annotations

import ast
import subprocess
import sys
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import yr

ROOT = Path(yr.__file__).parent
MODULES = {
    ".".join(path.relative_to(ROOT.parent).with_suffix("").parts).removesuffix(".__init__"): path
    for path in ROOT.rglob("*.py")
}
# Outside of yr._core, what a worker loads before it has any user code.
OF_BOTH = {
    "yr",
    "yr._booleans",
    "yr._code",
    "yr._edition",
    "yr._edition_table",
    "yr._python_version",
    "yr._reads",
    "yr._recipe",
    "yr.decorator",
    "yr.decorator._class_name",
    "yr.err_type",
    "yr.exception",
    "yr.generator",
    "yr.log",
    "yr.object_ref",
}


def imported(name, path):
    """Yield the modules of this package that a file imports, in functions too, but not for types alone."""
    package = name if path.name == "__init__.py" else name.rpartition(".")[0]
    pending = [ast.parse(path.read_text())]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            pending += node.orelse
        elif isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names if alias.name in MODULES)
        elif isinstance(node, ast.ImportFrom):
            above = package.rsplit(".", node.level - 1)[0] if node.level else ""
            base = ".".join(filter(None, (above, node.module)))
            for alias in node.names:
                yield from [found for found in (f"{base}.{alias.name}", base) if found in MODULES][:1]
        else:
            pending += ast.iter_child_nodes(node)


def test_no_module_needs_itself():
    needs = {name: set(imported(name, path)) - {name} for name, path in MODULES.items()}
    assert "yr._core.wire" in needs["yr._core.session"]
    try:
        TopologicalSorter(needs).prepare()
    except CycleError as e:
        raise AssertionError(" is needed by ".join(e.args[1])) from None


def loaded_by(statement):
    program = f"import sys\n{statement}\nprint(*(name for name in sys.modules if name.split('.')[0] == 'yr'))"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30, check=True)
    return set(done.stdout.split())


def test_a_worker_loads_nothing_of_programs():
    loaded = loaded_by("import yr._worker.main")
    assert {name for name in loaded if not name.startswith(("yr._core", "yr._worker"))} == OF_BOTH


def test_what_takes_long_to_load_waits_until_it_is_used():
    program = "import sys, yr._worker.main, yr.apis, yr.cluster_mode_runtime; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30, check=True)
    assert not {"asyncio", "http.client", "ssl"} & set(done.stdout.split())


def test_a_program_loads_nothing_of_workers():
    loaded = loaded_by("import yr.apis, yr.cluster_mode_runtime, yr.checkpoint, yr.fcc")
    assert not {name for name in loaded if name.startswith("yr._worker")}
