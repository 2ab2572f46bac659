"""Workers and programs load what is theirs. ``.importlinter`` has the layers."""

from __future__ import annotations

import subprocess
import sys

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
    assert {name for name in loaded if not name.startswith(("_base/", "_core/", "_worker/"))} == OF_BOTH


def test_what_takes_long_to_load_waits_until_it_is_used():
    program = "import sys, yr._worker.main, yr.apis, yr.cluster_mode_runtime; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30, check=True)
    assert not {"asyncio", "http.client", "ssl"} & set(done.stdout.split())


def test_a_program_loads_nothing_of_workers():
    loaded = loaded_by("import yr.apis, yr.cluster_mode_runtime, yr.checkpoint, yr.fcc")
    assert not {name for name in loaded if name.startswith("_worker/")}


def test_importing_yr_loads_no_other_file():
    assert loaded_by("import yr") == {"__init__.py"}
