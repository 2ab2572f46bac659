"""`yr deploy FOLDER`, `yr apps` and `yr secrets` on a real node, used from a machine that has only the binary."""

from __future__ import annotations

import json
import os
import pty
import signal
import subprocess
import sys
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from node import TIMEOUT, YR, Node, until

SECRET = "correct-horse-battery"

PYPROJECT = """
[project]
name = "Book_Shop"
version = "1.4"
dependencies = []

[tool.yr]
modules = ["shop.orders"]
env = { MODE = "live" }
secrets = ["PASSWORD"]
memory = "0.25GiB"

[tool.yr.services.api]
entry = "shop.api:handler"
initializer = "begin"
idle-time = "1h"
"""

SCHEDULE = '[tool.yr.schedules.yearly]\ntask = "shop.orders:order"\ncron = "0 0 1 1 *"\nargs = [false]\n'

ORDERS = """
import os, pathlib, yr
from yr import actors
from shop import VERSION

def seen():
    return [VERSION, os.environ["MODE"], os.environ["PASSWORD"][::-1], pathlib.Path("data/price.txt").read_text()]

@yr.task
def order(wait):
    if wait:
        yr.tasks.wait_for("go")
    return seen()

class Cart(actors.Actor[dict]):
    def look(self):
        self.state["looked"] = True
        return seen()
"""

API = """
import importlib.metadata, os, pathlib, time, yr
from shop.orders import Cart, order, seen

def begin(context):
    exec(os.environ.get("ON_START", ""))

def handler(event, context):
    return {"value": eval(event["run"])}
"""


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


class Shop:
    """A project with a src layout, and the commands in its folder."""

    def __init__(self, node: Node, folder: Path) -> None:
        self.node, self.folder, self.token = node, folder, node.token
        write(folder, {"pyproject.toml": PYPROJECT, "src/shop/orders.py": ORDERS, "src/shop/api.py": API})
        self.edit(1)

    def edit(self, version: int) -> None:
        write(self.folder, {"src/shop/__init__.py": f"VERSION = {version}", "data/price.txt": f"${version}"})

    def begin(self, *args: str, **streams: Any) -> subprocess.Popen[str]:
        env = {"HOME": str(self.folder.parent), "YR_TOKEN": self.token, "EXPORTED": "here"}
        env["YR_SERVER_ADDRESS"] = f"http://{self.node.address}"
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **streams}
        return subprocess.Popen([YR, *args], cwd=self.folder, env=env, text=True, **streams)

    def yr(self, *args: str, status: int = 0, stdin: str = "") -> str:
        command = self.begin(*args)
        output, _ = command.communicate(stdin, 2 * TIMEOUT)
        assert command.returncode == status, output
        assert SECRET not in output
        return output

    def run(self, expression: str, name: str = "book-shop") -> Any:
        return json.loads(self.yr("invoke", f"{name}/api", json.dumps({"run": expression})))["value"]

    def shown(self) -> Any:
        return json.loads(self.yr("apps", "show", "-o", "json"))

    def assert_runs(self, version: int, name: str = "book-shop", mode: str = "live", secret: str = SECRET) -> None:
        parts = self.run("[seen(), order.start(False).result(), Cart.named('ada').look()]", name)
        assert parts == 3 * [[version, mode, secret[::-1], f"${version}"]]


