"""``runtime_env``: packages, directories and variables that a worker finds around the user's code."""

from __future__ import annotations

import os
import sys
import zipfile
from pathlib import Path

import pytest
import yr


def wheel(directory: Path, name: str, says: str) -> str:
    """Write a package whose module says something; nothing is asked of an index."""
    path = directory / f"{name}-1.0-py3-none-any.whl"
    info = f"{name}-1.0.dist-info"
    with zipfile.ZipFile(path, "w") as file:
        file.writestr(f"{name}.py", f"SAYS = {says!r}\n")
        file.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        file.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        file.writestr(f"{info}/RECORD", "")
    return str(path)


def options(runtime_env, **more) -> yr.InvokeOptions:
    """Options with a ``runtime_env``."""
    return yr.InvokeOptions(runtime_env=runtime_env, **more)


# Installing takes seconds, so each of these tests runs on one size of cluster.
one_node = pytest.mark.parametrize("cluster", [1], indirect=True, ids=["one-node"])
three_nodes = pytest.mark.parametrize("cluster", [3], indirect=True, ids=["three-nodes"])


@yr.invoke
def environment(*names):
    """What the worker's environment has under these names, and its directory."""
    return os.getcwd(), [os.environ.get(name) for name in names]


@yr.invoke
def import_it(name):
    """What a package says, and whether numpy of the base interpreter is there too."""
    import importlib

    import numpy

    return importlib.import_module(name).SAYS, numpy.ones(2).sum()


@one_node
def test_packages_are_installed_for_the_calls_that_ask_for_them(driver, tmp_path):
    wanted = options({"pip": ["--no-index", wheel(tmp_path, "tinyone", "hello")]})
    asked = import_it.create_opts_wrapper(wanted)
    assert yr.get([asked.invoke("tinyone"), asked.invoke("tinyone")]) == [("hello", 2.0)] * 2
    with pytest.raises(ModuleNotFoundError):
        yr.get(import_it.invoke("tinyone"))


@three_nodes
def test_a_worker_on_another_node_has_them_too(driver, tmp_path):
    packages = {"pip": ["--no-index", wheel(tmp_path, "tinyfar", "far")]}
    wanted = options(packages, memory=5000)  # more than the first node has
    assert yr.get(import_it.create_opts_wrapper(wanted).invoke("tinyfar")) == ("far", 2.0)
    assert yr.get(environment.create_opts_wrapper(wanted).invoke("NODE_ID"))[1] != ["node0"]


@one_node
def test_what_pip_says_reaches_the_caller(driver):
    wanted = options({"pip": ["--no-index", "no-such-package==7"]})
    with pytest.raises(RuntimeError, match="No matching distribution found for no-such-package==7"):
        yr.get(environment.create_opts_wrapper(wanted).invoke())


def test_the_jobs_runtime_env_holds_for_functions_that_say_nothing_else(config, tmp_path):
    config.runtime_env = {"working_dir": str(tmp_path), "env_vars": {"A": "job", "B": "job"}}
    yr.init(config)
    assert yr.get(environment.invoke("A", "B")) == (str(tmp_path), ["job", "job"])
    own = environment.create_opts_wrapper(
        options({"env_vars": {"A": "function", "C": "function"}}, env_vars={"C": "mine"})
    )
    assert yr.get(own.invoke("A", "B", "C")) == (str(tmp_path), ["function", "job", "mine"])


def test_modules_of_the_working_directory_can_be_imported(driver, tmp_path):
    (tmp_path / "only_there.py").write_text("SAYS = 'found'")
    there = import_it.create_opts_wrapper(options({"working_dir": str(tmp_path)}))
    assert yr.get(there.invoke("only_there"))[0] == "found"
    with pytest.raises(RuntimeError, match="working_dir /nowhere is no directory on this node"):
        yr.get(environment.create_opts_wrapper(options({"working_dir": "/nowhere"})).invoke())


def test_a_conda_environment_runs_the_worker(driver, tmp_path, monkeypatch):
    """Conda itself is not needed for an environment that is there; this one is laid out like one."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "conda").touch(0o755)
    there = tmp_path / "envs" / "mine" / "bin" / "python"
    there.parent.mkdir(parents=True)
    there.write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
    there.chmod(0o755)
    monkeypatch.setenv("YR_CONDA_HOME", str(tmp_path))
    found = yr.get(
        environment.create_opts_wrapper(options({"conda": "mine"})).invoke("CONDA_DEFAULT_ENV", "CONDA_PREFIX")
    )
    assert found[1] == ["mine", str(there.parent.parent)]


@yr.instance
class Writer:
    """Writes into its own directory and into the one that it shares."""

    def write(self):
        """Write a file into each; return where."""
        own, shared = os.environ["INSTANCE_WORK_DIR"], os.environ["SHARED_DIRECTORY_PATH"]
        for directory in (own, shared):
            (Path(directory) / "note").write_text("x")
        return own, shared


def test_directories_go_with_the_instances_that_asked_for_them(driver, tmp_path):
    wanted = options({"shared_dir": {"name": "notes"}}, custom_extensions={"DELEGATE_DIRECTORY_INFO": str(tmp_path)})
    writer = Writer.options(wanted).invoke()
    own, shared = yr.get(writer.write.invoke())
    assert Path(own).parent == tmp_path
    assert (Path(shared) / "note").exists()
    writer.terminate(is_sync=True)
    for _ in range(500):
        if not Path(own).exists():
            return
        yr.wait([yr.put(1)], timeout=1)
    raise AssertionError(f"{own} is still there")
