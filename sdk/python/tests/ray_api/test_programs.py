"""How programs get yr.ray, and what the package may use."""

import ast
import os
import subprocess
import sys
from pathlib import Path

import pytest
import yr
from node import until

from . import call, module, only_yr, ray

pytestmark = only_yr
LIBRARY = """
import ray
from ray.util.placement_group import placement_group

def served_by():
    assert ray.util.placement_group is placement_group
    print("from the worker")
    return ray.__name__
"""
PROGRAM = """
import subprocess, sys
import library, ray

child = subprocess.check_output([sys.executable, "-c", "import ray.util.queue; print(ray.__name__)"], text=True)
print(f"{__name__} {sys.argv[1:]} {ray.get(ray.remote(library.served_by).remote())} {child}", flush=True)
sys.exit(3)
"""


@pytest.fixture
def run(cluster, tmp_path):
    """Run a command beside a program and its library, with a stand-in for an installed Ray."""
    (tmp_path / "library.py").write_text(LIBRARY)
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "ray.py").write_text("")
    env = {name: value for name, value in os.environ.items() if not name.startswith("YR_")}
    env["YR_MASTER_INFO_PATH"] = cluster.master_info
    env["PYTHONPATH"] += f":{tmp_path / 'site'}"

    def run(*command, status=0):
        done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run


@pytest.mark.parametrize(
    "command",
    [
        ["yr", "ray", "program.py"],
        [sys.executable, "-m", "yr.ray", "program.py"],
        [sys.executable, "-m", "yr.ray", "-m", "program"],
        [sys.executable, "-c", f"import yr.ray; yr.ray.install()\n{PROGRAM}"],
        ["yr", "job", "submit", "--ray", "--working-dir", ".", "--", "python", "program.py"],
    ],
    ids=["command", "file", "module", "install", "job"],
)
def test_ways_to_run_a_program(run, command, cluster):
    if command[1] == "job":
        command = [*command[:3], "--log-dir-prefix", cluster.prefix, *command[3:]]
    output = run(*command, "-x", status=3)
    assert "__main__ ['-x'] yr.ray yr.ray" in output
    assert ") from the worker" in output


ONE_ITEM = """
import ray
@ray.remote(num_returns=1)
def items():
    yield 7
print("result:", ray.get(items.remote()))
"""


@pytest.mark.parametrize("launcher", [["yr", "ray"], ["env", "YR_EDITION=0.5", sys.executable, "-m", "yr.ray"]])
def test_the_command_and_the_edition_have_rays_rules(run, launcher):
    assert run(*launcher, "-c", ONE_ITEM) == "result: 7\n"
    assert run("env", "YR_RAY_STRICT=0", *launcher, "-c", ONE_ITEM) == "result: [7]\n"


def test_the_older_launcher_keeps_its_rules_and_says_so(run):
    output = run(sys.executable, "-m", "yr.ray", "-c", ONE_ITEM)
    assert "result: [7]\n" in output
    assert output.count("In edition 0.5, ") == 1 and "`yr ray`" in output


def test_an_installed_ray_is_shadowed_only_on_request(run):
    program = """
import yr.ray, ray
print("names:", ray.__name__, yr.ray.get(yr.ray.remote(lambda: __import__("ray").__name__).remote()))
yr.ray.install()
"""
    output = run(sys.executable, "-c", program, status=1)
    assert "names: ray ray\n" in output
    assert "Ray is already imported" in output


def test_mistakes_in_the_command(run):
    command = sys.executable, "-m", "yr.ray"
    assert "name a program" in run("yr", "ray", status=2)
    assert "set YR_PYTHON" in run("env", "YR_PYTHON=/missing", "yr", "ray", "program.py", status=1)
    assert "usage:" in run(*command, "-m", status=2)
    assert "missing.py: No such file" in run(*command, "missing.py", status=2)
    assert "ray.serve is not supported" in run(*command, "-c", "from ray import serve", status=1)


def test_only_detached_actors_outlive_their_program(cluster):
    @ray.remote
    class Box:
        def read(self):
            return os.environ["ROUND"]

    address = cluster.server_address
    with ray.init(address, namespace="shared", runtime_env={"env_vars": {"ROUND": "1"}}):
        boxes = [Box.options(name=lifetime, lifetime=lifetime).remote() for lifetime in ("detached", "non_detached")]
        assert ray.get([call.remote(os.getenv, "ROUND"), *(box.read.remote() for box in boxes)]) == ["1"] * 3
    assert not ray.is_initialized()
    with ray.init(f"ray://{address}"):
        assert ray.get(call.remote(os.getenv, "ROUND")) is None
        with pytest.raises(ValueError):
            ray.get_actor("detached")
        until(lambda: ray.util.list_named_actors(True) == [{"name": "detached", "namespace": "shared"}])
        assert ray.get(ray.get_actor("detached", "shared").read.remote()) == "1"


