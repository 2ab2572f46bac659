"""Threads may use any parts of the SDK for the first time at once. YR_SEED and YR_SEEDS choose other seeds."""

from __future__ import annotations

import os
import random
import subprocess
import sys

import pytest
import yr
from yr import _moved

FIRST_SEED = int(os.environ.get("YR_SEED") or 1)
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("YR_SEEDS") or 5))

# Statements that can be a thread's first use of the SDK. Pickles import moved modules by their released names.
PUBLIC_NAMES = [f"yr.{name}" for name in yr._LAZY_EXPORTS]
PUBLIC_MODULES = [f"import yr.{name}" for name in ("actors", "datasystem", "ray", "sandbox", "tasks", "testing")]
PICKLED_MODULES = [f"import {name}" for name in _moved.MODULES if name.startswith("yr._tasks.")]

RUN_AT_ONCE = """
import faulthandler, sys, threading, yr
faulthandler.dump_traceback_later(60, exit=True)
sys.setswitchinterval(1e-5)
start, finished = threading.Barrier(len(sys.argv) - 1), []
def use(statement):
    start.wait()
    exec(statement, {"yr": yr})
    finished.append(statement)
threads = [threading.Thread(target=use, args=(statement,)) for statement in sys.argv[1:]]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert len(finished) == len(threads)
"""

# Prints each module that is imported from within a finder of the SDK.
IMPORTS_OF_FINDERS = """
import sys, yr
class Observer:
    def find_spec(name, path=None, target=None):
        frame = sys._getframe(1)
        while frame:
            if frame.f_code.co_name == "find_spec" and frame.f_code.co_filename.startswith(yr.__path__[0]):
                print(name)
            frame = frame.f_back
sys.meta_path.insert(1, Observer)
exec(sys.argv[1])
"""


def run(*arguments: str) -> str:
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    # Without the module `site`, no .pth file imports parts of the standard library in advance.
    done = subprocess.run([sys.executable, "-S", "-c", *arguments], env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("seed", SEEDS)
def test_first_uses_in_several_threads_neither_hang_nor_fail(seed: int) -> None:
    draw = random.Random(seed).choices
    run(RUN_AT_ONCE, *draw(PUBLIC_NAMES, k=8), *draw(PUBLIC_MODULES, k=2), *draw(PICKLED_MODULES, k=2))


@pytest.mark.parametrize(
    "statement",
    [
        "import yr._base.units",
        "import yr._tasks.errors",
        "import yr.ray; yr.ray.install(); import ray.util.queue, importlib.util; importlib.util.find_spec('ray.dag')",
    ],
)
def test_a_finder_imports_no_module_that_another_thread_could_be_importing(statement: str) -> None:
    """A finder runs under the global import lock, which the other thread needs in order to finish that module."""
    assert set(run(IMPORTS_OF_FINDERS, statement).split()) <= {"yr._moved"}
