"""A release runs with the packages and the files that it was checked with."""

import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import zipfile
from pathlib import Path

import pytest
from node import ROOT, Node
from test_applications import write

PROJECT = '[tool.yr]\nname = "shop"\nmodules = ["shop"]\nservices.web.entry = "shop:handle"\n'
CODE = """
import pathlib, yr
def value(text):
    return eval(text, {"use": __import__, "beside": pathlib.Path(__file__).with_name})
@yr.task
def in_task(text):
    return value(text)
@yr.invoke
def in_function(text):
    return value(text)
class Clerk(yr.actors.Actor[dict]):
    def look(self, text: str):
        return value(text)
def handle(event, context):
    text = event["text"]
    if not event["everywhere"]:
        return [value(text)]
    parts = [in_task.start(text).result(), Clerk.named("a").look(text), yr.get(in_function.invoke(text))]
    return [value(text), *parts]
"""


class Site:
    """A project, a folder of wheels, and a node that installs from nowhere else."""

    def __init__(self, node, top):
        self.node, self.top, self.folder = node, top, top / "shop"
        write(self.folder, {"pyproject.toml": PROJECT, "shop.py": CODE})

    def publish(self, name, version, needs="", body="", tag="py3-none-any"):
        info, file = f"{name}-{version}.dist-info", self.top / f"{name}-{version}-{tag}.whl"
        with zipfile.ZipFile(file, "w") as wheel:
            wheel.writestr(f"{name}.py", f"VERSION = {version!r}\n{body}")
            metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
            wheel.writestr(f"{info}/METADATA", metadata + (needs and f"Requires-Dist: {needs}\n"))
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{info}/RECORD", "")
        return hashlib.sha256(file.read_bytes()).hexdigest()

    def yr(self, *args, status=0):
        command = [os.environ["YR_BIN"], "--log-dir-prefix", self.node.prefix, *args]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, input="", timeout=200)
        assert done.returncode == status, done.stderr
        return done.stdout + done.stderr

    def ask(self, text, everywhere=False):
        [answer] = set(json.loads(self.yr("invoke", "shop/web", json.dumps({"text": text, "everywhere": everywhere}))))
        return answer

    def environments(self):
        return [path for path in (self.node.prefix / "envs").iterdir() if path.is_symlink()]

    def lose_environments(self):
        """Makes the node install again, as a new or a restored one does."""
        for link in self.environments():
            link.unlink()


@pytest.fixture
def python():
    return sys.executable


@pytest.fixture
def site(tmp_path_factory, python):
    top = tmp_path_factory.mktemp("exact")
    node = Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=python, PIP_NO_INDEX="1", PIP_FIND_LINKS=str(top))
    with node.start(cpu=8000):
        yield Site(node, top)


def test_packages_are_installed_once_and_come_back_in_the_same_versions(site):
    site.publish("prices", "1.0", needs="taxes")
    digest = site.publish("taxes", "1.0")
    write(site.folder, {"requirements.txt": "prices"})
    site.yr("deploy", ".")
    version = "use('taxes').VERSION"
    assert site.ask(version, everywhere=True) == "1.0"
    assert len(site.environments()) == 1
    assert f"taxes==1.0 # pinned sha256={digest}" in site.yr("apps", "show", "-o", "json")

    site.publish("taxes", "2.0")
    assert "no differences" in site.yr("deploy", ".")
    assert "~ package taxes: 1.0 -> 2.0" in site.yr("deploy", ".", "--upgrade")
    assert site.ask(version) == "2.0"
    site.lose_environments()
    site.yr("apps", "rollback")
    assert site.ask(version, everywhere=True) == "1.0"

    site.publish("taxes", "2.0", body="# another file with the same name")
    refusal = site.yr("apps", "rollback", status=1)
    assert "DO NOT MATCH THE HASHES" in refusal and "`yr deploy --upgrade`" in refusal
    assert site.ask(version) == "1.0"


BUILD_TOOL = """
import zipfile
def build_wheel(folder, *_, **__):
    with zipfile.ZipFile(folder + "/rates-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("rates.py", f"TOOL = {VERSION!r}")
        wheel.writestr("rates-1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: rates\\nVersion: 1")
        wheel.writestr("rates-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true")
        wheel.writestr("rates-1.dist-info/RECORD", "")
    return "rates-1-py3-none-any.whl"
"""


