"""A release gets the Python and the versions that its project names. The real uv and Poetry write the lock files."""

from __future__ import annotations

import functools
import hashlib
import http.server
import itertools
import os
import re
import sys
import threading
import zipfile
from pathlib import Path

import cloudpickle
import msgpack
import pytest
from node import ROOT, Node
from packaging.requirements import Requirement
from test_applications import PYPROJECT, SECRET, Shop, publish, shop, write  # noqa: F401

# ruff: noqa: F811
pytestmark = pytest.mark.long

TOOLS = ROOT / "build" / "tools"
OTHER = "3.9" if sys.version_info[:2] == (3, 15) else "3.15"


def depending_on(*requirements: str) -> str:
    return PYPROJECT.replace("dependencies = []", f'requires-python = ">=3.9"\ndependencies = {list(requirements)}')


def uv(shop: Shop, *args: str) -> str:
    return shop.node.run(sys.executable, "-m", "uv", *args, "--no-cache", "--python", sys.executable, cwd=shop.folder)


def node_with_another_python(prefix: Path, tmp_path: Path) -> Node:
    wheels = tmp_path / "wheels"
    publish(wheels, "ledger", "1.0")
    for module in cloudpickle, msgpack:
        publish(wheels, module.__name__, "9")
        with zipfile.ZipFile(next(wheels.glob(f"{module.__name__}-*")), "a") as wheel:
            for file in Path(module.__file__).parent.glob("*.py"):
                wheel.write(file, f"{module.__name__}/{file.name}")
    path = f"{tmp_path}/bare/bin:{os.defpath}"
    node = Node(prefix, YR_PYTHON=sys.executable, PIP_FIND_LINKS=str(wheels), PATH=path)
    node.run(TOOLS / f"python{OTHER}" / "bin" / "python", "-m", "venv", "--without-pip", tmp_path / "bare")
    return node


def test_every_part_runs_on_the_named_python_although_it_lacks_cloudpickle(tmp_path_factory, tmp_path):
    with node_with_another_python(tmp_path_factory.mktemp("yr"), tmp_path).start() as node:
        shop = Shop(node, tmp_path / "shop")
        shop.yr("secrets", "set", f"PASSWORD={SECRET}")
        write(shop.folder, {"src/shop/__init__.py": "import sys; VERSION = '%d.%d' % sys.version_info[:2]"})
        for version, files in [
            ("{}.{}".format(*sys.version_info), {"pyproject.toml": depending_on()}),
            (OTHER, {".python-version": OTHER}),
            (OTHER, {"pyproject.toml": depending_on("ledger").replace("[tool.yr]", f'[tool.yr]\npython = "{OTHER}"')}),
        ]:
            write(shop.folder, {**files, "data/price.txt": f"${version}"})
            shop.yr("deploy", ".")
            shop.assert_runs(version)
            assert shop.run("yr.get(yr.invoke(lambda: seen()[0]).invoke())") == version
            assert shop.yr("apps", "run", "python -V").startswith(f"Python {version}.")
        write(shop.folder, {"pyproject.toml": depending_on(), ".python-version": "3.40"})
        assert "`uv python install 3.40`" in shop.yr("deploy", ".", status=1)
        shop.assert_runs(OTHER)


def test_a_single_service_with_packages_gets_its_runtime(tmp_path_factory, tmp_path):
    node = node_with_another_python(tmp_path_factory.mktemp("yr"), tmp_path)
    node.run(
        sys.executable, "-m", "uv", "pip", "install", "--no-index", "-p", tmp_path / "bare", *tmp_path.glob("wheels/*")
    )
    del node.env["YR_PYTHON"]
    node.env["PATH"] = f"{Path(sys.executable).parent}:{node.env['PATH']}"
    write(tmp_path, {"code/one.py": "import sys\ndef handler(event, context): return sys.version"})
    with node.start():
        node.yr("deploy", tmp_path / "code/one.py", "--runtime", f"python{OTHER}", "--pip", "ledger")
        assert node.yr("invoke", "one").strip('"').startswith(f"{OTHER}.")


def selected(requirements: str, environment: dict[str, str]) -> set[tuple[str, ...]]:
    """Returns the pinned packages that apply in an environment, with their hashes."""
    found = set()
    for line in re.findall(r"^\w.*", requirements.replace("\\\n", ""), re.M):
        text, *hashes = map(str.strip, line.split("--hash="))
        pin = Requirement(text)
        if not pin.marker or pin.marker.evaluate(environment):
            found.add((f"{pin.name}{pin.specifier}", *sorted(hashes)))
    return found


