"""Workers and programs load what is theirs. ``.importlinter`` has the layers."""

from __future__ import annotations

import ast
import subprocess
import sys
from pathlib import Path

import yr
from yr._moved import EMPTY_PACKAGES, PACKAGES

# Outside of _base, _core and _worker, the files that a worker loads before it has any user code.
OF_BOTH = {
    "__init__.py",
    "_moved.py",
    "_programs/__init__.py",
    "_programs/code.py",
    "_programs/reads.py",
    "decorator/__init__.py",
    "decorator/_class_name.py",
    "err_type.py",
    "exception.py",
    "generator.py",
    "log.py",
    "object_ref.py",
}
# From Python 3.15 on, `import yr` loads the packages that have no code.
EMPTY_FILES = {"/".join([*name.split(".")[1:], "__init__.py"]) for name in EMPTY_PACKAGES if name not in PACKAGES}
OF_IMPORT = {"__init__.py", *(["_moved.py", *EMPTY_FILES] if sys.version_info >= (3, 15) else [])}
PRINT_FILES = """
import os, sys, yr
files = (getattr(module, "__file__", None) for name, module in sys.modules.items() if name.split(".")[0] == "yr")
print(*(os.path.relpath(file, yr.__path__[0]) for file in files if file))
"""


def loaded_by(statement):
    program = statement + PRINT_FILES
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30, check=True)
    return set(done.stdout.split())


def test_a_worker_loads_nothing_of_programs():
    loaded = loaded_by("import yr._worker.main")
    outside = {name for name in loaded if not name.startswith(("_base/", "_core/", "_worker/"))}
    assert outside - OF_IMPORT == OF_BOTH - OF_IMPORT


def test_what_takes_long_to_load_waits_until_it_is_used():
    program = "import sys, yr._worker.main, yr.apis, yr.cluster_mode_runtime; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30, check=True)
    assert not {"asyncio", "http.client", "ssl"} & set(done.stdout.split())


def test_a_program_loads_nothing_of_workers():
    loaded = loaded_by("import yr.apis, yr.cluster_mode_runtime, yr.checkpoint, yr.fcc")
    assert not {name for name in loaded if name.startswith("_worker/")}


def test_importing_yr_loads_no_other_file():
    assert loaded_by("import yr") == OF_IMPORT


def test_the_packages_that_count_as_empty_have_only_a_docstring():
    for file in EMPTY_FILES:
        assert len(ast.parse(Path(yr.__path__[0], file).read_text()).body) <= 1, file