@pytest.mark.long
def test_a_source_archive_is_built_again_with_the_same_tools(site):
    write(site.top / "source", {"pyproject.toml": '[build-system]\nrequires = ["tool"]\nbuild-backend = "tool"'})
    with tarfile.open(site.top / "rates-1.tar.gz", "w:gz") as archive:
        archive.add(site.top / "source", "rates-1")
    site.publish("tool", "1.0", body=BUILD_TOOL)
    write(site.folder, {"requirements.txt": "rates"})
    site.yr("deploy", ".")
    site.publish("tool", "2.0", body=BUILD_TOOL)
    site.yr("deploy", ".", "--upgrade")
    assert site.ask("use('rates').TOOL") == "2.0"
    site.lose_environments()
    site.yr("apps", "rollback")
    assert site.ask("use('rates').TOOL") == "1.0"
    (site.top / "tool-2.0-py3-none-any.whl").unlink()
    site.lose_environments()
    assert "tool==2.0" in site.yr("apps", "rollback", status=1)


@pytest.mark.long
@pytest.mark.parametrize("checked_on", ["{python}-{machine}-glibc2.1", "cpython-30-{machine}-glibc2.1"])
def test_the_hash_of_a_compiled_wheel_is_checked_on_another_platform(tmp_path, checked_on):
    def install(*pins):
        subprocess.run([sys.executable, "-m", "venv", "--clear", "--without-pip", home], check=True)
        (next(home.glob("lib/*/site-*")) / "pip.pth").write_text(sysconfig.get_path("purelib"))
        command = ["-m", "pip", "install", "--no-index", "--find-links", str(tmp_path)]
        plan = {"command": command, "installs": [["rates"]], "lines": ["rates"], "options": [], "server": False}
        (home / "plan.json").write_text(json.dumps({**plan, "pins": pins}))
        script = ROOT / "agent/launch/pyenv/release.py"
        return subprocess.run([home / "bin/python", "-I", script], capture_output=True, text=True)

    site, home, tag = Site(None, tmp_path), tmp_path / "environment", f"py3-none-linux_{platform.machine()}"
    site.publish("rates", "1", tag=tag)
    assert install().returncode == 0
    [pin] = json.loads((home / "installed.json").read_text())["pins"]
    other = checked_on.format(python=sys.implementation.cache_tag, machine=platform.machine())
    pin = re.sub(r" on=\S+", f" on={other}", pin)
    assert install(pin).returncode == 0
    site.publish("rates", "1", tag=tag, body="# another file with the same name")
    assert "`yr deploy --upgrade`" in install(pin).stderr


@pytest.mark.long
def test_a_branch_stays_at_its_commit_and_an_outside_folder_is_uploaded(site):
    backend = "import glob, shutil\ndef build_wheel(to, *_, **__):\n    shutil.copy(f := glob.glob('*.whl')[0], to)\n"
    build = '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]'

    def commit(name, body):
        write(site.top / name, {"pyproject.toml": build, "backend.py": backend + "    return f"})
        site.publish(name, "1", body=body)
        wheel = f"{name}-1-py3-none-any.whl"
        shutil.move(site.top / wheel, site.top / name / wheel)
        script = "git init -qb main; git add .; git -c user.name=a -c user.email=a@example.com commit -qm change"
        subprocess.run(["sh", "-ec", script], cwd=site.top / name, check=True)

    commit("rates", "RATE = 1")
    commit("lib", "RATE = 10")
    write(site.folder, {"requirements.txt": f"rates @ git+file://localhost{site.top}/rates@main\n-e ../lib"})
    assert "packages: " in site.yr("deploy", ".")
    assert len(site.environments()) == 1
    commit("rates", "RATE = 2")
    site.lose_environments()
    assert site.yr("apps", "run", "python", "-c", "import lib, rates; print(lib.RATE + rates.RATE)") == "11\n"


@pytest.mark.long
class TestWithABarePython:
    """The node's Python has pip and the SDK's dependencies, and no web server."""

    @pytest.fixture
    def python(self, tmp_path):
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path], check=True)
        for name in "pip", "cloudpickle", "msgpack":
            shutil.copytree(Path(sysconfig.get_path("purelib"), name), next(tmp_path.glob("lib/*/site-*")) / name)
        return str(tmp_path / "bin/python")

    def test_the_web_server_joins_the_first_environment(self, site):
        for name in "prices", "uvicorn", "httptools", "uvloop", "a2wsgi":
            site.publish(name, "1.0")
        write(site.folder, {"requirements.txt": "prices"})
        site.yr("deploy", ".")
        assert len(site.environments()) == 1
        site.publish("a2wsgi", "2.0")
        site.lose_environments()
        assert site.yr("apps", "run", "python", "-c", "import a2wsgi; print(a2wsgi.VERSION)") == "1.0\n"

    def test_an_upgrade_of_the_nodes_package_waits_for_the_next_release(self, site, python):
        def install(version):
            site.publish("prices", version)
            subprocess.run([python, "-m", "pip", "install", "-qU", "--no-index", "-f", site.top, "prices"], check=True)

        install("1.0")
        write(site.folder, {"requirements.txt": "prices"})
        site.yr("deploy", ".")
        install("2.0")
        assert site.yr("apps", "run", "python", "-c", "import prices; print(prices.VERSION)") == "1.0\n"
        assert "~ package prices: 1.0 -> 2.0" in site.yr("deploy", ".")