def test_each_lock_file_selects_what_uv_exports(shop, index, tmp_path):
    needs = ["array<2; python_version < '3.11'", "array>=2; python_version >= '3.11'", "loop; extra == 'fast'"]
    offer(tmp_path, "web", "1", "Provides-Extra: fast\n" + "".join(f"Requires-Dist: {line}\n" for line in needs))
    offer(tmp_path, "loop", "1", "Requires-Dist: web\nRequires-Dist: colors; sys_platform == 'win32'\n")
    offer(tmp_path, "array", "1", "Requires-Dist: colors\n")
    for name in "array", "colors", "pdf", "linter":
        offer(tmp_path, name, "2")
    project = depending_on("web", "web[fast]; sys_platform != 'darwin'").replace(
        "[tool.yr]", '[tool.yr]\nextras = ["a"]'
    )
    project += '[project.optional-dependencies]\na = ["pdf"]\nb = ["linter"]\n[dependency-groups]\ndev = ["linter"]\n'
    project += f'[[tool.uv.index]]\nurl = "{index}"\ndefault = true\n'
    project = project.replace("MODE", "PIP_NO_INDEX = 0, MODE")
    write(shop.folder, {"pyproject.toml": project})
    export = ["export", "--no-dev", "--extra", "a", "--no-emit-project"]
    theirs = uv(shop, *export)
    uv(shop, *export, "-o", "pylock.toml")
    assert "--hash=sha256:" in theirs
    offer(tmp_path, "pdf", "3")
    for lock in "uv.lock", "pylock.toml", "requirements.txt":
        if lock == "requirements.txt":
            named = project.replace("[tool.yr]", f'[tool.yr]\nrequirements = "{lock}"')
            write(shop.folder, {"pyproject.toml": named, lock: f"--index-url {index}\n{theirs}"})
        shop.yr("deploy", ".")
        assert shop.run("__import__('pdf').VERSION") == "2"
        ours = shop.yr("apps", "run", "cat .yr/locked-*")
        for platform, python in itertools.product(["linux", "win32", "darwin"], ["3.9", "3.11", "3.14"]):
            environment = {"sys_platform": platform, "python_version": python, "python_full_version": f"{python}.1"}
            assert selected(ours, environment) == selected(theirs, environment) != set()
        (shop.folder / lock).unlink()


def offer(top: Path, name: str, version: str, requires: str = "") -> None:
    """Adds a wheel to the index."""
    publish(top / name, name, version, requires)
    hashes = {wheel.name: hashlib.sha256(wheel.read_bytes()).hexdigest() for wheel in top.glob(f"{name}/*.whl")}
    links = [f'<a href="{file}#sha256={digest}">{file}</a>' for file, digest in hashes.items()]
    (top / name / "index.html").write_text("".join(links))


@pytest.fixture
def index(tmp_path):
    """The URL of a package index on loopback that serves tmp_path."""
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_poetry_lock_gives_its_versions_and_path_dependencies(shop, index, tmp_path):
    project = f"""[tool.poetry]
package-mode = false
source = [{{ name = "own", url = "{index}" }}]
dependencies = {{ python = "^3.9", ledger = ">=1", billing = {{ path = "../billing", develop = true }} }}
group.dev.dependencies.linter = "*"
[tool.yr]
name = "book-shop"
{PYPROJECT.partition("[tool.yr]")[2].replace("MODE", "PIP_NO_INDEX = 0, MODE")}"""
    billing = {"pyproject.toml": '[project]\nname = "billing"\nversion = "1"', "billing.py": "from ledger import *"}
    write(shop.folder.parent / "billing", billing)
    write(shop.folder, {"pyproject.toml": project})
    for name in "ledger", "linter":
        offer(tmp_path, name, "1.0")
    env = {"PATH": f"{TOOLS}/poetry/bin:{os.defpath}", "POETRY_CACHE_DIR": str(tmp_path / "cache")}
    shop.node.run("poetry", "lock", cwd=shop.folder, env=env)
    offer(tmp_path, "ledger", "2.0")
    assert "+ package ledger==1.0" in shop.node.yr("deploy", shop.folder, env=env)
    assert shop.run("[__import__('billing').VERSION, importlib.util.find_spec('linter')]") == ["1.0", None]
    write(shop.folder, {"pyproject.toml": project.replace(">=1", ">=2")})
    assert "poetry lock" in shop.node.yr("deploy", shop.folder, env=env, status=1)
