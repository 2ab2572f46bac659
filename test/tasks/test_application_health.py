"""Health checks, refused releases, lasting folders and graceful stops of applications on real nodes."""

from __future__ import annotations

import contextlib
import json
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from node import Node, until

pytestmark = pytest.mark.long

SITE = """
import json, os, pathlib, sqlite3, urllib.parse, wsgiref.simple_server
BASE = pathlib.Path(__file__).resolve().parent

def order():
    with sqlite3.connect(BASE / "db.sqlite3") as db:
        db.execute("create table if not exists orders (n)")
        return db.execute("insert into orders values (1)").lastrowid

def app(environ, start_response):
    path, status, headers = environ["PATH_INFO"], STATUS, []
    if path == "/":
        status, headers = 302, [("Location", "login")]
    elif path == "/health" and environ["HTTP_HOST"] != "shop.example":
        status = 400
    elif path == "/health" and os.path.exists("sick"):
        status = 503
    start_response(f"{status} -", headers)
    return [json.dumps(eval(urllib.parse.unquote(environ["QUERY_STRING"]) or "VERSION")).encode()]

def handler(event, context):
    assert STATUS == 200, f"cannot handle {event}"

if __name__ == "__main__":
    wsgiref.simple_server.make_server("127.0.0.1", int(os.environ["PORT"]), app).serve_forever()
"""

# Like Celery's, the child dies of SIGTERM, and the parent lets it finish its job.
WORKER = """
import os, pathlib, signal, sys, time
marks = pathlib.Path(sys.argv[1])
if not os.fork():
    while not (marks / "finish").exists():
        time.sleep(0.02)
    (marks / "done").touch()
    os._exit(0)
signal.signal(signal.SIGTERM, lambda *_: (marks / "signaled").touch())
(marks / "working").touch()
os.wait()
"""

PARTS = """
import os, yr
from yr import actors

@yr.task
def look():
    return [os.environ["NODE_ID"], os.listdir(os.path.dirname(__file__) + "/media")]

class Album(actors.Actor[dict]):
    def look(self):
        return [os.environ["NODE_ID"], os.listdir("media")]

def both():
    open("media/photo", "w").close()
    return [look.start().result(), Album.named("one").look()]
"""

ENTRY, COMMAND = 'entry = "shop:app"\n', f'command = "{sys.executable} -B shop.py"\n'
BACKGROUND = "no-port = true\nmin = 1\nmin-uptime = 1\n"
both_kinds = pytest.mark.parametrize("kind", [ENTRY, COMMAND], ids=["entry", "command"])


class Shop:
    def __init__(self, node: Node, folder: Path) -> None:
        self.node, self.folder, self.version = node, folder, 0
        folder.mkdir()

    def deploy(self, service: str, *flags: str, top: str = "", answers: int = 200, status: int = 0) -> str:
        """Releases the next version, and returns both streams of the command."""
        self.version += 1
        (self.folder / "shop.py").write_text(f"VERSION, STATUS = {self.version}, {answers}" + SITE)
        (self.folder / "pyproject.toml").write_text(f'[tool.yr]\nname="shop"\n{top}\n[tool.yr.services.web]\n{service}')
        command = *self.node.command, "deploy", self.folder, *flags, "--log-dir-prefix", self.node.prefix
        return self.node.run("sh", "-c", '"$@" 2>&1', "sh", *command, status=status)

    def run(self, expression: str = "", name: str = "shop") -> Any:
        return json.loads(self.node.http(f"/apps/{name}/web/run?{expression}"))

    def shown(self) -> str:
        return self.node.yr("apps", "show", "shop")

    @contextlib.contextmanager
    def visitors(self) -> Iterator[set[int]]:
        """Sends requests that must all succeed, and yields the versions that have answered."""
        versions, done = set(), threading.Event()

        def visit() -> None:
            while not done.wait(0.002):
                versions.add(self.run())

        with ThreadPoolExecutor() as threads:
            visiting = [threads.submit(visit) for _ in range(3)]
            try:
                yield versions
            finally:
                done.set()
                for visitor in visiting:
                    visitor.result()


