"""Private modules that have moved keep their released names, for pickles, nodes and processes of earlier releases."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yr
from yr import _moved

ROOT = Path(__file__).resolve().parents[4]
TODAY = Path(yr.__file__).parents[1]
RELEASE = "db4bfe20"  # 0.5.0

# Prints the name under which a pickle refers to each class and function of the modules in the arguments.
PICKLED_NAMES = """
import importlib, inspect, sys
for name in sys.argv[1:]:
    for value in list(vars(importlib.import_module(name)).values()):
        if (inspect.isclass(value) or inspect.isfunction(value)) and value.__module__.startswith("yr."):
            print(f"{value.__module__}:{value.__qualname__}")
"""
WRITE = """
import pickle, sys, cloudpickle, yr
from yr._core import serialization

def twice(n):
    return 2 * n

def named_like_packages(holder):
    return yr.InvokeOptions(cpu=holder._base + holder._programs + holder._workloads + holder._core.services).cpu

def uses_private_modules():
    return serialization.HEAD_LEN, tasks_package.errors.INVALID, yr._edition.__name__

from yr import _tasks as tasks_package
import yr._tasks.errors, yr._edition
values = {
    "functions": (named_like_packages, uses_private_modules),
    "step": yr.step(retries=2)(twice),
    "task": yr.task(twice),
    "options": yr.InvokeOptions(cpu=300),
    "errors": [yr.tasks.Cancelled("stop"), yr.generator.GeneratorEndError("end")],
    "node": yr.Node,
}
sys.stdout.buffer.write(pickle.dumps((cloudpickle.dumps(values), serialization.encode(values).to_bytes())))
"""
READ = """
import pickle, sys, types
plain, encoded = pickle.load(sys.stdin.buffer)
first = pickle.loads(plain)  # before anything has imported yr
import yr
from yr._core import serialization
for values in first, pickle.loads(encoded[serialization.HEAD_LEN:]):
    holder = types.SimpleNamespace(_base=100, _programs=200, _workloads=300, _core=types.SimpleNamespace(services=400))
    assert values["functions"][0](holder) == 1000
    assert values["functions"][1]()[::2] == (serialization.HEAD_LEN, "yr._edition")
    assert values["step"](4) == 8
    assert type(values["task"]) is type(yr.task(lambda: 0))
    assert values["options"].cpu == 300
    assert [type(e) for e in values["errors"]] == [yr.tasks.Cancelled, yr.generator.GeneratorEndError]
    assert values["node"] is yr.Node
"""


def run(sdk: Path, program: str, *arguments: str, stdin: bytes = b"") -> bytes:
    command, env = [sys.executable, "-c", program, *arguments], {**os.environ, "PYTHONPATH": str(sdk), "YR_EDITION": ""}
    done = subprocess.run(command, input=stdin, env=env, capture_output=True, timeout=120)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    archive = subprocess.run(["git", "archive", f"{RELEASE}:sdk/python", "yr"], cwd=ROOT, capture_output=True)
    if archive.returncode:
        pytest.skip(f"git lacks the release {RELEASE}; run `git fetch --unshallow`")
    folder = tmp_path_factory.mktemp("released")
    subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
    return folder


def modules_of(sdk: Path) -> set[str]:
    names = (".".join(path.relative_to(sdk).with_suffix("").parts) for path in (sdk / "yr").rglob("*.py"))
    return {name.removesuffix(".__init__") for name in names}


def test_the_table_has_exactly_the_released_modules_that_have_moved(released: Path) -> None:
    table = {**_moved.MODULES, **_moved.PACKAGES}
    assert modules_of(released) - modules_of(TODAY) == table.keys()
    assert set(table.values()) <= modules_of(TODAY)


def test_classes_and_functions_are_pickled_under_their_released_names(released: Path) -> None:
    before = set(run(released, PICKLED_NAMES, *_moved.MODULES).decode().split())
    now = set(run(TODAY, PICKLED_NAMES, *_moved.MODULES.values()).decode().split())
    assert "yr._tasks.errors:Cancelled" in before & now
    new_modules = {name.partition(":")[0] for name in now} - modules_of(released)
    assert not {module for module in new_modules if module in _moved.MODULES.values()}


@pytest.mark.parametrize("writer", ["released", "today"])
def test_each_release_reads_what_the_other_has_pickled(released: Path, writer: str) -> None:
    source, target = (released, TODAY) if writer == "released" else (TODAY, released)
    run(target, READ, stdin=run(source, WRITE))


@pytest.mark.parametrize("order", ["released, today", "today, released"])
def test_both_names_give_one_module(order: str) -> None:
    program = f"""
import importlib
from yr._moved import MODULES
for released, today in MODULES.items():
    first, second = map(importlib.import_module, ({order}))
    assert first is second and first.__name__ == first.__spec__.name == released, released
"""
    run(TODAY, program)


def test_threads_that_import_both_names_see_only_whole_modules() -> None:
    program = """
import importlib, sys, threading, yr
from concurrent.futures import ThreadPoolExecutor
sys.setswitchinterval(1e-5)
names = ["yr._tasks.task", "yr._workloads.tasks.handles.task"] * 4
start = threading.Barrier(len(names))
def load(name):
    start.wait()
    return importlib.import_module(name).Task
with ThreadPoolExecutor(len(names)) as pool:
    assert len(set(pool.map(load, names))) == 1
"""
    run(TODAY, program)


@pytest.mark.parametrize("order", ["released, today", "today, released"])
def test_a_finder_that_comes_before_ours_makes_no_second_copy(order: str) -> None:
    program = f"""
import importlib.machinery, sys, yr
sys.meta_path.insert(0, importlib.machinery.PathFinder)
released, today = "yr._tasks.errors", "yr._workloads.tasks.data.errors"
first, second = map(importlib.import_module, ({order}))
assert first is second
"""
    run(TODAY, program)


def test_the_sdk_in_a_zip_file_reads_released_pickles(released: Path, tmp_path: Path) -> None:
    shutil.copytree(TODAY / "yr", tmp_path / "sdk/yr", ignore=shutil.ignore_patterns("__pycache__", "ray", "adapters"))
    archive = shutil.make_archive(str(tmp_path / "sdk"), "zip", tmp_path / "sdk")
    program = READ.replace('"yr._edition"', '"yr._base.edition"') + "assert '.zip' in yr.__file__"
    run(Path(archive), program, stdin=run(released, WRITE))