@pytest.fixture
def shop(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start(cpu=8000) as node:
        shop = Shop(node, tmp_path_factory.mktemp("ci") / "shop")
        shop.yr("secrets", "set", "PASSWORD", stdin=SECRET + "\n")
        yield shop


def test_all_parts_are_released_rolled_back_and_removed_together(shop):
    write(shop.folder, {"pyproject.toml": PYPROJECT + SCHEDULE, ".env": "PASSWORD=local"})
    assert "book-shop: release 1 is running" in shop.yr("deploy", ".", "--description", "first")
    shop.assert_runs(1)
    assert shop.run("[importlib.metadata.version('book-shop'), os.path.exists('.env')]") == ["1.4", False]
    assert shop.run("os.environ['RUNTIME_MEMORY']") == "256"
    waiting = shop.run("pathlib.Path('kept').write_text('yes') and order.start(True).id")
    for command in ["undeploy", "book-shop/api"], ["rollback", "book-shop/api"]:
        assert "belongs to the application" in shop.yr(*command, status=1)
    assert "`yr apps rollback book-shop`" in shop.yr("rollback", "book-shop", status=1)

    shop.edit(2)
    write(shop.folder, {"pyproject.toml": PYPROJECT + "max = 3"})
    planned = shop.yr("deploy", ".", "--dry-run").splitlines()[:-1]
    assert planned == ["~ code", "~ service api: instances.max 100 -> 3", "- schedule yearly"]
    shop.assert_runs(1)
    shop.yr("deploy", ".")
    shop.assert_runs(2)
    assert "yearly" not in shop.yr("schedules", "list")
    assert shop.run("open('kept').read()") == "yes"
    assert shop.run(f"[(run := yr.tasks.Run({waiting!r})).send('go'), run.result()][1][0]") == 1

    assert "release 3 is running, a copy of release 1" in shop.yr("apps", "rollback")
    shop.assert_runs(1)
    assert "yearly" in shop.yr("schedules", "list")
    assert "rollback to 1: first" in shop.yr("apps", "history")

    assert "and actors (1). Nothing was removed" in shop.yr("apps", "remove", status=1)
    keyboard, terminal = pty.openpty()
    with open(keyboard, "wb", 0) as keys, open(terminal) as stdin:
        keys.write(b"y\n")
        assert "[y/N] book-shop is removed" in shop.begin("apps", "remove", stdin=stdin).communicate()[0]
    for command in "apps list", "secrets list", "list services", "schedules list":
        assert "nothing to show" in shop.yr(*command.split())


def test_a_part_that_fails_changes_nothing_and_shows_no_secret(shop):
    assert "ZeroDivisionError" in shop.yr("deploy", ".", "-e", "ON_START=order.start(False).result(); 1/0", status=1)
    assert "nothing to show" in shop.yr("tasks", "list")
    shop.yr("deploy", ".")
    instance = shop.run("os.getpid()")
    write(shop.folder, {"src/shop/api.py": "def broken("})
    assert "SyntaxError" in shop.yr("deploy", ".", status=1)
    assert shop.run("[os.getpid(), open('src/shop/api.py').read()]") == [instance, API]
    write(shop.folder, {"src/shop/api.py": API})

    shop.edit(2)
    leak = "import os; raise ValueError('cannot log in with ' + os.environ['PASSWORD'])"
    write(shop.folder, {"src/shop/new.py": leak, "pyproject.toml": PYPROJECT + '[tool.yr.parts."shop.new"]'})
    assert "cannot log in with ${PASSWORD}" in shop.yr("deploy", ".", status=1)
    shop.assert_runs(1)

    pid = shop.folder.parent / "pid"
    sibling = f'[tool.yr.services.loop]\ncommand = "echo $$ >{pid}; exec sleep 600"\nno-port = true\nmin = 1\n'
    write(shop.folder, {"pyproject.toml": PYPROJECT + sibling})
    fail_later = f"ON_START=while not os.path.exists('{pid}'): time.sleep(0.01)\n1/0"
    assert "service api: " in shop.yr("deploy", ".", "-e", fail_later, status=1)
    shop.assert_runs(1)
    until(lambda: not Path("/proc", pid.read_text().strip(), "cwd").exists())

    lists = "applications", "functions", "workers", "audit", "tasks", "tasks/projects"
    for path in "actors", "serverless/v1/functions", *(f"yr/v1/{name}" for name in lists):
        assert SECRET not in shop.node.http(f"/{path}"), path
    found = subprocess.run(["grep", "-rlsF", SECRET, shop.node.prefix], capture_output=True, text=True)
    assert found.stdout == ""


@pytest.mark.long
def test_staging_and_other_tenants_have_their_own_parts_and_secrets(shop):
    shop.yr("deploy", ".")
    shop.edit(2)
    assert "yr secrets set PASSWORD --app shop-staging" in shop.yr("deploy", ".", "--name", "shop-staging", status=1)
    write(shop.folder, {"staging.vars": "PASSWORD='of staging'\nMODE=test"})
    shop.yr("deploy", ".", "--name", "shop-staging", "--env-file", "staging.vars", "-e", "EXPORTED")
    shop.assert_runs(2, "shop-staging", "test", "of staging")
    assert shop.run("[os.environ['EXPORTED'], os.path.exists('staging.vars')]", "shop-staging") == ["here", False]
    shop.yr("apps", "remove", "shop-staging", "--yes")

    issued = shop.yr("token", "create", "--tenant", "bank", "--role", "developer", "-o", "json")
    shop.token = json.loads(issued)["token"]
    assert "nothing to show" in shop.yr("apps", "list")
    shop.yr("secrets", "set", "PASSWORD=of bank")
    shop.yr("deploy", ".")
    shop.assert_runs(2, secret="of bank")
    shop.yr("apps", "remove", "--yes")
    shop.token = shop.node.token
    shop.assert_runs(1)


@pytest.mark.long
def test_an_interrupted_release_a_restart_and_a_restore_keep_the_application(shop):
    shop.yr("deploy", ".")
    shop.edit(2)
    mark = shop.folder.parent / "starting"
    deploying = shop.begin("deploy", ".", "-e", f"ON_START=open('{mark}', 'w'); time.sleep(600)")
    until(mark.exists)
    deploying.send_signal(signal.SIGINT)
    deploying.communicate()
    until(lambda: shop.shown()["state"] == "ready")
    shop.assert_runs(1)

    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: shop.yr("deploy", "."), range(3)))
    assert shop.shown()["release"]["number"] == 4
    backup = str(shop.folder.parent / "backup")
    shop.node.yr("backup", backup)
    shop.node.stop()
    shop.node.start(cpu=8000)
    shop.assert_runs(2)

    shop.node.stop()
    os.rename(shop.node.prefix / "data", shop.node.prefix / "lost")
    shop.node.env["YR_TOKEN"] = shop.token
    shop.node.yr("restore", backup)
    shop.node.start(cpu=8000)
    shop.yr("apps", "rollback", "--to", "1")
    shop.assert_runs(1)