@pytest.mark.long
class TestWithALinkedPython:
    @pytest.fixture
    def python(self, tmp_path):
        (tmp_path / "python3").symlink_to(Path(sys.executable).resolve())
        subprocess.run([tmp_path / "python3", "-m", "venv", "--without-pip", tmp_path / "own"], check=True)
        (next(tmp_path.glob("own/lib/*/site-*")) / "tests.pth").write_text(sysconfig.get_path("purelib"))
        return str(tmp_path / "own/bin/python")

    def test_an_environment_looks_for_its_library_beside_the_real_interpreter(self, site):
        site.publish("prices", "1.0")
        write(site.folder, {"requirements.txt": "prices"})
        site.yr("deploy", ".")
        assert site.ask("use('sys')._home") == str(Path(sys.executable).resolve().parent)


def test_commands_find_the_projects_console_scripts(site):
    commands = 'release = "till 0"\nservices.till = { command = "till 600", no-port = true, min = 1, min-uptime = 1 }'
    project = f'{PROJECT}{commands}\n[project]\nname = "shop"\nscripts.till = "cash:Till.run"'
    code = "import sys, time\nclass Till:\n    def run(): print('is open'); time.sleep(int(sys.argv[1]))"
    write(site.folder, {"pyproject.toml": project, "src/cash.py": code})
    assert "is open" in site.yr("deploy", ".")


MODELS = "open('model.txt').read() + beside('model.txt').read_text()"


def overwrite_and_release(site):
    write(site.folder, {"model.txt": "1"})
    site.yr("deploy", ".")
    site.ask("[open(path, 'w').write('x') for path in ('model.txt', 'own.txt', beside('model.txt'))][0]")
    write(site.folder, {"model.txt": "2"})
    return site.yr("deploy", ".")


def test_a_release_and_a_rollback_replace_a_changed_file(site):
    assert "\n  model.txt\nThe release replaces them" in overwrite_and_release(site)
    assert site.ask(MODELS) == "22"
    site.yr("apps", "run", "rm model.txt; mkdir model.txt")
    assert "The release replaces them" in site.yr("apps", "rollback")
    assert site.ask(MODELS) == "11"
    assert site.yr("apps", "run", "cat own.txt; find ../shop.replaced -type f -exec cat {} +") == "xx"
    assert "has changed files" not in site.yr("deploy", ".")


@pytest.mark.edition("")
def test_without_an_edition_a_changed_file_stays_and_is_named(site):
    assert "\n  model.txt\nThe release does not replace them" in overwrite_and_release(site)
    assert site.ask(MODELS) == "x2"


@pytest.mark.parametrize(
    ("name", "limit", "command"),
    [
        ("requirements.txt", "4 MiB", "deploy ."),
        ("pyproject.toml", "4 MiB", "deploy ."),
        (".python-version", "64 KiB", "deploy ."),
        ("uv.lock", "32 MiB", "deploy ."),
        ("pylock.toml", "32 MiB", "deploy ."),
        ("variables", "4 MiB", "deploy . --env-file variables"),
        ("/dev/stdin", "4 MiB", "deploy . --env-file /dev/stdin"),
        ("token", "64 KiB", "apps list --address 127.0.0.1:1 --token-file token"),
    ],
)
def test_a_file_above_its_limit_is_refused_by_name(tmp_path, name, limit, command):
    write(tmp_path, {"pyproject.toml": PROJECT + '[project]\nname = "shop"\n', "shop.py": ""})
    with open(tmp_path / Path(name).name, "a") as file:
        file.truncate(8 << 30)
    script = f"yes A=b | yr --log-dir-prefix none {command}"
    done = subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode != 0 and f"{name} is too large: the limit is {limit}" in done.stderr