def start(folder: Path, name: str, *options: str, **more: Any) -> Node:
    values = {"node_id": name, "frontend.public_port": 0, "actors.ports": ""}
    return Node(folder, YR_PYTHON=sys.executable).start(*options, values=values, **more)


@pytest.fixture
def shop(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> Iterator[Shop]:
    with start(tmp_path_factory.mktemp("a"), "a", cpu=2000) as node:
        yield Shop(node, tmp_path / "shop")


@both_kinds
def test_no_request_fails_during_a_release_or_a_refused_release(shop: Shop, kind: str) -> None:
    shop.deploy(kind)
    with shop.visitors() as versions:
        until(lambda: 1 in versions)
        refusal = shop.deploy(kind, answers=500, status=1)
        assert "/login answers with status 500" in refusal and "ready-path" in refusal
        assert "release 2 is running" in shop.deploy(kind)
        until(lambda: 3 in versions)
    assert versions == {1, 3}
    assert "release 2, ready" in shop.shown()

    shop.deploy(kind, "--allow-server-errors", answers=500)
    assert [shop.node.ask("GET", "/apps/shop/web/login")[0] for _ in range(3)] == [500] * 3
    until(lambda: "degraded\nservice web: 3 of 3 requests have failed" in shop.shown())
    assert "degraded" in shop.node.yr("apps", "list")
    assert "the previous release failed too" in shop.deploy(kind, answers=500)
    shop.deploy(kind)
    assert "release 5, ready" in shop.shown()


@both_kinds
def test_a_ready_path_is_asked_with_the_host_name_before_and_after_the_switch(shop: Shop, kind: str) -> None:
    service = kind + 'hosts = ["shop.example"]\nready-path = "/health"\nmin = 1\n'
    shop.deploy(service)
    with shop.visitors() as versions:
        refusal = shop.deploy(service + "initializer-timeout = 10", answers=500, status=1)
    assert "/health answers with status 500" in refusal and "0@" not in refusal
    assert versions == {1}
    sick = Path(shop.run("os.getcwd()"), "sick")
    sick.touch()
    until(lambda: "degraded\nservice web: an instance fails its health check" in shop.shown())
    sick.unlink()
    until(lambda: "release 1, ready" in shop.shown())


def test_a_handler_is_checked_with_an_event(shop: Shop) -> None:
    service = 'entry = "shop:handler"\nready-event = "[7]"\n'
    shop.deploy(service)
    assert "cannot handle [7]" in shop.deploy(service, answers=500, status=1)
    assert "replace ready-event with ready-path" in shop.deploy(ENTRY + 'ready-event = "1"', status=1)
    assert "reserve 1800 of the nodes' 2000 millicores" in shop.deploy(service + "min = 6", "--dry-run")


def test_a_background_command_must_stay_up_and_pass_its_check(shop: Shop, tmp_path: Path) -> None:
    no_minimum = shop.deploy('command = "true"\nno-port = true', status=1)
    assert '"shop/web"' in no_minimum and "set min to" in no_minimum
    late = 'command = "sleep 6; echo no module >&2; exit 3"\nno-port = true\nmin = 1\nmin-uptime = "2m"'
    assert "status 3 before it was ready; correct the command. It printed: no module" in shop.deploy(late, status=1)

    crash = tmp_path / "crash"
    service = f'command = "until rm {crash} 2>/dev/null; do sleep 0.1; done; exit 1"\n' + BACKGROUND
    failing = 'ready-command = "echo no broker for $YR_APPLICATION; exit 4"\ninitializer-timeout = 10'
    assert "status 4: no broker for shop" in shop.deploy(service + failing, status=1)
    shop.deploy(service + 'ready-command = "test -e shop.py"')

    def crashes() -> bool:
        if json.loads(shop.node.http("/yr/v1/services"))["items"][0]["instances"]:
            crash.touch()
        return "instances have crashed" in shop.shown()

    until(crashes)


def test_a_release_lets_the_children_of_a_command_finish(shop: Shop, tmp_path: Path) -> None:
    (shop.folder / "worker.py").write_text(WORKER)
    shop.deploy(f'command = "{sys.executable} worker.py {tmp_path}; true"\npre-stop-timeout = 180\n' + BACKGROUND)
    until((tmp_path / "working").exists)
    shop.deploy("command = \"trap '' TERM; sleep 600\"\npre-stop-timeout = 1\n" + BACKGROUND)
    until((tmp_path / "signaled").exists)
    (tmp_path / "finish").touch()
    until((tmp_path / "done").exists)
    shop.deploy(ENTRY)
    until(lambda: "the command is killed 1 s after SIGTERM" in shop.node.yr("logs", "shop/web"))


def test_written_files_are_named_unless_they_are_lasting(shop: Shop) -> None:
    (shop.folder / "db.sqlite3").touch()
    assert 'add lasting = ["db.sqlite3"]' in shop.deploy(ENTRY)
    assert shop.run("order()") == 1
    assert "/code\n    db.sqlite3" in shop.deploy(ENTRY, "--dry-run")

    lasting = 'lasting = ["db.sqlite3", "var/media"]'
    said = shop.deploy(ENTRY, top=lasting)
    assert "/code\n    db.sqlite3" in said and "the lasting folders are in" in said
    assert shop.run("[order(),(BASE/'var/media/a').write_text('photo')]") == [1, 5]
    shop.node.yr("deploy", shop.folder, "--name", "staging")
    assert shop.run("[order(),os.listdir(BASE/'var/media')]", "staging") == [1, []]
    assert "warning" not in shop.deploy(ENTRY + "concurrency = 8\nmax = 4\n", top=lasting)
    assert shop.run("[order(),open('var/media/a').read(),(BASE/'stray').touch()]") == [2, "photo", None]
    assert "/code\n    stray" in shop.deploy(COMMAND, top=lasting)
    assert shop.run("order()") == 3

    shop.node.http("/yr/v1/applications/shop/rollback", '{"to": 1}')
    assert shop.run("[VERSION,order()]") == [1, 4]
    assert "var/media is no longer lasting" in shop.deploy(ENTRY, top='lasting = ["db.sqlite3"]')
    shop.node.stop()
    shop.node.start(values={"actors.ports": ""})
    assert shop.run("order()") == 5


def test_files_keep_instances_on_a_permanent_node(shop: Shop, tmp_path_factory: pytest.TempPathFactory) -> None:
    in_pool = "--set=function_agent.env.INIT_LABELS=" + json.dumps('{"yr.pool": "spot"}')
    service, lasting = ENTRY + "min = 3", 'lasting = ["media"]\nmodules = ["parts"]\n'
    (shop.folder / "parts.py").write_text(PARTS)

    def nodes(name: str = "shop/web") -> set[str]:
        def instances() -> list[str]:
            words = [line.split() for line in shop.node.yr("why", name).splitlines() if " on node " in line]
            return [line[-3] for line in words] if len(words) == 3 else []

        return set(until(instances))

    with (
        start(tmp_path_factory.mktemp("b"), "b", join=shop.node, cpu=4000),
        start(tmp_path_factory.mktemp("c"), "c", in_pool, join=shop.node),
    ):
        (shop.folder / "counter.py").write_text("import os\ndef count(*_): return os.environ['YR_APP_DATA']")
        assert "has its own $YR_APP_DATA" in shop.deploy(service)
        assert nodes() <= {"a", "b"}
        for name, cpu, expected in ("demo/small", 300, {"a", "b"}), ("demo/large", 5000, {"c"}):
            shop.node.yr("deploy", shop.folder / "counter.py:count", "--name", name, "--min", 3, "--cpu", cpu)
            assert nodes(name) <= expected
            shop.node.yr("undeploy", name)

        assert "a machine of a pool" in shop.deploy(service, top=lasting + 'lasting-node = "c"', status=1)
        assert "of node b" in shop.deploy(service, top=lasting)
        assert nodes() == {"b"}
        assert shop.run("__import__('parts').both()") == [["b", ["photo"]]] * 2
        assert "status 500" in shop.deploy(service, top=lasting, answers=500, status=1)
        assert shop.run("[os.environ['NODE_ID'],(BASE/'stray').touch()]") == ["b", None]
        said = shop.deploy(service, top=lasting + 'lasting-node = "a"')
        assert "yr does not copy its files" in said and "beside its code on node b" in said
        assert nodes() == {"a"}
        shop.node.yr("drain", "b")