def publish(folder: Path, name: str, version: str, requires: str = "") -> None:
    folder.mkdir(exist_ok=True)
    info = f"{name}-{version}.dist-info"
    with zipfile.ZipFile(folder / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", f"VERSION = {version!r}")
        wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{requires}")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")


@pytest.mark.long
def test_a_member_of_a_uv_workspace_gets_its_siblings_and_the_locked_versions(shop):
    root, dependencies = shop.folder.parent, 'dependencies = ["billing", "openyuanrong"]'
    workspace = '[tool.uv]\nno-index = true\nfind-links = ["wheels"]\nworkspace.members = ["shop", "libs/*"]\n'
    files = {
        "pyproject.toml": workspace + "sources.billing.workspace = true",
        "libs/billing/pyproject.toml": '[project]\nname = "billing"\nversion = "1"\ndependencies = ["ledger>=1"]',
        "libs/billing/src/billing.py": "from ledger import VERSION",
        "shop/pyproject.toml": PYPROJECT.replace("dependencies = []", dependencies),
    }
    write(root, files)
    publish(root / "wheels", "ledger", "1.0", "Requires-Dist: openyuanrong\n")
    publish(root / "wheels", "openyuanrong", "9.9.9")
    assert "run `uv lock`" in shop.yr("deploy", ".", status=1)
    shop.node.run(sys.executable, "-m", "uv", "lock", "--offline", "--directory", root, "--python", sys.executable)
    publish(root / "wheels", "ledger", "2.0")
    assert "+ package ledger==1.0" in shop.yr("deploy", ".")
    assert shop.run("[__import__('billing').VERSION, importlib.util.find_spec('openyuanrong')]") == ["1.0", None]
    shop.assert_runs(1)


def test_jobs_and_single_functions_take_the_same_options(shop):
    write(shop.folder, {"vars": "A=1", "one.py": "import os\ndef handler(e, c): return dict(os.environ)"})
    options = ["--env-file", "vars", "-e", "EXPORTED", "--memory", "0.5GiB", "--gpu", "0"]
    assert "for 2 cores write 2000" in shop.yr("deploy", "one.py", *options, "--cpu", "2")
    env = json.loads(shop.yr("invoke", "one"))
    assert [env["A"], env["EXPORTED"], env["RUNTIME_MEMORY"]] == ["1", "here", "512"]
    assert "1 here 3" in shop.yr("job", "submit", *options, "--priority", "3", "echo $A $EXPORTED $YR_PRIORITY")
    assert "GPU" in shop.yr("deploy", "one.py", "--name", "large", "--gpu", "1")


@pytest.mark.long
def test_watch_releases_each_edit_and_survives_a_mistake(shop):
    output = shop.folder / "output.txt"
    with output.open("w") as file, shop.begin("deploy", ".", "--watch", stdout=file) as watching:
        try:
            until(lambda: "release 1 is running" in output.read_text())
            assert shop.run("print('from the handler') or os.path.exists('output.txt')") is False
            until(lambda: "from the handler" in output.read_text())
            write(shop.folder, {"pyproject.toml": PYPROJECT + "publik = true"})
            until(lambda: "did you mean public?" in output.read_text())
            write(shop.folder, {"pyproject.toml": PYPROJECT.replace("live", "edited")})
            until(lambda: "release 2 is running" in output.read_text())
            assert shop.run("os.environ['MODE']") == "edited"
        finally:
            watching.terminate()


def test_a_failed_first_release_keeps_an_older_project_of_its_name(shop):
    script = "import yr; yr.init(); yr.task(name='older', project='book-shop', cron='0 0 1 1 *')(lambda: 1).deploy()"
    shop.node.run(sys.executable, "-c", script)
    shop.yr("deploy", ".", "-e", "ON_START=1/0", status=1)
    assert "older" in shop.yr("schedules", "list")