def test_files_and_a_setup_hook(cluster, tmp_path, monkeypatch):
    (tmp_path / "work").mkdir()
    (tmp_path / "work" / "data").write_text("file")
    (tmp_path / "extra.py").write_text("VALUE = 'module'")
    monkeypatch.chdir(tmp_path)
    env = {"working_dir": "work", "py_modules": ["extra.py"]}
    env["worker_process_setup_hook"] = lambda: os.environ.update(SET_BY="hook")

    def read():
        return Path("data").read_text(), __import__("extra").VALUE, os.environ["SET_BY"]

    with ray.init(cluster.server_address, runtime_env=env):
        assert ray.get(call.remote(lambda: ray.get(call.remote(read)))) == ("file", "module", "hook")
        broken = call.options(runtime_env={"worker_process_setup_hook": "missing.hook"})
        with pytest.raises(ray.exceptions.RuntimeEnvSetupError, match="missing"):
            ray.get(broken.remote(int))


def test_a_working_dir_is_a_copy_without_what_git_ignores(cluster, tmp_path):
    for name, text in {"rate": "first", "cache": "", ".gitignore": "cache\n"}.items():
        (tmp_path / name).write_text(text)

    def read():
        return Path("rate").read_text(), Path("cache").exists()

    with ray.init(cluster.server_address, runtime_env={"working_dir": str(tmp_path)}):
        (tmp_path / "rate").write_text("edited")
        assert ray.get(call.remote(lambda: [read(), ray.get(call.remote(read))])) == [("first", False)] * 2
        ray.get(call.remote(lambda: Path("rate").write_text("of a worker")))
    assert (tmp_path / "rate").read_text() == "edited"


def test_flushed_output_without_a_newline_reaches_the_driver(cluster, capsys):
    with ray.init(cluster.server_address):
        ray.get(call.remote(print, "no newline", end="", flush=True))
        until(lambda: "no newline" in capsys.readouterr().out, 5)  # before the idle worker ends


def test_auto_needs_a_running_cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("YR_MASTER_INFO_PATH", str(tmp_path / "none"))
    with pytest.raises(ConnectionError, match="yr start"):
        ray.init("auto")
    with pytest.raises(ValueError):
        ray.init("auto", num_cpus=1)


@pytest.mark.parametrize(
    "use",
    [
        "ray.java_function",
        "ray.util.collective",
        "ray.init(local_mode=True)",
        "call.bind(1)",
        "call.options(runtime_env={'nsight': 'default'})",
        "ray.util.placement_group([{'CPU': 1}], bundle_label_selector=[{'zone': 'a'}])",
        "module('ray.util.multiprocessing').Pool(context='spawn')",
    ],
)
def test_what_is_missing_says_so(use):
    with pytest.raises((AttributeError, NotImplementedError), match=r"is not supported by yr\.ray"):
        eval(use, {"ray": ray, "call": call, "module": module})


def private(name):
    return name.startswith("_") and not name.endswith("__")


def test_the_package_uses_only_the_public_api():
    package = Path(yr.__file__).parent / "ray"
    nodes = [node for path in package.rglob("*.py") for node in ast.walk(ast.parse(path.read_text()))]
    imported = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    imported |= {f"{n.module}.{alias.name}" for n in nodes if isinstance(n, ast.ImportFrom) for alias in n.names}
    of_yr = {name for name in imported if name.startswith("yr.") and not name.startswith("yr.ray")}
    assert "yr.apis" in of_yr
    assert not {name for name in of_yr if "._" in name or "runtime" in name}

    attributes = [node for node in nodes if isinstance(node, ast.Attribute) and private(node.attr)]
    own = {node.attr for node in attributes if isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self"}
    own |= {node.name for node in nodes if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef))}
    own |= {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    own |= {path.stem for path in package.rglob("*")}
    of_the_standard_library = {"_cache", "_event", "_inqueue"}
    foreign = {node.attr for node in attributes} - own - of_the_standard_library
    assert not foreign
