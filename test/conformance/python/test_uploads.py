"""Code reaches nodes that lack the program's folders. The nodes share a disk, so each test hides its folder."""

from __future__ import annotations

import importlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yr
from test_runtime_env import wheel

pytestmark = pytest.mark.parametrize("cluster", [3], indirect=True, ids=["three-nodes"])


def elsewhere(function: Any, **runtime_env: Any) -> Any:
    """Return a function that needs more memory than the driver's node has."""
    return yr.invoke(function).options(yr.InvokeOptions(memory=5000, runtime_env=runtime_env))


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def upload() -> None:
    """The first call uploads. It runs on the driver's node."""
    yr.get(yr.invoke(lambda: None).invoke())


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    (folder := tmp_path / "home").mkdir()
    monkeypatch.syspath_prepend(folder)
    yield folder
    for name in [name for name in sys.modules if name.startswith("mine")]:
        del sys.modules[name]


def test_own_modules_replace_missing_and_stale_files(config: yr.Config, home: Path) -> None:
    lazy = "def word():\n    import mine_late\n    return mine_late.WORD"
    write(home, {"mine/__init__.py": "", "mine/words.py": lazy, "mine_late.py": "WORD = 'new'"})
    word = importlib.import_module("mine.words").word
    yr.init(config)
    upload()
    shutil.rmtree(home / "mine")
    write(home, {"mine_late.py": "WORD = 'stale'"})
    inner = elsewhere(lambda: word())
    assert yr.get(elsewhere(lambda: (word(), yr.get(inner.invoke()))).invoke()) == ("new", "new")


def test_working_dir_and_py_modules_reach_functions_and_tasks(config: yr.Config, home: Path) -> None:
    write(home / "work", {"input": "", "secret": "", ".yrignore": "secret"})
    write(home / "lib", {"mine_pkg/__init__.py": "SAYS = 1", "mine_file.py": "SAYS = 2"})
    modules = [home / "lib/mine_pkg", home / "lib/mine_file.py", wheel(home, "mine_wheel", "3")]
    config.runtime_env = {"working_dir": str(home / "work"), "py_modules": modules}
    yr.init(config)
    upload()
    shutil.rmtree(home)

    def look() -> list[Any]:
        files = [name for name in os.listdir() if name[0] != "."]
        return files + [__import__(f"mine_{kind}").SAYS for kind in ("pkg", "file", "wheel")]

    assert yr.get(elsewhere(look).invoke()) == ["input", 1, 2, "3"]
    assert yr.task(project="uploads")(look).start().result() == ["input", 1, 2, "3"]
    with pytest.raises(ValueError, match="/nowhere cannot be uploaded"):
        elsewhere(look, py_modules=["/nowhere"]).invoke()


def test_a_node_without_the_interpreter_uses_its_own(config: yr.Config, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "executable", "/nowhere/bin/python")
    yr.init(config)
    assert yr.get(elsewhere(lambda: sys.version_info[:2]).invoke()) == sys.version_info[:2]


def test_errors_name_the_node_and_both_versions(config: yr.Config, home: Path) -> None:
    site = home / "site-packages"
    write(site, {"mine_gone.py": "__version__ = '1.5'", "mine_old.py": "__version__ = '2.0'\nclass New: ..."})
    write(home, {"mine.py": "import mine_gone, mine_old"})
    sys.path.append(str(site))
    mine = importlib.import_module("mine")
    shutil.rmtree(site)
    write(site, {"mine_old.py": "__version__ = '1.0'"})
    yr.init(config)
    with pytest.raises(RuntimeError, match=r"2001.*node node\d .* lacks what the program has: mine_gone 1.5"):
        yr.get(elsewhere(lambda: mine.__name__).invoke())
    with pytest.raises(AttributeError, match=r"on node node\d .* mine_old is 1.0 here and 2.0 in the program"):
        yr.get(elsewhere(lambda value: None).invoke(mine.mine_old.New()))
    with pytest.raises(ImportError, match=r"mine_gone is missing here and 1\.5 in the program"):
        yr.get(elsewhere(lambda: __import__("mine_gone")).invoke())


@pytest.mark.long
@pytest.mark.parametrize("under_uv_run", [True, False])
def test_uv_builds_the_projects_environment(
    config: yr.Config, home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, under_uv_run: bool
) -> None:
    if not shutil.which("uv"):
        pytest.skip("uv is not installed")
    wheel(tmp_path, "tinyuv", "locked")
    project = "[project]\nname = 'p'\nversion = '1'\ndependencies = ['tinyuv']\n"
    write(home, {"pyproject.toml": f"{project}[tool.uv]\nno-index = true\nfind-links = ['{tmp_path}']\n"})
    config.runtime_env = {"env_vars": {"UV_OFFLINE": "1", "UV_NO_CACHE": "1"}}
    if under_uv_run:
        subprocess.run(["uv", "lock", "--offline", "--no-cache", "--python", sys.executable], cwd=home, check=True)
        for needed in ("cloudpickle", "msgpack"):  # The SDK imports them late, and their folder is hidden below.
            importlib.import_module(needed)
        monkeypatch.setenv("UV_RUN_RECURSION_DEPTH", "1")
        monkeypatch.setattr(sys, "path", [path for path in sys.path if not path.startswith(sys.prefix)])
        monkeypatch.setattr(sys, "prefix", str(home / ".venv"))
        monkeypatch.setattr(sys, "executable", str(home / ".venv/bin/python"))
    else:
        config.runtime_env["uv"] = home
    yr.init(config)
    assert yr.get(elsewhere(lambda: __import__("tinyuv").SAYS).invoke()) == "locked"


@pytest.mark.long
def test_a_member_of_a_uv_workspace_gets_the_locked_packages(config, home, tmp_path):
    if not shutil.which("uv"):
        pytest.skip("uv is not installed")
    wheel(tmp_path, "tinyuv", "locked")
    # Only the root and its lock say where the package is.
    root = f"[tool.uv]\nno-index = true\nfind-links = ['{tmp_path}']\nworkspace.members = ['api', 'base']\n"
    api = "dependencies = ['base']\n[tool.uv.sources]\nbase = { workspace = true }\n"
    write(home, {"pyproject.toml": root})
    for name, rest in {"api": api, "base": "dependencies = ['tinyuv']\n"}.items():
        write(home, {f"{name}/pyproject.toml": f"[project]\nname = '{name}'\nversion = '1'\n{rest}"})
    subprocess.run(["uv", "lock", "--offline", "--no-cache", "--python", sys.executable], cwd=home, check=True)
    config.runtime_env = {"uv": home / "api", "env_vars": {"UV_OFFLINE": "1", "UV_NO_CACHE": "1"}}
    yr.init(config)
    assert yr.get(elsewhere(lambda: __import__("tinyuv").SAYS).invoke()) == "locked"
